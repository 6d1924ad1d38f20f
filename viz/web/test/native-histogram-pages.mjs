// Native histograms and PromQL 3 in dashboards and Explore. Query responses are stubbed. Build the program first.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { fillEditor, launch, visitPage } from "./browser-kit.mjs";
import { panelNamed, panelOf, visitDashboard } from "./dashboard-kit.mjs";
import { startStrobe } from "./strobe-kit.mjs";

const ADVICE = /Apply histogram_quantile\(\) or histogram_count\(\)/;
const REMARK = "PromQL warning: quantile value should be between 0 and 1, got 2";
const CHANGE_S = Date.now() / 1000 - 450;

/** The buckets at a time, by query. */
const BUCKETS = {
  latency: (seconds) => [[3, -(2 ** -128), 2 ** -128, 3], ...exponential(seconds < CHANGE_S ? 4 : 1)],
  signed: () => [
    [0, "-Inf", -8, 1],
    [1, -2, -1, 2],
    [3, 0, 0, 7],
    [0, 1, 2, 4],
    [0, 8, "+Inf", 5],
  ],
  idle: () => undefined,
};

let strobe;
let kit;

before(async () => {
  [strobe, kit] = await Promise.all([startStrobe({}), launch()]);
});

after(async () => {
  await kit?.close();
  await strobe?.stop();
});

function exponential(perOctave) {
  const bound = (i) => 2 ** (i / perOctave - 6);
  return Array.from({ length: 8 * perOctave }, (_, i) => [0, bound(i), bound(i + 1), 1 + (i % 9)]);
}

function prepare(page) {
  return page.route(/\/api\/v1\/query(_range)?(\?|$)/, (route) => {
    const fields = new URLSearchParams(route.request().postData() ?? new URL(route.request().url()).search);
    const { query, time, start, end, step } = Object.fromEntries(fields);
    if (query === "remarked") {
      const data = { resultType: "matrix", result: [{ metric: {}, values: [[Number(end ?? time), "1"]] }] };
      return route.fulfill({ json: { status: "success", data, warnings: [REMARK] } });
    }
    if (!BUCKETS[query]) return route.fallback();

    const sample = (seconds) => [
      seconds,
      { count: "1", sum: "1", buckets: BUCKETS[query](seconds)?.map(([rule, ...rest]) => [rule, ...rest.map(String)]) },
    ];
    const histograms = Array.from({ length: (end - start) / step + 1 }, (_, i) => sample(Number(start) + i * step));
    const data = time
      ? { resultType: "vector", result: [{ metric: {}, histogram: sample(Number(time)) }] }
      : { resultType: "matrix", result: [{ metric: {}, histograms }] };
    return route.fulfill({ json: { status: "success", data } });
  });
}

const explore = (query, act) =>
  visitPage(kit.browser, `#/explore?${query}`, act, { at: strobe.url, prepare, tolerate: /status of 400/ });

test("heatmaps draw native histograms in any format, and other panels say what to do", () => {
  const panels = [
    panelOf("heatmap", "Latency", "latency", { options: { calculate: true, yAxis: { unit: "s" } } }),
    panelOf("heatmap", "Signed", [], { targets: [{ expr: "signed", format: "table" }] }),
    panelOf("heatmap", "Instant", [], { targets: [{ expr: "latency", format: "heatmap", instant: true }] }),
    panelOf("heatmap", "Idle", "idle"),
    panelOf("timeseries", "Lines", "latency"),
    panelOf("stat", "Remarked", "remarked"),
  ].map((panel, i) => ({ ...panel, gridPos: { x: (i % 3) * 8, y: i < 3 ? 0 : 8, w: 8, h: 8 } }));
  const templating = { list: [{ name: "v", type: "query", query: "query_result(latency)", refresh: 1 }] };
  const act = async (page) => {
    for (const name of ["Latency", "Instant"]) await panelNamed(page, name).locator("canvas").waitFor();
    await panelNamed(page, "Signed").locator(".u-over").hover();
    await page.locator(".name:text-is('0') + .value:text-is('7')").waitFor();
    await page.getByText("$v: The query returns native histograms").waitFor();
    await panelNamed(page, "Idle").getByText("no observations").waitFor();
    assert.match(await panelNamed(page, "Lines").locator(".panel-failure").textContent(), ADVICE);
    await page.getByRole("button", { name: "Remarks of Remarked" }).waitFor();
    assert.equal(await page.locator(".panel-warning").count(), 0);
  };
  return visitDashboard(kit.browser, strobe, { panels, templating }, act, { prepare });
});

test("Explore draws a heatmap beside other series, and exports its buckets", () =>
  explore("q=signed&q=remarked", async (page) => {
    await page.getByRole("img", { name: "Histograms of A: chart" }).waitFor();
    await page.getByRole("img", { name: "Result: chart" }).waitFor();
    await page.locator("[data-tone=info]", { hasText: REMARK }).waitFor();

    const [download] = await Promise.all([page.waitForEvent("download"), page.getByText("Download CSV").click()]);
    assert.match(readFileSync(await download.path(), "utf8"), /Z,-2,-1,2/);
  }));

test("Explore's table says what to do with native histograms", () =>
  explore("q=signed&view=table", (page) => page.getByText(ADVICE).waitFor()));

test("the editor suggests the functions of PromQL 3, and no internal label", () =>
  explore("", async (page) => {
    await page.route("**/api/v1/labels?*", (route) => route.fulfill({ json: { data: ["__bucket__", "bucket_name"] } }));
    const suggest = async (text, name) => {
      await fillEditor(page, text.slice(0, -1));
      await page.keyboard.type(text.at(-1));
      await page.getByRole("option", { name }).first().waitFor();
    };
    for (const name of ["limit_ratio", "histogram_avg", "mad_over_time", "ts_of_max_over_time"])
      await suggest(name.slice(0, -1), name);

    await suggest("x{buck", "bucket_name");
    assert.equal(await page.getByRole("option", { name: "__bucket__" }).count(), 0);
  }));
