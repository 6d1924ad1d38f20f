// Builds and sends OTLP metrics in JSON, for what an SDK cannot be made to send.

import assert from "node:assert/strict";
import { post } from "./client.mjs";
import { minute, sequence } from "./float-data.mjs";
import { histogramOf } from "./histogram-data.mjs";
import { STALE } from "./remote-write.mjs";

export const OTLP_PATH = "/api/v1/otlp/v1/metrics";
export const JSON_TYPE = { "content-type": "application/json" };
export const DELTA = 1;
export const CUMULATIVE = 2;

/** Sends the metrics of one resource, and asserts that all are accepted. */
export async function exportMetrics(server, resource, metrics) {
  assert.equal(await tryExport(server, resource, metrics), undefined);
}

/** Returns the response's `partialSuccess`. */
export async function tryExport(server, resource, metrics) {
  const resourceMetrics = [{ resource: { attributes: keyValues(resource) }, scopeMetrics: [{ metrics }] }];
  const { status, body } = await post(server, OTLP_PATH, JSON.stringify({ resourceMetrics }), JSON_TYPE);
  assert.equal(status, 200, body);
  return JSON.parse(body || "{}").partialSuccess;
}

export const service = (name, instance = "web-0") => ({ "service.name": name, "service.instance.id": instance });
export const point = (atMs, fields, attributes = {}) => ({
  timeUnixNano: `${atMs}000000`,
  attributes: keyValues(attributes),
  ...fields,
});
export const gauge = (name, dataPoints) => ({ name, gauge: { dataPoints } });
export const counter = (name, dataPoints, aggregationTemporality = CUMULATIVE) => ({
  name,
  sum: { dataPoints, aggregationTemporality, isMonotonic: true },
});
export const explicit = (name, dataPoints, aggregationTemporality = CUMULATIVE) => ({
  name,
  histogram: { dataPoints, aggregationTemporality },
});
export const exponential = (name, dataPoints, aggregationTemporality = CUMULATIVE) => ({
  name,
  exponentialHistogram: { dataPoints, aggregationTemporality },
});

/** Returns a delta of each kind for the minute that ends at `end`. Each counts 3 events. */
export function deltas(end, attributes) {
  const points = (fields) => [
    point(minute(end), { startTimeUnixNano: `${minute(end - 1)}000000`, ...fields }, attributes),
  ];
  return [
    counter("orders", points({ asInt: "3" }), DELTA),
    explicit("size", points({ count: 3, sum: 9, explicitBounds: [2], bucketCounts: [1, 2] }), DELTA),
    exponential("wait", points(exponentialFields(histogramOf([0, 0.3, 3 * end], { schema: 5 - end }))), DELTA),
  ];
}

/** Returns the queries for the totals of `deltas`. `wrap` is applied to each selector. */
export const deltaQueries = (job, wrap = (selector) => selector) => [
  wrap(`orders_total{job="${job}"}`),
  wrap(`size_bucket{job="${job}",le="+Inf"}`),
  `histogram_count(${wrap(`wait{job="${job}"}`)})`,
];

/** Sends what `histogramSeries` returns. */
export async function exportHistograms(server, series) {
  for (const { labels, histograms } of series) {
    const points = histograms.map(([atMs, histogram]) => point(atMs, exponentialFields(histogram)));
    await exportMetrics(server, service(labels.job, labels.instance), [exponential(labels.__name__, points)]);
  }
}

export function exponentialFields({ count, sum, schema, zeroCount, zeroThreshold, positive, negative }) {
  if (sum === STALE) return { flags: 1 };
  return {
    count,
    sum,
    scale: schema,
    zeroCount,
    zeroThreshold,
    positive: denseBuckets(positive),
    negative: denseBuckets(negative),
  };
}

function denseBuckets(counts) {
  if (counts.size === 0) return {};
  const first = Math.min(...counts.keys());
  const length = Math.max(...counts.keys()) - first + 1;
  return { offset: first - 1, bucketCounts: sequence(length, (at) => counts.get(first + at) ?? 0) };
}

const keyValues = (attributes) => Object.entries(attributes).map(([key, value]) => ({ key, value: anyValue(value) }));

function anyValue(value) {
  if (Array.isArray(value)) return { arrayValue: { values: value.map(anyValue) } };
  if (Number.isInteger(value)) return { intValue: String(value) };
  return { [{ string: "stringValue", number: "doubleValue", boolean: "boolValue" }[typeof value]]: value };
}
