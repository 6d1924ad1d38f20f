// Seeded native histograms, and the queries over them.

import { seededRandom } from "../../../../viz/web/test/random.mjs";
import { instant, range } from "./client.mjs";
import { minute, sequence } from "./float-data.mjs";
import { STALE } from "./remote-write.mjs";

const CUSTOM_SCHEMA = -53;
/** Unlike 3.9, Prometheus 3.5 extrapolates a histogram's count below zero. From this count on, neither gets there. */
const FIRST_COUNT = 30;

/** Each case maps the index of a sample and of an instance to how that sample differs from a plain counter's. */
export const CASES = {
  plain: () => ({}),
  resets: (at) => ({ isReset: at === 14 || at === 25 }),
  reset_with_higher_count: (at) => (at < 3 ? {} : { isReset: at === 3, factor: 1000, observations: at === 3 ? 50 : 7 }),
  new_buckets: (at) => ({ factor: 1 + at }),
  falling_scale: (at) => ({ schema: 3 - Math.floor(at / 9) }),
  rising_scale: (at) => ({ schema: at < 17 ? 0 : 2, isReset: at === 17 }),
  unequal_scales: (_, instance) => ({ schema: instance ? -2 : 3 }),
  negative: () => ({ factor: -1 }),
  both_signs: (at) => ({ factor: (at % 3) - 1 }),
  wide_zero: () => ({ zeroThreshold: 0.25 }),
  idle: (at) => (at < 15 ? {} : { observations: 0 }),
  empty: () => ({ observations: 0 }),
  stale: (at) => ({ isStale: at >= 19 && at < 24 }),
};
/** OTLP has no counterpart of these. */
export const REMOTE_WRITE_CASES = {
  float_counts: (at) => ({ isFloat: true, isReset: at === 14 }),
  gauge: () => ({ isGauge: true, isReset: true }),
};
/** Prometheus 3.5 accepts these only by remote-write 2.0. */
export const CUSTOM_CASES = {
  custom: (at) => ({ bounds: [0.1, 1 / 3, 1, 2.5], isReset: at === 14 }),
  custom_negative: (at) => ({ bounds: [-1, 0, 0.5, 100], factor: at % 2 ? 1 : -1, isFloat: true }),
};
export const HISTOGRAM_TIMES = [instant(minute(10)), range(minute(0), minute(26), 90_000)];

/** The quantiles are odd numbers, because rounding decides where a rank between two buckets falls. */
export function histogramQueries(name) {
  const change = `${name.includes("gauge") ? "last_over_time" : "rate"}(${name}[5m])`;
  const total = `sum by (job) (${change})`;
  return [
    name,
    total,
    `histogram_quantile(0.5003, ${name})`,
    ...["count", "sum", "avg", "stddev", "stdvar"].map((what) => `histogram_${what}(${total})`),
    ...[0, 0.1003, 0.9503, 1].map((quantile) => `histogram_quantile(${quantile}, ${total})`),
    ...["0.2, 1.7", "-Inf, 0.4"].map((bounds) => `histogram_fraction(${bounds}, ${total})`),
    ...(name.includes("gauge") ? ["delta"] : ["increase", "irate"]).map((it) => `histogram_sum(${it}(${name}[2m]))`),
  ];
}

/** Returns a series for each instance, with a sample every 30 s for 20 minutes. */
export function histogramSeries(name, shapeOf, instanceCount = 2) {
  const random = seededRandom(54);
  return sequence(instanceCount, (instance) => {
    let seen = [];
    const histograms = sequence(40, (at) => {
      const { isReset, isStale, factor = 1, observations, ...layout } = shapeOf(at, instance);
      if (isReset) seen = [];
      const count = observations ?? (seen.length === 0 ? FIRST_COUNT : 7);
      seen.push(...sequence(count, () => factor * 2 ** ((random.below(6000) + 0.3) / 1000 - 4)));
      return [
        minute(at / 2) + instance * 1300,
        isStale ? { ...histogramOf([]), sum: STALE } : histogramOf(seen, layout),
      ];
    });
    return { labels: { __name__: name, job: "shop", instance: `web-${instance}` }, histograms };
  });
}

/** Counts observations in buckets, which are numbered as in Prometheus. */
export function histogramOf(observations, layout = {}) {
  const { bounds, schema = bounds ? CUSTOM_SCHEMA : 1, zeroThreshold = bounds ? 0 : 1e-128 } = layout;
  const weight = layout.isFloat ? 0.25 : 1;
  const histogram = {
    ...layout,
    schema,
    zeroThreshold,
    count: 0,
    sum: 0,
    zeroCount: 0,
    positive: new Map(),
    negative: new Map(),
  };
  const add = (buckets, index) => buckets.set(index, (buckets.get(index) ?? 0) + weight);

  for (const value of observations) {
    histogram.count += weight;
    histogram.sum += weight * value;
    if (bounds) add(histogram.positive, bounds.filter((bound) => bound < value).length);
    else if (Math.abs(value) <= zeroThreshold) histogram.zeroCount += weight;
    else add(value > 0 ? histogram.positive : histogram.negative, Math.ceil(Math.log2(Math.abs(value)) * 2 ** schema));
  }
  return histogram;
}
