// Hosts that have a node_exporter in place of an agent.

import assert from "node:assert/strict";
import test from "node:test";
import { until } from "../strobe-kit.mjs";
import { assertShows, checkLayouts, exporter, GIB, HOST, link, promql, seriesOver, strobe, visit } from "./kit.mjs";

const PUSHED = "db-1.example.org:9100";
const CPU_SHARES = { user: 0.3, system: 0.1, iowait: 0.1, idle: 0.5 };
const ROOT = { mountpoint: "/", device: "/dev/sda1", fstype: "ext4" };

/** What a Prometheus server would have sent until now. */
function writePushedHost() {
  const over = seriesOver({ toMs: Date.now(), seconds: 900, intervalS: 15 });
  const series = (name, labels, valueAt) => over(name, { ...labels, instance: PUSHED, job: "nodes" }, valueAt);
  const gauge = (name, value, labels) => series(name, labels, () => value);
  const counter = (name, rate, labels) => series(name, labels, (second) => rate * (1000 + second));
  return strobe.writeAll([
    gauge("up", 1),
    gauge("node_uname_info", 1, { release: "6.1.0-18-amd64" }),
    ...["0", "1"].flatMap((cpu) =>
      Object.entries(CPU_SHARES).map(([mode, share]) => counter("node_cpu_seconds_total", share, { cpu, mode })),
    ),
    gauge("node_load1", 1.5),
    gauge("node_memory_MemTotal_bytes", 8 * GIB),
    gauge("node_memory_MemAvailable_bytes", 2 * GIB),
    gauge("node_filesystem_size_bytes", 100 * GIB, ROOT),
    gauge("node_filesystem_free_bytes", 45 * GIB, ROOT),
    gauge("node_filesystem_avail_bytes", 40 * GIB, ROOT),
    ...["eth0", "bond0", "lo"].flatMap((device) => [
      counter("node_network_receive_bytes_total", 2048, { device }),
      counter("node_network_transmit_bytes_total", 1024, { device }),
    ]),
  ]);
}

const rowOf = (page, instance) => page.locator(".fleet tbody tr", { has: link(page, instance) });

// Fleet listed only agents, so somebody who had moved from Prometheus saw an empty product.
test("a host with only a node_exporter is in the fleet, has a page, and can be compared", async () => {
  await writePushedHost();
  const own = `instance="${PUSHED}"`;
  const cpu = await promql(`avg(sum by (cpu) (irate(node_cpu_seconds_total{${own},mode!~"idle|iowait"}[5m])))`);
  const memory = await promql(`1 - node_memory_MemAvailable_bytes{${own}} / node_memory_MemTotal_bytes`);
  const received = await promql(`irate(node_network_receive_bytes_total{${own},device="eth0"}[5m])`);

  const act = async (page) => {
    const cell = (column) => rowOf(page, PUSHED).locator(`[data-column=${column}]`).textContent();
    assertShows(await cell("cpu"), cpu);
    assertShows(await cell("memory"), memory);
    assertShows(await cell("network"), received);
    assert.equal(await cell("full"), "58 %");

    await link(page.locator(".fleet"), PUSHED).click();
    await page.getByRole("heading", { level: 1, name: PUSHED }).waitFor();
    await page.locator(".host-facts", { hasText: /Cores2.*Kernel6\.1\.0.*Scrapedjob nodes/ }).waitFor();
    await page.locator("#chart-cpu").scrollIntoViewIfNeeded();
    await page.locator("#chart-cpu .legend", { hasText: /System\s*10\.0 %User\s*30\.0 %/ }).waitFor();
    await page.locator("#chart-network").scrollIntoViewIfNeeded();
    await page.locator("#chart-network .legend", { hasText: /Total in\s*2 KiB\/s/ }).waitFor();
    assert.equal(await page.getByRole("button", { name: "Retire" }).count(), 0);
    await checkLayouts(page, "scraped-host", "#chart-cpu canvas");

    await link(page, "Fleet").click();
    await page.locator(".host-card", { hasText: PUSHED }).getByText("75.0 %").waitFor();
    await page.getByLabel("Table", { exact: true }).check();
    for (const name of [PUSHED, HOST]) await page.getByLabel(`Compare ${name}`).check();
    await link(page, "Compare 2 selected").click();
    await page.locator("#chart-memory .legend", { hasText: /9100\s*75\.0 %/ }).waitFor();
  };
  await visit("#/?sort=host", act, { axe: true });
});

test("a scraped host that is down is lost, and its page and its alert lead to the scrape's error", async () => {
  const { address } = exporter;
  await until("it is scraped", () => promql(`node_memory_MemTotal_bytes{instance="${address}"}`));
  exporter.page = null;
  await until("the scrape fails", async () => (await promql(`up{instance="${address}"}`)) === 0);
  await strobe.fire([{ labels: { alertname: "HostLost", instance: address, job: "nodes" } }]);

  await visit("#/?view=table", async (page) => {
    await rowOf(page, address).getByText("Lost", { exact: true }).waitFor();
    await link(page.locator(".fleet"), address).click();
    await page.locator(".events", { hasText: /scrape failed: .*503/i }).waitFor();

    await page.goto(`${strobe.url}/#/alerts?host=${address}`);
    await page.locator(".alert .entry-title button").click();
    await link(page, "View scrape target").click();
    await page.locator(".target[data-state=down]", { hasText: "503" }).waitFor();
  });
});
