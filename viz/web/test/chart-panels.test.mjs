// The arithmetic of the chart panels: scales, gaps, stacks, buckets, periods, old options and CSV.
import assert from "node:assert/strict";
import { test } from "node:test";
import { load } from "./load.mjs";
import { seededRandom } from "./random.mjs";

const { createScale } = await load("charts/plot/scale");
const { timeAxis } = await load("charts/plot/time-axis");
const { layersOf } = await load("charts/traces/stack");
const { applyFieldConfig } = await load("charts/fields/apply");
const { seriesOf, isNumeric } = await load("charts/panels/chart/series");
const { tracesOf } = await load("charts/panels/chart/traces");
const { upgradeGraph } = await load("charts/panels/graph-upgrade");
const { evenBuckets } = await load("charts/panels/bars/buckets");
const { heatmapCells } = await load("charts/panels/heatmap/cells");
const { upgradeHeatmap } = await load("charts/panels/heatmap/upgrade");
const { periodsOf } = await load("charts/panels/states/periods");
const { csvRows } = await load("charts/export");

const RANGE = { fromMs: 0, toMs: 60 };
const same = (text) => text;

/** `samples` maps times to values. */
const frameOf = (name, samples, stepMs = 10) => ({
  stepMs,
  fields: [
    { name: "Time", type: "time", values: Object.keys(samples).map(Number), config: {} },
    { name, type: "number", values: Object.values(samples), config: {} },
  ],
});
const panelWith = (defaults) => ({ fieldConfig: { defaults } });
const seriesFor = (panel, frames) => seriesOf(applyFieldConfig(frames, panel, same), isNumeric).series;
const tracesFor = (panel, ...frames) => tracesOf(seriesFor(panel, frames), RANGE, same);
const stacked = (mode, ...frames) => layersOf(tracesFor(panelWith({ custom: { stacking: { mode } } }), ...frames));
const scaleOf = (min, max, options) => createScale({ min, max }, { format: String, ...options });
const ends = ({ min, max }) => [min, max];
const labels = (axis, lengthPx) => axis.ticks(lengthPx).map(({ text }) => text);

test("a soft limit holds until the data passes it, and a hard one always", () => {
  assert.deepEqual(ends(scaleOf(20, 30, { softMin: 0, softMax: 100 })), [0, 100]);
  assert.deepEqual(ends(scaleOf(0, 1 + Number.EPSILON, { softMax: 1 })), [0, 1]);
  assert.ok(scaleOf(20, 130, { softMax: 100 }).max > 130);
  assert.deepEqual(ends(scaleOf(-5, 130, { min: 0, max: 100 })), [0, 100]);
});

test("ticks are round in the unit's own terms", () => {
  assert.deepEqual(labels(scaleOf(0, 0.35), 140), ["0", "0.1", "0.2", "0.3"]);
  assert.deepEqual(labels(scaleOf(0, 3000, { steps: "binary" }), 140), ["0", "1024", "2048", "3072"]);
  assert.deepEqual(labels(scaleOf(0, 200, { steps: "seconds" }), 140), ["0", "60", "120", "180"]);
  assert.deepEqual(labels(scaleOf(0.02, 70, { logBase: 10 }), 140), ["0.01", "0.1", "1", "10", "100"]);
});

test("ticks that would look the same get more decimals", () => {
  const format = (value, decimals = 0) => value.toFixed(decimals);
  assert.deepEqual(labels(scaleOf(15.1, 15.3, { format }), 100), ["15.1", "15.2", "15.3"]);
});

test("any data and limits give a scale with a length, and at least 2 ticks on it", () => {
  const random = seededRandom(31);
  const number = () =>
    random.fraction() < 0.2 ? 0 : (random.fraction() - 0.4) * 10 ** Math.floor(random.fraction() * 60 - 30);
  const maybe = (value) => (random.fraction() < 0.3 ? value : undefined);
  for (let round = 0; round < 3000; round += 1) {
    const logBase = maybe(2);
    const linearThreshold = logBase && maybe(1);
    const first = number();
    const data = [first, random.fraction() < 0.2 ? first : number()]
      .map((value) => (logBase && !linearThreshold ? Math.abs(value) || 1 : value))
      .sort((a, b) => a - b);
    const options = { min: maybe(number()), max: maybe(number()), softMax: maybe(number()), logBase, linearThreshold };
    const scale = scaleOf(...data, { ...options, steps: maybe("whole") });
    const ticks = scale.ticks(40 + random.fraction() * 400);

    const context = JSON.stringify({ round, data, options });
    assert.ok(scale.min < scale.max, context);
    assert.ok(ticks.length >= 2 && ticks.every(({ at }) => at > -1e-3 && at < 1 + 1e-3), context);
  }
});

test("the time axis shows seconds only if its steps have some", () => {
  const from = new Date(2026, 0, 5, 12).getTime();
  assert.deepEqual(labels(timeAxis({ from, to: from + 600_000 }), 150), ["12:00", "12:05", "12:10"]);
  assert.deepEqual(labels(timeAxis({ from, to: from + 60_000 }), 150), ["12:00:00", "12:00:30", "12:01:00"]);
});

test("missing steps and NaN interrupt a line, unless spanNulls covers them", () => {
  const frame = frameOf("a", { 0: 1, 10: Number.NaN, 20: 2, 60: 3 });
  const values = (spanNulls) => tracesFor(panelWith({ custom: { spanNulls } }), frame)[0].values;
  assert.deepEqual(values(false), [1, null, 2, null, 3]);
  assert.deepEqual(values(30), [1, 2, null, 3]);
  assert.deepEqual(values(true), [1, 2, 3]);
});

test("null as zero fills the range, except for its newest step", () => {
  const [trace] = tracesFor(upgradeGraph({ nullPointMode: "null as zero" }), frameOf("a", { 10: 1, 30: 2 }));
  assert.deepEqual(trace.times, [0, 10, 20, 30, 40]);
  assert.deepEqual(trace.values, [0, 1, 0, 2, 0]);
});

test("a gap in a stack stays a gap, and the layers above it drop", () => {
  const [lower, upper] = stacked("normal", frameOf("a", { 0: 1, 20: 1 }), frameOf("b", { 0: 2, 10: 2, 20: 2 }));
  assert.deepEqual(lower.values, [1, null, 1]);
  assert.deepEqual(upper.values, [3, 2, 3]);
  assert.deepEqual(upper.base, [1, 0, 1]);
});

test("a series with a longer step is interpolated in a stack", () => {
  const layers = stacked("normal", frameOf("a", { 0: 2, 20: 4 }, 20), frameOf("b", { 0: 1, 10: 1, 20: 1 }));
  assert.deepEqual(layers[1].values, [3, 4, 5]);
});

test("negative series stack downwards, and shares add up to 1", () => {
  const tops = (mode, values) =>
    stacked(mode, ...values.map((value, i) => frameOf(`s${i}`, { 0: value }))).map(({ values }) => values[0]);
  assert.deepEqual(tops("normal", [1, -2, 3, -4]), [1, -2, 4, -6]);
  assert.deepEqual(tops("percent", [1, 3]), [0.25, 1]);
});

test("a series with another unit gets an axis on the right", () => {
  const overrides = [{ matcher: { id: "byName", options: "b" }, properties: [{ id: "unit", value: "bytes" }] }];
  const [a, b, c] = tracesFor({ fieldConfig: { overrides } }, ...["a", "b", "c"].map((it) => frameOf(it, { 0: 1 })));
  assert.equal(a.axis, c.axis);
  assert.deepEqual([a.axis.isRight, b.axis.isRight], [false, true]);
});

test("the old graph's overrides set the axis, colour, direction, stack and fill", () => {
  const panel = upgradeGraph({
    stack: true,
    yaxes: [{ format: "bytes", min: "0" }, { format: "percent" }],
    aliasColors: { "in.eth0": "#123456" },
    seriesOverrides: [
      { alias: "/^OUT/i", transform: "negative-Y" },
      { alias: "max", yaxis: 2, stack: false, lines: false, fillBelowTo: "in.eth0" },
    ],
  });
  const traces = tracesFor(panel, ...["in.eth0", "out", "max"].map((name, i) => frameOf(name, { 0: i + 1 })));
  assert.equal(traces[0].color, "#123456");
  assert.deepEqual(
    traces.map(({ format, axis }) => `${format(5)} ${axis.isRight ? "right" : "left"}`),
    ["5 B left", "5 B left", "5% right"],
  );
  assert.ok(traces[2].axis.createScale({ min: 50, max: 60 }).min > 0, "the left minimum stays on the left");
  assert.equal(traces[2].style.lineWidth, 0);
  assert.deepEqual(
    layersOf(traces).map(({ values, base }) => [values[0], base?.[0]]),
    [
      [1, undefined],
      [-2, undefined],
      [3, 1],
    ],
  );
});

test("the area of an old threshold ends at the next one", () => {
  const thresholds = [10, 20].map((value) => ({ value, op: "lt", colorMode: "warning", fill: true }));
  const [{ axis }] = tracesFor(upgradeGraph({ thresholds }), frameOf("a", { 0: 1 }));
  assert.deepEqual(
    axis.thresholds(scaleOf(0, 30)).map(({ fillTo }) => fillTo),
    [-Number.MAX_VALUE, 10],
  );
});

test("every value falls between the edges of its bucket, and the buckets are bounded", () => {
  const random = seededRandom(7);
  for (let round = 0; round < 300; round += 1) {
    const values = Array.from({ length: 20 }, () => Math.round((random.fraction() - 0.3) * 10 ** (round % 9)) / 10);
    const extent = { min: Math.min(...values), max: Math.max(...values) };
    const { edges, indexOf } = evenBuckets(extent, { count: 30, size: round % 2 ? 0.1 : undefined });
    assert.ok(edges.length <= 1003);
    for (const value of values)
      assert.ok(edges[indexOf(value)] <= value && value < edges[indexOf(value) + 1], `round ${round}: ${value}`);
  }
});

test("a heatmap sorts its rows by their bounds, and adds equal ones up", () => {
  const frames = ["+Inf", "10", "2", "2"].map((name, i) => frameOf(name, { 10: i + 1 }));
  const { rows, edges } = heatmapCells(frames, upgradeHeatmap({ dataFormat: "tsbuckets" }).options, RANGE);
  assert.deepEqual(edges, [0, 2, 10, Infinity]);
  assert.deepEqual(rows, [[7], [2], [1]]);
});

test("a calculated heatmap counts the values in each cell", () => {
  const { options } = upgradeHeatmap({ dataFormat: "timeseries", xBucketSize: 40, yBucketSize: 5 });
  const { rows, edges } = heatmapCells([frameOf("a", { 0: 1, 10: 4, 20: 5, 40: 9 })], options, RANGE);
  assert.deepEqual(edges, [0, 5, 10]);
  assert.deepEqual(rows, [
    [2, null],
    [1, 1],
  ]);
});

test("a timeline joins values within one threshold, and ends a state where the samples stop", () => {
  const [series] = seriesFor({}, [frameOf("a", { 0: 1, 10: 2, 20: 90, 50: 95 })]);
  const periods = periodsOf(series, { range: RANGE, merges: true, isCentered: false, textColors: new Map() });
  assert.deepEqual(
    periods.map(({ text, fromMs, toMs }) => `${text} ${fromMs}-${toMs}`),
    ["< 80 0-20", "80+ 20-30", "80+ 50-60"],
  );
});

test("CSV joins series by time", () => {
  assert.deepEqual(csvRows([frameOf("a", { 1000: 1 }), frameOf("b", { 0: 2, 1000: 3 })]), [
    ["Time", "a", "b"],
    ["1970-01-01T00:00:00.000Z", null, 2],
    ["1970-01-01T00:00:01.000Z", 1, 3],
  ]);
});
