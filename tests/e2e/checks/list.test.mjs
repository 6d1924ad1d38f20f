// The list of checks: how it relates to machines, who may read and change it, and a list of 1,000 dead sites.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { startGuardedStrobe } from "../../../viz/web/test/access-kit.mjs";
import { Program, programPath } from "../../../viz/web/test/process-kit.mjs";
import { until } from "../../../viz/web/test/strobe-kit.mjs";
import { CHECK_TIMING, isUp, untilListed } from "./support/checks.mjs";
import { clientWithKey } from "./support/client.mjs";
import { CLOSED_PORT, redirectTo, startRawSite, startSite } from "./support/sites.mjs";

const site = await startSite();
let strobe;
let operator;

before(async () => {
  strobe = await startGuardedStrobe({ args: ["--no-agent", ...CHECK_TIMING] });
  operator = await clientWithKey(strobe, "operator", "--role=operator");
});
after(() => strobe?.stop());

test("an http: check that sees only a redirect stays up, and says so", async () => {
  const check = `http:${site.port}${redirectTo(`https://www.shop.test:${CLOSED_PORT}/`)}`;
  await strobe.command("hosts", "add", "old", "--address=127.0.0.1", `--check=${check}`);
  const row = await untilListed(strobe, "old");
  assert.equal(row.state, "up");
  assert.match(String(row.reason), /^saw only a redirect \(status 302\)/);
});

test("a check needs no machine, and stays when its name becomes one", async () => {
  const machines = async () => (await strobe.get("hosts")).map((machine) => machine.instance);
  await strobe.command("checks", "add", site.url("/alone"));
  await untilListed(strobe, "www.shop.test", isUp);
  assert.ok(!(await machines()).includes("www.shop.test"));

  await strobe.command("hosts", "add", "www.shop.test", `--check=tcp:${site.port}`);
  assert.ok((await machines()).includes("www.shop.test"));
  const rows = (await strobe.get("checks")).filter((row) => row.instance === "www.shop.test");
  assert.deepEqual(
    rows.map((row) => row.check),
    [site.url("/alone"), `tcp:${site.port}`],
  );
  await untilCheckedAgain("/alone", 2);
});

test("adding a machine again keeps its checks, or names those that it removes", async () => {
  const addMachine = (...args) => strobe.command("hosts", "add", "mail", "--address=127.0.0.1", ...args);
  const checks = async () => (await strobe.get("checks")).filter((row) => row.instance === "mail");
  await addMachine();
  await strobe.command("checks", "add", `tls:${CLOSED_PORT}`, "--host=mail");
  await addMachine("--tag=eu");
  assert.equal((await checks()).length, 1);
  assert.match(await addMachine("--check=icmp"), new RegExp(`are removed: tls:${CLOSED_PORT}\\.`));
});

test("a check by URL outlives its machine, and finds its text in a compressed page", async () => {
  await strobe.command("hosts", "add", "gone", "--address=127.0.0.1", "--check=icmp");
  await strobe.command("checks", "add", site.url("/gzip"), "--host=gone", "--text=Welcome");
  await strobe.command("hosts", "remove", "gone");
  assert.ok((await strobe.get("hosts")).every((machine) => machine.instance !== "gone"));
  assert.equal((await untilListed(strobe, "gone", isUp)).check, site.url("/gzip"));
});

test("a check finds its text in every usual compression", async () => {
  const names = ["xgzip", "zlib", "deflate"];
  for (const name of names) {
    await strobe.command("checks", "add", site.url(`/${name}`), `--host=${name}`, "--text=Welcome");
  }
  for (const name of names) await untilListed(strobe, name, isUp);
});

test("the verdict of a failing check ends with its removal, so that its alert resolves", async () => {
  for (const check of [`tls:${CLOSED_PORT}`, `tcp:${CLOSED_PORT}`]) {
    await strobe.command("checks", "add", check, "--host=localhost");
    await untilListed(strobe, "localhost", (row) => row.state === "down");
    await strobe.command("checks", "remove", check, "--host=localhost");
    await until("the verdict is 0", async () => {
      const [series] = await operator.query(`strobe_check_down{instance="localhost", check="${check}"}`);
      return series?.value[1] === "0";
    });
  }
});

test("a key with a label scope sees only its checks", async () => {
  await operator.add("shop-front", site.url("/shop"));
  await operator.add("bank-front", site.url("/bank"));
  const shop = await clientWithKey(strobe, "shop", "--role=operator", '--only=instance=~"shop-.*"');
  await untilListed(shop, "shop-front", isUp);
  assert.deepEqual(
    (await shop.get("checks")).map((row) => row.instance),
    ["shop-front"],
  );
  await assert.rejects(shop.add("shop-back", site.url("/shop")), /: 403 /);
});

test("a viewer can neither add nor remove a check", async () => {
  const viewer = await clientWithKey(strobe, "viewer", "--role=viewer");
  const fields = { host: "kept", check: site.url("/kept") };
  await operator.change("checks/add", fields);
  await assert.rejects(viewer.add("refused", site.url("/refused")), /: 403 /);
  await assert.rejects(viewer.change("checks/remove", fields), /: 403 /);

  const hosts = (await viewer.get("checks")).map((row) => row.instance);
  assert.ok(hosts.includes("kept"));
  assert.ok(!hosts.includes("refused"));
});

test("a check and its options survive a restart", async () => {
  const options = { status: "200-299,401", text: "Welcome back", redirects: "3", timeout: "20s", interval: "1s" };
  await operator.add("durable", site.url("/durable"), options);
  await strobe.kill();
  await strobe.restart();

  await untilCheckedAgain("/durable", 2);
  assert.deepEqual((await untilListed(strobe, "durable", isUp)).options, options);
  assert.ok((await strobe.get("hosts")).every((machine) => machine.instance !== "durable"));
});

test("a bare name is checked by HTTPS", async () => {
  await strobe.command("checks", "add", "shop.test");
  assert.equal((await untilListed(strobe, "shop.test")).check, "https://shop.test/");
  await strobe.command("checks", "remove", "shop.test");
  assert.ok((await strobe.get("checks")).every((row) => row.instance !== "shop.test"));
});

test("--dir may come before the subcommand", async () => {
  for (const verb of ["add", "pause", "resume", "remove"]) {
    const words = ["checks", "--dir", strobe.state, verb, site.url("/early"), "--host=early"];
    await new Program(programPath("strobe"), words).succeeded();
  }
});

test("a pause stops the requests, and outlasts an edit and a restart", async () => {
  const address = { host: "paused", check: site.url("/paused") };
  await operator.change("checks/add", address);
  assert.equal((await untilListed(strobe, "paused", isUp)).is_paused, false);
  await operator.change("checks/pause", address);
  await operator.change("checks/add", { ...address, text: "Welcome" });
  await operator.add("running", site.url("/running"));

  // One attempt may have been under way.
  await untilCheckedAgain("/running", 2);
  const count = site.requestsFor("/paused").length;
  await untilCheckedAgain("/running", 2);
  await strobe.kill();
  await strobe.restart();
  await untilCheckedAgain("/running", 2);
  assert.equal(site.requestsFor("/paused").length, count);
  assert.equal((await untilListed(strobe, "paused", (row) => row.is_paused)).state, "paused");

  await operator.change("checks/resume", address);
  await untilCheckedAgain("/paused", 1);
  assert.deepEqual((await untilListed(strobe, "paused", isUp)).options, { text: "Welcome" });
});

test("1,000 silent sites do not keep a live one from being checked", async () => {
  const silent = await startRawSite();
  let endedCount = 0;
  silent.server.on("connection", (socket) => socket.on("close", () => endedCount++));
  await operator.add("live", site.url("/live"));

  // One request can give a machine many checks.
  for (let machine = 0; machine < 40; machine++) {
    const check = (_, index) => ["check", `https://127.0.0.1:${silent.port}/${machine}/${index} timeout=60s`];
    await operator.change("hosts/add", [["host", `dead-${machine}`], ...Array.from({ length: 25 }, check)]);
  }
  await until("every silent site is being checked", () => silent.sockets.size === 1000);

  // The live site's outage is found and stored before any of the others has timed out.
  await untilCheckedAgain("/live", 3);
  await operator.add("live", site.url("/live"), { status: "401" });
  await untilListed(strobe, "live", (row) => row.reason === "status 200");
  assert.equal(endedCount, 0);
});

function untilCheckedAgain(path, times) {
  const wantedCount = site.requestsFor(path).length + times;
  return until(`${path} is checked ${times} more times`, () => site.requestsFor(path).length >= wantedCount);
}
