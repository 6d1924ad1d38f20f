// Compares the responses of Strobe and Prometheus to the same query.

import assert from "node:assert/strict";
import { query } from "./client.mjs";

const RELATIVE_ERROR_MAX = 1e-11;

/** Asserts that all expressions have equal data at all times, and that each has some. */
export async function assertSameData(servers, expressions, times) {
  const faults = [];
  for (const expression of expressions) {
    const outcomes = await compare(servers, expression, times);
    if (!outcomes.some((it) => it.hasData)) faults.push(`${expression}: Prometheus has no result`);
    faults.push(...outcomes.flatMap((it) => it.data ?? []).slice(0, 1));
  }
  assert.ok(faults.length === 0, faults.join("\n"));
}

/** For each time, describes the first difference in `data` and in `annotations`, if there is one. */
export async function compare({ strobe, prometheus }, expression, times) {
  const outcomes = [];
  for (const when of times) {
    const responses = await Promise.all([strobe, prometheus].map((server) => query(server, expression, when)));
    const place = `${expression} at ${JSON.stringify(when)}: `;
    const isOrdered = expression.startsWith("sort") && !when.step;
    const errors = responses
      .map((it) => it.error ?? "")
      .join(" ")
      .trim();
    outcomes.push({
      hasData: responses[1].data?.result.length > 0,
      data: difference(...responses.map((it) => dataOf(it, isOrdered)), place + errors),
      annotations: errors ? undefined : difference(...responses.map(annotationsOf), place),
    });
  }
  return outcomes;
}

function dataOf({ data, errorType }, isOrdered) {
  if (errorType) return errorType;
  if (!["vector", "matrix"].includes(data.resultType)) return data;
  const series = data.result.map(({ metric, ...samples }) => [
    `{${Object.entries(metric)
      .map((label) => label.join("="))
      .sort()}}`,
    samples,
  ]);
  return { series: isOrdered ? series : Object.fromEntries(series), count: series.length, type: data.resultType };
}

/** Strobe's annotations lack the position in the query and, as in Prometheus 3.9, the name of a malformed bucket. */
const annotationsOf = ({ warnings = [], infos = [] }) =>
  [warnings, infos].map((texts) =>
    texts.map((text) => text.replace(/( for metric name "\w*")? \(\d+:\d+\)$/, "")).sort(),
  );

function difference(ours, theirs, place) {
  if (ours === theirs || isClose(ours, theirs)) return;
  if (!(ours instanceof Object && theirs instanceof Object)) {
    const show = (value) => JSON.stringify(value)?.slice(0, 200) ?? "nothing";
    return `${place}: Strobe has ${show(ours)}, Prometheus has ${show(theirs)}`;
  }
  for (const key of new Set([...Object.keys(theirs), ...Object.keys(ours)])) {
    const found = difference(ours[key], theirs[key], `${place}/${key}`);
    if (found) return found;
  }
}

/** Values are strings. Timestamps are numbers, and must be exact. */
const isClose = (ours, theirs) =>
  typeof ours === "string" &&
  typeof theirs === "string" &&
  Math.abs(ours - theirs) <= RELATIVE_ERROR_MAX * Math.abs(theirs);
