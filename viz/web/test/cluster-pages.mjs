// The cluster page, first of a single broker, then of three of which one is down. Build the program first.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { checkAccessibility, launch, visitPage } from "./browser-kit.mjs";
import { startCluster } from "./cluster-kit.mjs";
import { load } from "./load.mjs";
import { until } from "./strobe-kit.mjs";

const { format } = await load("ui/format");

let cluster;
let kit;

before(async () => {
  cluster = await startCluster();
  kit = await launch();
});

after(async () => {
  await kit?.close();
  await cluster?.stop();
});

const visit = (path, act, options) => visitPage(kit.browser, path, act, { at: cluster.url, ...options });
const statesAre = (page, states) =>
  until(`brokers are ${states}`, async () => `${await page.locator(".broker .badge").allTextContents()}` === states);

const figure = (page, name) => page.locator(`.figures div:has(dt:text-is("${name}")) dd`).first();

test("a single broker is shown as such", () =>
  visit("#/cluster", async (page) => {
    await page.getByText("Single broker, no failover").waitFor();
    await statesAre(page, "up");
    assert.equal(await page.locator(".shards").isVisible(), false);
    await checkAccessibility(page, ".broker");
  }));

test("the page leads with disk use, copies, and the last snapshot and backup", () =>
  visit("#/cluster", async (page) => {
    const [broker] = cluster.brokers;
    for (const [name, text] of Object.entries({ Copies: "1", "Last snapshot": "none", "Last backup": "none" }))
      assert.equal(await figure(page, name).textContent(), text);

    // The store grows meanwhile, so the page is compared with the response that it has shown.
    await until("the size is that of the samples and the logs", async () => {
      const { vitals, disk } = (await (await page.waitForResponse(/v1\/cluster$/)).json()).members[0];
      assert.ok(disk.free_bytes > 0);
      const size = format(vitals.segment_bytes + vitals.wal_bytes + disk.log_bytes, "bytes");
      const shown = figure(page, "Disk use").getByText(size, { exact: true });
      return shown.waitFor({ timeout: 1000 }).then(
        () => true,
        () => false,
      );
    });

    await broker.command("backup", join(broker.state, "../backup"));
    await figure(page, "Last backup")
      .getByText(/^(now|\d+ s ago)$/)
      .waitFor();
  }));

test("the page shows brokers, shards and problems, and recovers from a network failure", async () => {
  await cluster.grow();
  const third = cluster.brokers[2].quic;
  const act = async (page, context) => {
    await page.getByText(`Broker 3 (${third}) is not responding`).waitFor();
    await page.getByRole("link", { name: "Settings" }).click();
    await page.getByRole("link", { name: "Cluster" }).click();
    await page.getByRole("heading", { name: "Broker 3" }).waitFor();
    const finding = page.locator(".cluster .findings li", { hasText: `Broker 3 (${third})` });
    assert.match(await finding.getByRole("link").getAttribute("href"), /runbook\?name=broker-down$/);
    assert.equal(await page.locator(".shards i").count(), 256);
    await statesAre(page, "up,up,down");
    await figure(page, "Copies").getByText("incomplete").waitFor();

    // Rates need two responses.
    await page.locator(".cluster-traffic", { hasText: /\/s/ }).waitFor();
    const first = page.locator(".broker").first();
    await first.filter({ hasText: /CPU[0-9.]+ % of a coreMemory[0-9.]+ MiB/ }).waitFor();

    const problem = page.locator(".cluster .wrong");
    await context.setOffline(true);
    await problem.waitFor();
    assert.equal(await page.locator(".broker").count(), 3, "the last known state stays");
    await context.setOffline(false);
    await problem.waitFor({ state: "hidden" });
  };
  await visit("#/", act, { tolerate: /ERR_INTERNET_DISCONNECTED/ });
});

// The brokers' headings were of level 3, right below the page's. The test ignored findings of moderate impact.
for (const colorScheme of ["light", "dark"])
  for (const width of [1280, 360])
    test(`axe finds nothing and nothing sticks out, ${colorScheme} at ${width}`, async () => {
      await cluster.grow();
      const options = { axe: true, colorScheme, viewport: { width, height: 800 }, isMobile: width === 360 };
      await visit("#/cluster", (page) => checkAccessibility(page, ".shards i"), options);
    });
