// What the first screens of a host and of the fleet say.

import assert from "node:assert/strict";
import test from "node:test";
import { until } from "../strobe-kit.mjs";
import {
  assertShows,
  button,
  checkLayouts,
  exporter,
  GIB,
  HOST,
  HOUR_MS,
  hostBetween,
  link,
  MIB,
  MINUTE_MS,
  PAST_MS,
  promql,
  seriesOver,
  strobe,
  visit,
} from "./kit.mjs";

test("a host's first screen has its figures and what uses the most of each, and empty charts take a line", async () => {
  // Other tests look at the day before `PAST_MS`.
  const toMs = PAST_MS - 26 * HOUR_MS;
  const series = seriesOver({ toMs, seconds: 360, intervalS: 1 });
  const gauge = (name, value, labels) => series(name, labels, () => value);
  const counter = (name, rate, labels) => series(name, labels, (second) => rate * (1000 + second));
  const shares = { system: 0.1, user: 0.5, iowait: 0.2, idle: 0.2 };
  const processes = [
    { labels: { comm: "compiler", pid: "1" }, cores: 0.5, bytes: MIB, written: 0 },
    { labels: { comm: "cache", pid: "2" }, cores: 0.05, bytes: 2 * GIB, written: 0 },
    { labels: { comm: "rsync", pid: "3" }, cores: 0.05, bytes: MIB, written: 3 * MIB },
  ];
  await strobe.writeAll([
    ...Object.entries(shares).map(([mode, share]) => counter("node_cpu_seconds_total", share, { cpu: "0", mode })),
    gauge("node_memory_MemTotal_bytes", 16 * GIB),
    gauge("node_memory_MemAvailable_bytes", 12 * GIB),
    counter("node_network_receive_bytes_total", 5 * MIB, { device: "eth0" }),
    counter("node_network_transmit_bytes_total", 2 * MIB, { device: "eth0" }),
  ]);
  await strobe.writeAll(
    processes.flatMap(({ labels, cores, bytes, written }) => [
      counter("strobe_process_cpu_seconds_total", cores, labels),
      gauge("strobe_process_resident_bytes", bytes, labels),
      counter("strobe_process_written_bytes_total", written, labels),
    ]),
  );

  const act = async (page) => {
    const tile = (name) => page.locator(`.host-tile[data-name=${name}]`);
    const figure = (name) => tile(name).locator(".number", { hasText: /\d/ }).textContent();
    assertShows(await figure("CPU"), await promql('sum(rate(node_cpu_seconds_total{mode!~"idle|iowait"}[5m]))', toMs));
    assertShows(
      await figure("Memory"),
      await promql("1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes", toMs),
    );
    assertShows(await figure("Network"), await promql("rate(node_network_receive_bytes_total[5m])", toMs));
    const tops = {
      CPU: "compiler (1) 50.0 % of a core",
      Memory: "cache (2) 2 GiB at its peak",
      Disks: "rsync (3) 3 MiB/s",
      Network: /eth0 7(\.00)? MiB\/s/,
    };
    for (const [name, hasText] of Object.entries(tops)) await tile(name).filter({ hasText }).waitFor();
    assert.ok((await page.locator(".host-summary").boundingBox()).y < 300);

    const swap = page.locator("#chart-swap", { hasText: "This host has no swap." });
    assert.ok((await swap.boundingBox()).height < 50);
    await checkLayouts(page, "summary", "#chart-cpu");

    await button(page.getByRole("navigation", { name: "Sections" }), "Memory").click();
    const { y } = await page.locator("#group-memory:focus").boundingBox();
    const toolbar = await page.locator(".toolbar").boundingBox();
    assert.ok(y >= toolbar.y + toolbar.height && y < 300, `the heading is at ${y}`);

    await button(tile("Memory"), "cache (2)").click();
    await page.locator(".usage-details .legend", { hasText: /2 GiB/ }).waitFor();
  };
  await visit(await hostBetween(toMs - 5 * MINUTE_MS, toMs), act, { axe: true });
});

// Its summary said "CPU 101 %".
test("a saturated host is at most 100 % busy", async () => {
  const toMs = PAST_MS - 28 * HOUR_MS;
  const series = seriesOver({ toMs, seconds: 360, intervalS: 1 });
  const mode = (name, share) => series("node_cpu_seconds_total", { cpu: "0", mode: name }, (second) => share * second);
  await strobe.writeAll([mode("user", 0.91), mode("system", 0.1), mode("idle", 0)]);
  await visit(await hostBetween(toMs - 5 * MINUTE_MS, toMs), async (page) => {
    assert.equal(await page.locator(".host-tile[data-name=CPU] .number", { hasText: /\d/ }).textContent(), "100 %");
  });
});

// A new host had points only for its file systems, and its other charts said that its kernel was too old.
test("empty charts do not blame the host if CPU and memory are empty too", async () => {
  const toMs = PAST_MS - 30 * HOUR_MS;
  await strobe.writeAll([seriesOver({ toMs, seconds: 360, intervalS: 1 })("node_load1", {}, () => 1)]);
  await visit(await hostBetween(toMs - 5 * MINUTE_MS, toMs), (page) =>
    page.locator("#chart-pressure", { hasText: "No points in this time range." }).waitFor(),
  );
});

test("the fleet leads with the checks, probes and targets that are down, and with its alerts", async () => {
  exporter.page = null;
  const check = `http:${new URL(strobe.url).port}/no-such-page`;
  await strobe.command("hosts", "add", "switch-1", "--address", "127.0.0.1", "--check", check);
  const startsAt = new Date(Date.now() - MINUTE_MS);
  await strobe.fire([{ labels: { alertname: "ShopDown", severity: "critical" }, startsAt }]);
  await strobe.fire([{ labels: { alertname: "QueueLong", instance: HOST, severity: "warning" } }]);
  const probe = (instance, value) =>
    strobe.write({ __name__: "probe_success", instance }, [[Date.now() - 5000, value]]);
  await Promise.all([probe("https://down.example.org/", 0), probe("https://up.example.org/", 1)]);
  const probesDown = await until("the probe is down", () => promql("count(probe_success == 0)"));
  const checksDown = await until("the check is down", () => promql("count(strobe_check_down == 1)"));
  const targetsDown = await until("the target is down", () => promql(`count(up{instance="${exporter.address}"} == 0)`));

  const act = async (page) => {
    const problems = page.getByRole("list", { name: "Problems" });
    await link(problems, `switch-1 ${check}`).waitFor();
    await link(problems, `nodes ${exporter.address}`).waitFor();
    await link(problems, `${probesDown} probe down`).waitFor();
    await link(problems, "down.example.org").waitFor();
    await link(problems, `QueueLong on ${HOST}`).waitFor();
    assert.match(await problems.textContent(), /unattended alertsShopDown.*QueueLong/);
    assert.ok((await problems.boundingBox()).y < (await page.locator(".fleet").boundingBox()).y);
    await checkLayouts(page, "fleet-problems", ".fleet tbody tr");

    await link(problems, `${checksDown} check down`).click();
    await page.locator(".checks tr", { hasText: "switch-1" }).waitFor();
    await page.goBack();
    await link(problems, `${targetsDown} target down`).click();
    await page.locator(".target[data-state=down]").waitFor();
  };
  await visit("#/?view=table", act, { axe: true });
});
