// Which neighbour made a service wait, from the series of strobe-kernel.

import assert from "node:assert/strict";
import test from "node:test";
import { checkAccessibility } from "../browser-kit.mjs";
import { button, HOUR_MS, hostBetween, MINUTE_MS, PAST_MS, readTable, seriesOver, strobe, visit } from "./kit.mjs";

const TO_MS = PAST_MS - 32 * HOUR_MS;
const SHOP = { id: "/docker/1", name: "shop", image: "shop:4" };
/** Its name must be quoted in PromQL, and is not HTML. */
const BACKUP = { id: "/backup", name: '<b>"back\\up"' };

const series = seriesOver({ toMs: TO_MS, seconds: 360, intervalS: 5 });
const counter = (name, labels, rate) => series(`strobe_${name}`, labels, (second) => rate * second);
const waited = (labels, cause, rate) => counter("workload_cpu_wait_by_cause_seconds_total", { ...labels, cause }, rate);

/** The fullest bucket has 80 % of `rate`. */
function histogram(name, labels, rate) {
  const shares = Object.entries({ "6.4e-05": 0.1, 0.000256: 0.9, 0.001024: 0.999, "+Inf": 1 });
  const buckets = shares.map(([le, share]) => counter(`${name}_seconds_bucket`, { ...labels, le }, share * rate));
  return [...buckets, counter(`${name}_seconds_count`, labels, rate)];
}

test("a host with strobe-kernel names the culprit, and has latency heatmaps", async () => {
  await strobe.writeAll([
    series("strobe_kernel_up", {}, () => 1),
    series("strobe_kernel_attached", {}, (second) => Number(second < 360)),
    counter("kernel_overflows_total", { reason: "pairs" }, 1),
    counter("kernel_overflows_total", { reason: "tasks" }, 0),
    ...histogram("cpu_wait", {}, 1000),
    ...histogram("workload_cpu_wait", BACKUP, 50),
    ...histogram("disk_request", { device: "vda", op: "read" }, 100),
    ...histogram("disk_request", { device: "vdb", op: "write" }, 300),
    waited(SHOP, "neighbour", 0.34),
    waited(BACKUP, "throttled", 0.05),
    counter("workload_cpu_wait_behind_seconds_total", { ...SHOP, culprit: "7" }, 0.34 * 0.81),
    counter("workload_cpu_wait_behind_seconds_total", { ...SHOP, culprit: "8" }, 0.34 * 0.15),
    series("strobe_culprit_info", { ...BACKUP, culprit: "7" }, () => 1),
    counter("workload_disk_requests_total", BACKUP, 300),
    counter("workload_disk_request_seconds_total", BACKUP, 0.6),
  ]);

  const act = async (page) => {
    const section = page.getByRole("region", { name: "Latency" });
    const expectScale = (name, max) =>
      section.getByRole("article", { name, exact: true }).locator(".chart-scale", { hasText: max }).waitFor();

    // The section loads only while it is on screen. A tall window keeps it there as the page above it loads.
    await page.setViewportSize({ width: 1280, height: 2000 });
    await button(page, "Latency").click();
    const waits = section.getByRole("table", { name: "Waiting for" });
    assert.deepEqual((await readTable(waits)).map(Object.values), [
      ["shop", "340 ms a second", `81 % of it behind ${BACKUP.name}, 15 % behind neighbours whose names are hidden`],
      [BACKUP.name, "50 ms a second", "100 % of it at its own CPU limit"],
    ]);
    const [requests] = await readTable(section.getByRole("table", { name: "Disk requests" }));
    assert.deepEqual(Object.values(requests), [BACKUP.name, "75.0 %", "300/s", "2 ms"]);
    await section.getByText("strobe-kernel is detached").waitFor();
    await section.getByText("overflowed (pairs)").waitFor();

    await expectScale("CPU wait", "800");
    await expectScale("Disk request latency", "320");
    await section.getByLabel("Disk", { exact: true }).selectOption("vdb");
    await expectScale("Disk request latency", "240");
    await button(waits, BACKUP.name).click();
    await expectScale(`CPU wait of ${BACKUP.name}`, "40");
    await checkAccessibility(page, ".latency-heatmap canvas");

    // An hour earlier, the host had no such series.
    await page.goto(`${strobe.url}/${await hostBetween(TO_MS - HOUR_MS - MINUTE_MS, TO_MS - HOUR_MS)}`);
    await section.waitFor({ state: "detached" });
  };
  await visit(await hostBetween(TO_MS - 5 * MINUTE_MS, TO_MS), act, { axe: true });
});
