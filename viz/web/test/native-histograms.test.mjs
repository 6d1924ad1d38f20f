// Where a heatmap puts the buckets of native histograms.

import assert from "node:assert/strict";
import { test } from "node:test";
import { load } from "./load.mjs";

const { nativeCells } = await load("charts/panels/heatmap/native");

/** Each row is "time lower upper count". */
function cellsOf(rows, yAxis = {}) {
  const fields = [0, 1, 2, 3].map((i) => ({ values: rows.map((row) => Number(row.split(" ")[i])) }));
  return nativeCells([{ stepMs: 1, fields }], yAxis, { fromMs: 0, toMs: 10 });
}
const spansOf = (rows) => cellsOf(rows).buckets.map(({ from, to }) => `${from}-${to}`);

test("missing buckets leave a gap on a logarithmic axis", () => {
  assert.deepEqual(spansOf(["1 1 2 1", "1 8 16 1"]), ["0-0.25", "0.75-1"]);
});

test("each column keeps its own resolution", () => {
  assert.deepEqual(spansOf(["1 1 2 1", "1 2 4 1", "2 1 4 2"]), ["0-0.5", "0.5-1", "0-1"]);
});

test("histograms of one time add up at the lower resolution", () => {
  assert.deepEqual(cellsOf(["1 1 2 1", "1 2 4 2", "1 1 4 4"]).rows, [[7]]);
});

test("zero and infinite bounds leave room for every bucket", () => {
  const { buckets } = cellsOf([
    "1 -Infinity -2 1",
    "1 -2 -1 1",
    "1 -1e-128 1e-128 1",
    "1 1 2 1",
    `1 ${Number.MAX_VALUE} Infinity 1`,
  ]);
  assert.equal(buckets.filter(({ from, to }) => to - from > 0.04).length, 5);
});

test("buckets outside the limits of the axis are dropped", () => {
  assert.deepEqual(cellsOf(["1 1 2 1", "1 2 4 2", "1 4 8 3"], { min: 2, max: 4 }).rows, [[2]]);
});
