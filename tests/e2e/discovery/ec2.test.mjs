// `ec2_sd_configs` against moto and a stand-in, compared with Prometheus 3. The tests run in order.

import { after, before, test } from "node:test";
import { PAGED_TARGET_COUNT, startEc2StandIn } from "./support/aws-stand-ins.mjs";
import { REGION, ROLE_ARN, startMoto } from "./support/moto.mjs";
import {
  assertNoSecret,
  assertSameTargets,
  assertTargetsStay,
  SECRET,
  startScrapers,
  stopAll,
  writeConfig,
} from "./support/scrapers.mjs";

const CREDENTIALS = { accessKey: "AKIDFILE", secretKey: `${SECRET}-file` };
const COUNTS = { defaults: 4, filtered: 2, environment: 4, role: 1, paged: PAGED_TARGET_COUNT };

let moto;
let scrapers;
before(async () => {
  moto = await startMoto();
  const common = {
    endpoint: moto.url,
    region: REGION,
    access_key: CREDENTIALS.accessKey,
    secret_key: CREDENTIALS.secretKey,
  };
  const filters = [
    { name: "tag:env", values: ["prod", "test & stage"] },
    { name: "instance-state-name", values: ["running"] },
  ];
  const standIn = await startEc2StandIn(REGION, CREDENTIALS);
  const jobs = {
    defaults: common,
    filtered: { ...common, filters, port: 9100 },
    environment: { endpoint: moto.url, region: REGION },
    role: { ...common, role_arn: ROLE_ARN },
    paged: { ...common, endpoint: standIn.url },
    refused: { ...common, endpoint: standIn.url, secret_key: `${SECRET}-wrong` },
  };
  // Prometheus 3.5 sends AssumeRole to `endpoint`. Later versions read this variable instead.
  scrapers = await startScrapers(await writeConfig({ ec2: jobs }), { env: { AWS_ENDPOINT_URL_STS: moto.url } });
});
after(stopAll);

test("instances give the same targets as in Prometheus", () => assertSameTargets(scrapers, COUNTS));

test("targets follow changed and new instances", async () => {
  await moto.call("CreateTags", { "ResourceId.1": moto.ids.spot, "Tag.1.Key": "env", "Tag.1.Value": "prod" });
  await moto.launch({ Name: "new", env: "prod" });
  await assertSameTargets(scrapers, { ...COUNTS, defaults: 5, filtered: 4, environment: 5 });
});

test("targets stay while EC2 is down", () => assertTargetsStay(scrapers.strobe, moto.stop));

test("no secret is shown", () => assertNoSecret(scrapers.strobe));
