// The dashboard and SLO queries, by family, and the error that each family may have on rollups.
//
// `cases.mjs` fills in the durations: $window, $short (a twelfth of it), $offset, and for subqueries $inner and $step.

/** A window with at least so many rows is long. Only long windows and plain selectors have error bounds. */
export const LONG_WINDOW_ROWS = 10;

const errorRatio = (window) =>
  `sum(rate(requests_total{code="500"}[${window}])) / sum(rate(requests_total[${window}]))`;

/**
 * `p50` and `p95` bound the relative error, or with `isAbsolute` the difference.
 * `never` is the side of the true value on which no result may lie, with any window.
 * `isFilter` marks queries whose points depend on values, so that an approximation may lack some.
 */
export const FAMILIES = [
  {
    name: "rate, increase",
    p95: 0.02,
    queries: [
      "rate(requests_total[$window])",
      'rate(requests_total{instance="web-0",code="200"}[$window])',
      "increase(requests_total[$window])",
      'increase(requests_total{instance="web-1"}[$window] offset $offset)',
      "sum(rate(requests_total[$window]))",
      "sum by (code) (rate(requests_total[$window]))",
      "max by (instance) (rate(requests_total[$window]))",
      "sum without (code) (increase(requests_total[$window]))",
      "rate(latency_seconds_count[$window])",
      "rate(edge_packets_total[$window])",
      "sum(increase(edge_packets_total[$window]))",
      "histogram_count(rate(rpc_seconds[$window]))",
    ],
  },
  {
    // A pod that begins or ends in a window may have only a few rows in it.
    name: "rate of pods",
    p50: 0.02,
    queries: ["rate(pod_cpu_milliseconds_total[$window])", "sum(increase(pod_cpu_milliseconds_total[$window]))"],
  },
  {
    name: "ratios, burn rates",
    p95: 0.05,
    queries: [
      errorRatio("$window"),
      `${errorRatio("$window")} / (1 - 0.99)`,
      '1 - sum(increase(requests_total{code="500"}[$window])) / sum(increase(requests_total[$window]))',
      'rate(latency_seconds_bucket{le="0.25"}[$window]) / ignoring (le) rate(latency_seconds_count[$window])',
      "rate(latency_seconds_sum[$window]) / rate(latency_seconds_count[$window])",
      "sum(rate(requests_total[$window])) / sum(rate(requests_total[$window] offset $offset))",
    ],
  },
  {
    name: "histograms",
    p95: 0.05,
    queries: [
      "histogram_quantile(0.5, rate(latency_seconds_bucket[$window]))",
      "histogram_quantile(0.9, sum by (le) (rate(latency_seconds_bucket[$window])))",
      "histogram_quantile(0.9, sum(rate(rpc_seconds[$window])))",
      "histogram_avg(rate(rpc_seconds[$window]))",
    ],
  },
  {
    name: "avg, sum, count",
    p95: 0.05,
    queries: [
      "avg_over_time(queue_depth[$window])",
      "sum_over_time(queue_depth[$window])",
      "count_over_time(queue_depth[$window])",
      "avg(avg_over_time(edge_connections[$window]))",
      "sum(count_over_time(edge_connections[$window]))",
      "avg_over_time(pod_memory_bytes[$window])",
    ],
  },
  {
    name: "max",
    never: "below",
    p50: 0.05,
    queries: [
      "max_over_time(queue_depth[$window])",
      "max_over_time(edge_connections[$window])",
      "max by (job) (max_over_time(pod_memory_bytes[$window]))",
    ],
  },
  { name: "min", never: "above", p50: 0.05, queries: ["min_over_time(queue_depth[$window])"] },
  { name: "resets", isAbsolute: true, p95: 1, queries: ['resets(requests_total{code="200"}[$window])'] },
  { name: "rare changes", isAbsolute: true, p95: 1, queries: ["changes(config_version[$window])"] },
  {
    name: "trends",
    p50: 0.05,
    queries: [
      "deriv(disk_free_bytes[$window])",
      "delta(disk_free_bytes[$window])",
      "predict_linear(disk_free_bytes[$window], 4 * 3600)",
    ],
  },
  {
    name: "slow gauges",
    p95: 0.01,
    queries: ["disk_free_bytes", "disk_free_bytes offset $offset", "last_over_time(disk_free_bytes[$window])"],
  },
  {
    name: "noisy gauges",
    p50: 0.15,
    queries: [
      "queue_depth",
      "edge_connections",
      "pod_memory_bytes",
      "sum by (job) (pod_memory_bytes)",
      "quantile_over_time(0.9, queue_depth[$window])",
    ],
  },
  // The last sample of a row is at most an hour from the true one.
  { name: "timestamp", isAbsolute: true, p95: 3600, queries: ["timestamp(queue_depth)"] },
  {
    name: "subqueries",
    p50: 0.15,
    queries: [
      "max_over_time(sum(rate(requests_total[$inner]))[$window:$step])",
      "avg_over_time(sum(queue_depth)[$window:$step])",
    ],
  },
  {
    // Rollups do not have what these need, so any value will do.
    name: "unbounded",
    queries: [
      "irate(requests_total[$window])",
      "idelta(queue_depth[$window])",
      "stddev_over_time(queue_depth[$window])",
      "changes(edge_connections[$window])",
      "count(present_over_time(pod_memory_bytes[$window]))",
    ],
  },
  {
    name: "filters",
    isFilter: true,
    queries: [
      "topk(1, rate(requests_total[$window]))",
      "queue_depth > 150",
      `${errorRatio("$window")} > 0.0195 and ${errorRatio("$short")} > 0.0195`,
      'absent(pod_memory_bytes{instance=~".*[05]"})',
      'absent_over_time(pod_memory_bytes{instance=~".*[05]"}[$window])',
    ],
  },
];
