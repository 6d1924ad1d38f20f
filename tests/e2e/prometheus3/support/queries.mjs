// The queries over floats: those of the comparison with Prometheus 2, and what Prometheus 3 added or changed.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { START_MS } from "./float-data.mjs";

const RUST_QUERIES = new URL("../../../../broker/tests/broker/prometheus/queries.rs", import.meta.url);
const RUST_START_SECONDS = 1_699_999_800;

/** Reads the Rust test's list, and moves its `@` times to this test's data. */
export function sharedQueries() {
  const literals = [...readFileSync(RUST_QUERIES, "utf8").matchAll(/^ +(?:r#"(.*)"#|(".*")),$/gm)];
  assert.ok(literals.length > 250, `only ${literals.length} queries were found in ${RUST_QUERIES}`);
  const move = (_, seconds) => `@ ${seconds - RUST_START_SECONDS + START_MS / 1000}`;
  return literals.map(([, raw, quoted]) => (raw ?? JSON.parse(quoted)).replace(/@ (\d+)/g, move));
}

export const NEW_QUERIES = [
  // Functions. Which series `limitk` and `limit_ratio` keep depends on Prometheus' build.
  "count(limitk(2, node_load1))",
  "count by (mode) (limitk by (mode) (3, node_cpu_seconds_total))",
  "limitk(0, node_load1)",
  "limitk(99, node_load1)",
  "limitk(NaN, node_load1)",
  "limit_ratio(0.4, node_load1) or limit_ratio(-0.6, node_load1)",
  "limit_ratio(0.4, node_load1) and limit_ratio(-0.6, node_load1)",
  "mad_over_time(node_load1[5m])",
  "ts_of_max_over_time(stepped[7m])",
  "ts_of_min_over_time(temperature[5m])",
  "ts_of_last_over_time(node_load1[5m])",
  "double_exponential_smoothing(node_load1[5m], 0.3, 0.6)",
  'sort_by_label(cancelling, "disk")',
  'sort_by_label_desc(node_load1, "job", "instance")',
  "histogram_fraction(0.2, 3, rate(request_seconds_bucket[5m]))",
  "histogram_fraction(-Inf, 0.5, request_seconds_bucket)",
  "histogram_fraction(3, 1, request_seconds_bucket)",
  "histogram_count(node_load1)",
  "histogram_avg(rate(request_seconds_bucket[5m]))",
  "info(node_load1)",
  'info(node_load1{job="node"}, {rack=~".+"})',
  "info(rate(node_cpu_seconds_total[1m]))",
  // Durations and numbers.
  "count_over_time(stepped[300])",
  "count_over_time(stepped[15.5])",
  "count_over_time(stepped[2 * 1m + 15])",
  "count_over_time(stepped[(10m - 1m) / 3:2 ^ 4])",
  "node_load1 offset 90",
  "node_load1 offset -90",
  "node_load1 offset (1h / 20)",
  "node_load1 * 1m",
  "1h30m + 500ms",
  "1_000 * 2",
  "rate(stepped[0])",
  "rate(stepped[1m - 2m])",
  "rate(stepped[1m / 0])",
  // Names and patterns.
  '{"queue.length"}',
  'sum by ("queue.name") ({"queue.length", "queue.name"="größe"})',
  '{note=~"two.lines"}',
  '{"queue.length"} * on ("queue.name") {"queue.length"}',
  'label_replace({"queue.length"}, "a.b", "$1", "note", "t(.*)")',
  'label_join({"queue.length"}, "a.b", "-", "queue.name", "note")',
  // Changed results.
  "sum(cancelling)",
  "avg(cancelling)",
  "sum(cancelling * 1)",
  "count_over_time(stepped[1m:1m])",
  "rate(node_cpu_seconds_total[1m:1m])",
  // Annotations.
  "rate(node_load1[5m])",
  "sum(increase(temperature[5m]))",
  "quantile(NaN, node_load1)",
  "limit_ratio(1.5, node_load1)",
  "histogram_fraction(0, 1, node_load1)",
];

/** Syntax that Prometheus 3.5 lacks, and an equivalent for alpha's samples at a step of 1 minute. */
export const NEWER_QUERIES = {
  'first_over_time(node_load1{instance="alpha"}[1m])': 'node_load1{instance="alpha"} offset 45s',
  'ts_of_first_over_time(stepped{instance="alpha"}[1m])': 'timestamp(stepped{instance="alpha"}) - 45',
  "count_over_time(stepped[2 * step()])": "count_over_time(stepped[2m])",
  "count_over_time(stepped[max(step(), 3m)] offset min(step(), 1h))": "count_over_time(stepped[3m] offset 1m)",
};

/** Queries whose results may differ from Prometheus 3.5's, by reason. */
export const KNOWN_DIFFERENCES = {
  "3.9 fails if k is NaN at any step": ["topk(scalar(count(node_load1)) - 2, node_load1)"],
  "3.5 loses samples of one target while another has a gap": ["info(rate(node_cpu_seconds_total[1m]))"],
  "Strobe keeps the name that Prometheus 3 removed": [
    "holt_winters(node_load1[5m], 0.3, 0.6)",
    "sum by (job) (holt_winters(node_load1[5m], 0.3, 0.6))",
    "holt_winters(node_load1[5m], 1.5, 0.6)",
  ],
};
