// Short peaks in a long time range.

import assert from "node:assert/strict";
import test from "node:test";
import { panelOf, saveDashboard } from "../dashboard-kit.mjs";
import { until } from "../strobe-kit.mjs";
import {
  assertShows,
  button,
  checkLayouts,
  GIB,
  HOUR_MS,
  hostBetween,
  PAST_MS,
  promql,
  seriesOver,
  strobe,
  visit,
} from "./kit.mjs";

const FROM_MS = PAST_MS - 24 * HOUR_MS;
/** It falls between the points of a day's chart. */
const SPIKE_SECOND = 1815;

const series = seriesOver({ toMs: PAST_MS - HOUR_MS, seconds: 3600, intervalS: 15 });
const spiking = (usual, peak) => (second) => (second === SPIKE_SECOND ? peak : usual);
const written = strobe.writeAll([
  series("node_memory_MemTotal_bytes", {}, () => 16 * GIB),
  series("node_memory_MemAvailable_bytes", {}, spiking(10 * GIB, 7.5 * GIB)),
  series("node_memory_MemFree_bytes", {}, spiking(6 * GIB, 3.5 * GIB)),
  series("queue_depth", { queue: "mail" }, spiking(10, 500)),
]);

/** The share of the plot's height that its highest green pixel reaches. Axes and grid are grey. */
const drawnHeight = (chart) =>
  chart.evaluate((root) => {
    const canvas = root.querySelector("canvas");
    const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
    const isColoured = (at) => data[at + 3] > 20 && data[at + 1] - data[at] > 40;
    let at = 0;
    while (at < data.length && !isColoured(at)) at += 4;
    return 1 - at / data.length;
  });

// The chart had the mean of each step, so a day showed 6.3 GiB for an hour that reached 8.5.
test("a day's memory chart has the peak of its hours", async () => {
  await written;
  await visit(await hostBetween(FROM_MS, PAST_MS), async (page) => {
    const used = "max(node_memory_MemTotal_bytes) - min(min_over_time(node_memory_MemAvailable_bytes[1d]))";
    const peak = page.locator("#chart-memory .peak");
    assertShows(await peak.textContent(), await promql(used, PAST_MS - HOUR_MS));
    await peak.scrollIntoViewIfNeeded();
    await page.locator("#chart-memory-summary", { hasText: /Used now 6.00 GiB, between .* and 8.50 GiB/ }).waitFor();
  });
});

// The legend had the maximum of the points, which is "10" for a spike of 500 between 2 of them.
test("Explore draws a spike between 2 points, and has it as the maximum", async () => {
  await written;
  const maximum = await promql("max_over_time(queue_depth[1d])", PAST_MS);
  const act = async (page) => {
    const maximumIs = (value) =>
      until(
        `Max is ${value}`,
        async () => (await page.locator(".chart-legend td").allTextContents())[3] === `${value}`,
      );
    await maximumIs(maximum);
    await until("the spike is drawn", async () => (await drawnHeight(page.locator(".plot"))) > 0.7);
    await checkLayouts(page, "explore-peaks", ".chart-legend");

    // An expression has to be evaluated at every sample, so it waits to be asked.
    await page.goto(`${strobe.url}/#/explore?q=sum(queue_depth)/2&from=${FROM_MS}&to=${PAST_MS}`);
    await maximumIs(5);
    await page.getByRole("switch", { name: "Find peaks" }).click();
    await maximumIs(maximum / 2);
  };
  assert.equal(maximum, 500);
  await visit(`#/explore?q=queue_depth&from=${FROM_MS}&to=${PAST_MS}`, act, { axe: true });
});

test("a dashboard's panel finds the peaks between its points on request", async () => {
  await written;
  const maximum = await promql("max_over_time(queue_depth[1d]) / 2", PAST_MS);
  const options = { legend: { showLegend: true, displayMode: "table", calcs: ["max"] } };
  const panels = [panelOf("timeseries", "Queue", "sum(queue_depth) / 2", { options })];
  const act = async (page) => {
    const maximumIs = (value) => page.locator(".chart-legend td", { hasText: new RegExp(`^${value}$`) }).waitFor();
    const choose = async (name) => {
      await button(page, "Menu of Queue").press("Enter");
      await button(page.locator(".popover-box"), name).click();
    };
    await maximumIs(5);
    await choose("Find peaks");
    await maximumIs(maximum);
    await until("the spike is drawn", async () => (await drawnHeight(page.locator(".plot"))) > 0.7);
    await choose("Hide peaks");
    await maximumIs(5);
  };
  await visit(`${await saveDashboard(strobe, { panels })}?from=${FROM_MS}&to=${PAST_MS}`, act);
});
