// Where Strobe gets the credentials for discovery, and where they must not go. All servers are stand-ins.

import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { PAGED_TARGET_COUNT, startEc2StandIn, startMetadataStandIn } from "./support/aws-stand-ins.mjs";
import {
  assertNoSecret,
  SECRET,
  startStandIn,
  startStrobe,
  stopAll,
  targetsOf,
  until,
  untilTargetCounts,
  writeConfig,
} from "./support/scrapers.mjs";

afterEach(stopAll);

test("the region and credentials come from the instance metadata service", async () => {
  const region = "ap-south-1";
  const credentials = { accessKey: "ASIAROLE", secretKey: `${SECRET}-role`, sessionToken: `${SECRET}-session` };
  const metadata = await startMetadataStandIn(region, credentials);
  const ec2 = await startEc2StandIn(region, credentials);
  const strobe = await startStrobe(await writeConfig({ ec2: { role: { endpoint: ec2.url } } }), {
    AWS_EC2_METADATA_SERVICE_ENDPOINT: metadata.url,
    AWS_EC2_METADATA_DISABLED: undefined,
    AWS_ACCESS_KEY_ID: undefined,
    AWS_SECRET_ACCESS_KEY: undefined,
  });

  await untilTargetCounts(strobe, { role: PAGED_TARGET_COUNT });
  assert.equal((await targetsOf(strobe)).role[0].__meta_ec2_region, region);
  await assertNoSecret(strobe);
});

test("a redirect to another port is not followed", async () => {
  const other = await startStandIn(() => ({ status: 404 }));
  const strobe = await discoverFrom(({ url }) => ({
    status: 307,
    headers: { location: other.url + url.pathname + url.search },
  }));

  assert.deepEqual(
    other.requests.map(({ url }) => url.href),
    [],
  );
  await assertNoSecret(strobe);
});

// AWS does this: its error for a wrong signature can quote the signed headers, with the session token.
test("an error that quotes the request shows no secret", async () => {
  const strobe = await discoverFrom(({ headers }) => {
    const quoted = ["x-amz-security-token", "x-consul-token", "authorization"].map((name) => headers[name]).join(" ");
    const error = `<Error><Code>AuthFailure</Code><Message>${quoted}</Message></Error>`;
    return { status: 403, body: `<Response><Errors>${error}</Errors></Response>` };
  });

  await assertNoSecret(strobe);
});

/** Starts a Strobe with a job of each kind, whose servers reply with `answer`. Returns it once each has failed. */
async function discoverFrom(answer) {
  const docker = await startStandIn(answer);
  const consul = await startStandIn(answer);
  const ec2 = await startStandIn(answer);
  const file = await writeConfig({
    docker: { docker: { host: docker.url, authorization: { credentials: `${SECRET}-docker` } } },
    consul: { consul: { server: consul.address, token: `${SECRET}-consul` } },
    ec2: { ec2: { endpoint: ec2.url, region: "eu-west-1" } },
  });
  const strobe = await startStrobe(file, { AWS_SESSION_TOKEN: `${SECRET}-session` });

  // A second request shows that the reply to the first has been handled.
  for (const server of [docker, consul, ec2]) {
    await until("Strobe has retried", () => server.requests.length >= 2);
    assert.match(JSON.stringify(server.requests.map(({ headers }) => headers)), new RegExp(SECRET));
  }
  return strobe;
}
