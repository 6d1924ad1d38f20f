// What the app makes of the infos which say that a result comes from rollups.

import assert from "node:assert/strict";
import { test } from "node:test";
import { load } from "./load.mjs";

const { approximationsOf, coarsestRollup } = await load("api/promql-results");
const { measureInterval } = await load("dashboards/queries/scrape-interval");
const { fetchRange } = await load("dashboards/queries/series");

const MINUTES = "approximated from 1-minute rollups: raw samples before 2026-12-24T00:00:00Z have expired";
const HOURS = "approximated from 1-hour rollups: the raw samples would exceed broker.query_samples";
const REMARK = "PromQL info: metric might not be a counter";
const RANGE = { fromMs: 0, toMs: 3_600_000 };

/** Answers every range query with `value` at each step. */
function respondWith(t, value, infos) {
  t.mock.method(globalThis, "fetch", async (_url, { body }) => {
    const fields = new URLSearchParams(body);
    const [start, end, step] = ["start", "end", "step"].map((name) => Number(fields.get(name)));
    const values = Array.from({ length: (end - start) / step + 1 }, (_, i) => [start + i * step, String(value)]);
    const data = { resultType: "matrix", result: [{ metric: {}, values }] };
    return Response.json({ status: "success", data, infos });
  });
}

test("approximations are told apart from other infos, and listed once", () => {
  assert.deepEqual(approximationsOf({ infos: [REMARK, MINUTES] }, {}, { infos: [MINUTES, HOURS] }), [MINUTES, HOURS]);
});

test("the coarsest resolution stands for a result", () => {
  assert.equal(coarsestRollup([REMARK]), undefined);
  assert.equal(coarsestRollup([MINUTES]), "minute");
  assert.equal(coarsestRollup([MINUTES, HOURS]), "hour");
});

test("an approximated range is extended by an exact tail, and stays approximated", async (t) => {
  const query = { language: "promql", expr: "up", stepMs: 60_000 };
  const { signal } = new AbortController();
  respondWith(t, 1, [MINUTES]);
  const first = await fetchRange(query, RANGE, undefined, signal);
  assert.deepEqual(first.warnings, []);

  respondWith(t, 1, []);
  const second = await fetchRange(query, { fromMs: 60_000, toMs: 3_660_000 }, first, signal);
  assert.deepEqual(second.approximations, [MINUTES]);
});

test("the scrape interval is measured on minute rollups", async (t) => {
  respondWith(t, 15.2, [MINUTES]);
  assert.equal(await measureInterval("on_minutes", RANGE), 15_000);
});

test("the scrape interval is unknown on hour rollups", async (t) => {
  respondWith(t, 180, [MINUTES, HOURS]);
  assert.equal(await measureInterval("on_hours", RANGE), null);
});
