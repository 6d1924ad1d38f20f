// Which certificate a check warns about and when, and what a pin makes it trust.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { until } from "../../../viz/web/test/process-kit.mjs";
import { startBroker, stopAll, temporaryDir } from "../prometheus3/support/servers.mjs";
import { DAY_S, issue, issueChain, issueExpiredCrossSigned } from "./support/certificates.mjs";
import { addCheck, CHECK_TIMING, checkOnce, credentialsFlag, isDown, isUp, untilListed } from "./support/checks.mjs";
import { clientWithKey } from "./support/client.mjs";
import { redirectTo, startSite } from "./support/sites.mjs";

const { root, intermediate, leaf } = issueChain();
const endingRoot = issue("authority", "Ending root", { ageDays: 3650, days: 4 });
const issueLeaf = (options) => issue("server", "Shop", { issuer: intermediate, ...options });
let strobe;
let viewer;

before(async () => {
  const caFile = join(temporaryDir(), "roots.pem");
  writeFileSync(caFile, root.pem + endingRoot.pem);
  const client = issue("client", "Monitor", { issuer: root });
  const credentials = credentialsFlag([
    {
      hosts: ["login.shop.test"],
      bearer_token: "login-token",
      http_headers: { "X-Api-Key": { secrets: ["login-key"] } },
      tls_config: { ca_file: caFile, cert_file: client.certFile, key_file: client.keyFile },
    },
    { hosts: ["*.test"], tls_config: { ca_file: caFile } },
  ]);
  strobe = await startBroker([], { args: ["--no-agent", ...CHECK_TIMING, credentials] });
  viewer = await clientWithKey(strobe, "viewer", "--role=viewer");
});
after(stopAll);

describe("ServiceCertificateEnding", { concurrency: true }, () => {
  /** Returns the check's row, and the labels of its alerts. Only the drills wait for the rule to fire. */
  async function evaluate(host, url, options) {
    await addCheck(strobe, host, url, options);
    const row = await untilListed(strobe, host);
    assert.equal(row.state, "up", row.reason);

    const rule = (await viewer.rules()).find(({ name }) => name === "ServiceCertificateEnding");
    const alerts = (await viewer.query(rule.query)).map(({ metric }) => metric);
    return { row, alerts: alerts.filter(({ instance }) => instance === host) };
  }

  for (const { lifetimeDays, days, warningDays, alertCount } of [
    { lifetimeDays: 6, days: 6, warningDays: 1, alertCount: 0 },
    { lifetimeDays: 6, days: 0.75, warningDays: 1, alertCount: 1 },
    { lifetimeDays: 90, days: 8, warningDays: 7, alertCount: 0 },
    { lifetimeDays: 90, days: 6, warningDays: 7, alertCount: 1 },
  ]) {
    test(`${alertCount ? "warns" : "is silent"} with ${days} of ${lifetimeDays} days left`, async () => {
      const certificate = issueLeaf({ days, ageDays: lifetimeDays - days });
      const { row, alerts } = await evaluate(`left-${days}-of-${lifetimeDays}`, (await startSite(certificate)).url());
      assert.equal(alerts.length, alertCount);
      assert.equal(row.certificate_warns_s, certificate.expiresS - warningDays * DAY_S);
    });
  }

  const olderIntermediate = (days) => issue("authority", "Intermediate", { key: intermediate.key, issuer: root, days });
  const version1 = issue("server", "www.shop.test", { issuer: intermediate, isVersion1: true });
  const sentChains = {
    "an expired cross-signed root": [leaf, intermediate, issueExpiredCrossSigned(root)],
    "an expired copy of the intermediate": [leaf, olderIntermediate(-2), intermediate],
    "an ending copy of the intermediate": [leaf, olderIntermediate(2), intermediate],
    "an unrelated expired certificate": [leaf, issue("authority", "Unrelated", { days: -2 }), intermediate],
    "stale copies above an X.509 v1 leaf": [version1, olderIntermediate(-2), olderIntermediate(2), intermediate],
  };
  for (const [index, [name, sent]] of Object.entries(sentChains).entries()) {
    test(`ignores ${name}`, async () => {
      const site = await startSite({ key: sent[0].key, cert: sent.map(({ pem }) => pem).join("") });
      const { row, alerts } = await evaluate(`stale-${index}`, site.url());
      assert.deepEqual(alerts, []);
      assert.equal(row.certificate_expires_s, sent[0].expiresS);
    });
  }

  test("warns of an ending root, which the server does not send", async () => {
    const site = await startSite(issueLeaf({ issuer: endingRoot }));
    const { row, alerts } = await evaluate("root", site.url());
    assert.equal(alerts.length, 1);
    assert.equal(row.certificate_expires_s, endingRoot.expiresS);
  });

  for (const endingIndex of [0, 1, 2]) {
    test(`names hop ${endingIndex + 1} of 3`, async () => {
      // The other hops expire sooner, but do not need renewal yet.
      const ending = issueLeaf({ ageDays: 86, days: 4 });
      const shortLived = issueLeaf({ ageDays: 3, days: 3 });
      const hops = await Promise.all([0, 1, 2].map((index) => startSite(index === endingIndex ? ending : shortLived)));
      const url = hops[0].url(redirectTo(hops[1].url(redirectTo(hops[2].url()))));

      const { row, alerts } = await evaluate(`hop-${endingIndex}`, url);
      const site = `www.shop.test:${hops[endingIndex].port}`;
      assert.deepEqual(
        alerts.map((labels) => labels.endpoint),
        [site],
      );
      assert.equal(row.certificate_site, site);
      assert.equal(row.certificate_expires_s, ending.expiresS);
    });
  }

  test("has the check's labels, also after a redirect to plain HTTP", async () => {
    const site = await startSite(issueLeaf({ days: 2 }));
    const { alerts } = await evaluate("team", site.url(redirectTo((await startSite()).url())), { label: "team=shop" });
    assert.deepEqual(
      alerts.map((labels) => labels.team),
      ["shop"],
    );
  });

  test("has only the check's present labels, from its first result until it is removed", async () => {
    const url = (await startSite(issueLeaf({ days: 2 }))).url();
    const expiries = (host) => `strobe_check_certificate_expiry_timestamp_seconds{instance=~"${host}"}`;
    const teams = async (promql) => (await viewer.query(promql)).map(({ metric }) => metric.team);

    const hosts = ["quick-1", "quick-2", "quick-3", "quick-4"];
    for (const host of hosts) {
      await addCheck(strobe, host, url, { label: "team=shop" });
      await untilListed(strobe, host);
    }
    assert.deepEqual(await teams(`${expiries("quick-.")}[1h]`), ["shop", "shop", "shop", "shop"]);

    await addCheck(strobe, "quick-1", url, { label: "team=pay" });
    await until("the new label is stored", async () => (await teams(expiries("quick-1"))).includes("pay"));
    assert.deepEqual(await teams(expiries("quick-1")), ["pay"]);

    await strobe.command("checks", "remove", url, "--host=quick-2");
    await until("the removed check has ended", async () => (await teams(expiries("quick-2"))).length === 0);
  });
});

describe("a pin", { concurrency: true }, () => {
  const printer = issue("server", "Printer", { extensions: { basicConstraints: "CA:true", subjectAltName: null } });
  const pinned = { pin: printer.sha256 };

  test("is offered for a refused certificate, and trusts only that one", async () => {
    const site = await startSite(printer);
    await addCheck(strobe, "printer", site.url());
    assert.equal((await untilListed(strobe, "printer", isDown)).offered_pin, printer.sha256);
    assert.match(await strobe.command("checks"), new RegExp(`--pin[ =]${printer.sha256}`));

    await addCheck(strobe, "printer", site.url(), pinned);
    // A query that runs while the result is stored can lack its new series.
    const row = await untilListed(strobe, "printer", (row) => isUp(row) && row.certificate_expires_s !== null);
    assert.equal(row.offered_pin, null);
    assert.equal(row.certificate_expires_s, printer.expiresS);
    assert.match(String((await checkOnce(strobe, "unpinned", site.url())).reason), /certificate/);

    // The pinned certificate is now the issuer, and is still sent.
    const replacement = issue("server", "Replacement", { issuer: printer });
    site.server.setSecureContext({ key: replacement.key, cert: replacement.pem + printer.pem });
    assert.equal((await untilListed(strobe, "printer", isDown)).offered_pin, replacement.sha256);
  });

  test("works for tls: with an X.509 v1 certificate and TLS 1.2", async () => {
    const old = issue("server", "Switch", { isVersion1: true });
    const { port } = await startSite({ ...old, maxVersion: "TLSv1.2" });
    assert.equal((await checkOnce(strobe, "misnamed.test", `tls:${port}`, { pin: old.sha256 })).reason, null);
  });

  test("lets a valid certificate pass", async () => {
    assert.equal((await checkOnce(strobe, "valid", (await startSite(leaf)).url(), pinned)).reason, null);
  });

  test("ends when its certificate expires", async () => {
    const expired = issue("server", "Printer", { days: -2 });
    const row = await checkOnce(strobe, "expired", (await startSite(expired)).url(), { pin: expired.sha256 });
    assert.match(String(row.reason), /expired/);
  });

  test("holds after a redirect within its host, but not at another", async () => {
    const site = await startSite(printer);
    assert.equal((await checkOnce(strobe, "within", site.url(redirectTo("/")), pinned)).reason, null);

    const away = await checkOnce(strobe, "away", site.url(redirectTo(site.url("/", "other.shop.test"))), pinned);
    assert.match(String(away.reason), /certificate.*after a redirect/);
    assert.equal(away.offered_pin, null);
  });

  test("keeps the host's credentials from being sent", async () => {
    const site = await startSite({ ...printer, ca: root.pem, requestCert: true, rejectUnauthorized: false });
    assert.equal((await checkOnce(strobe, "login", site.url("/", "login.shop.test"), pinned)).reason, null);
    const [{ headers, clientName }] = site.requests;
    assert.equal(headers.authorization, undefined);
    assert.equal(headers["x-api-key"], undefined);
    assert.equal(clientName, undefined);
  });

  test("must be a SHA-256", async () => {
    await assert.rejects(addCheck(strobe, "short", "https://www.shop.test/", { pin: "abcd" }), { stderr: /SHA-256/ });
  });
});
