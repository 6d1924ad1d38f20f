// The scrape targets of the aged store.
//
// A broker rolls up about 300 hours of one target a second, however few series it has. So a new metric should join an
// existing target: each further one that covers the whole history adds 10 s to the suite.

import { randomStream } from "./random.mjs";
import { configVersion, counter, freeSpace, latencyBucket, nativeLatency, spikyGauge } from "./signals.mjs";
import { DAY_MS, daysAgo, END_MS, HISTORY_DAYS, HOUR_MS, STRETCH, STRETCH_DAYS } from "./timeline.mjs";

const WHOLE_HISTORY = { fromMs: daysAgo(HISTORY_DAYS), toMs: END_MS };
const LATENCY_BOUNDS = { 0.1: 0.1, 0.25: 0.25, 0.5: 0.5, "+Inf": Infinity };

/**
 * A target is scraped every `seconds` from `fromMs` to `toMs`, and restarts about every `uptimeMs`.
 * Its signals have state, so each call returns new ones.
 */
export const createTargets = () => [
  unstableServer(),
  stableServer(),
  ...pods(),
  ...Object.values(STRETCH_DAYS).flatMap(stretch),
];

function unstableServer() {
  return target(
    { job: "shop", instance: "web-0" },
    { ...WHOLE_HISTORY, seconds: 15, uptimeMs: 6 * HOUR_MS },
    trafficMetrics(50),
  );
}

function stableServer() {
  // The buckets share their noise, or a smaller bucket could overtake a larger one.
  const bucket = (bound) => () => latencyBucket(randomStream("latency"), bound);
  return target({ job: "shop", instance: "web-1" }, { ...WHOLE_HISTORY, seconds: 60, uptimeMs: 17 * DAY_MS }, [
    ...trafficMetrics(30),
    ...Object.entries(LATENCY_BOUNDS).map(([le, bound]) => metric("latency_seconds_bucket", bucket(bound), { le })),
    metric("latency_seconds_count", bucket(Infinity)),
    metric("latency_seconds_sum", (random) => counter(random, 6)),
    metric("disk_free_bytes", freeSpace),
    metric("config_version", configVersion),
  ]);
}

function trafficMetrics(perSecond) {
  return [
    metric("requests_total", (random) => counter(random, perSecond), { code: "200" }),
    metric("requests_total", (random) => counter(random, perSecond / 50, { incidentFactor: 15 }), { code: "500" }),
    metric("queue_depth", (random) => spikyGauge(random, 4 * perSecond)),
  ];
}

/** Pods live from 20 minutes to 6 days. Some overlap, some leave a gap, and every other one ends with stale markers. */
function pods() {
  const random = randomStream("pods");
  const targets = [];
  let fromMs = WHOLE_HISTORY.fromMs;
  while (fromMs < END_MS) {
    const lifeMs = random.chance(0.25) ? random.logBetween(HOUR_MS / 3, 5 * HOUR_MS) : random.between(1, 6) * DAY_MS;
    const toMs = Math.min(END_MS, Math.round(fromMs + lifeMs));
    const hasStaleMarkers = targets.length % 2 === 0;
    targets.push(
      target({ job: "pods", instance: `pod-${targets.length}` }, { fromMs, toMs, seconds: 60, hasStaleMarkers }, [
        metric("pod_cpu_milliseconds_total", (random) => counter(random, 300)),
        metric("pod_memory_bytes", (random) => spikyGauge(random, 2e8)),
      ]),
    );
    fromMs += Math.round(lifeMs * random.between(0.7, 1.05));
  }
  return targets;
}

function stretch(days) {
  const span = { fromMs: daysAgo(days) - STRETCH.beforeMs, toMs: daysAgo(days) + STRETCH.afterMs };
  return [
    target({ job: "edge", instance: "edge-0" }, { ...span, seconds: 1 }, [
      metric("edge_packets_total", (random) => counter(random, 900)),
      metric("edge_connections", (random) => spikyGauge(random, 500)),
    ]),
    target({ job: "rpc", instance: "rpc-0" }, { ...span, seconds: 60 }, [
      { ...metric("rpc_seconds", nativeLatency), isHistogram: true },
    ]),
  ];
}

function target(labels, schedule, metrics) {
  const stream = (name) => randomStream(`${labels.instance} ${END_MS - schedule.fromMs} ${name}`);
  const series = metrics.map(({ labels: metricLabels, createSignal, isHistogram }) => ({
    labels: { ...metricLabels, ...labels },
    signal: createSignal(stream(Object.values(metricLabels))),
    isHistogram,
  }));
  return { uptimeMs: Infinity, ...schedule, series, random: stream("scrapes") };
}

const metric = (name, createSignal, labels = {}) => ({ labels: { __name__: name, ...labels }, createSignal });
