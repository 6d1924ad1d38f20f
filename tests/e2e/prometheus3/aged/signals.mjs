// The shapes of the series. A signal is a function that is called with each scrape, in time order, and returns a value.
// A scrape is `{ atMs, seconds, isRestart }`: its time, the scrape interval, and whether the process has just started.

import { DAY_MS, daysAgo, END_MS, HOUR_MS, MINUTE_MS } from "./timeline.mjs";

/** The load varies by a factor of 2 within a day. */
const dailyCycle = (atMs) => 1 + Math.sin((2 * Math.PI * (atMs - END_MS)) / DAY_MS) / 3;
/** An incident lasts 25 minutes, and there is one about every 5 days. */
const isIncident = (atMs) => (END_MS - atMs + 9 * HOUR_MS) % (5.13 * DAY_MS) < 25 * MINUTE_MS;

/** Counts `perSecond` events on average, with a daily cycle and 10 % of noise. */
export function counter(random, perSecond, { incidentFactor = 1 } = {}) {
  let total = 0;
  return ({ atMs, seconds, isRestart }) => {
    const load = dailyCycle(atMs) * random.between(0.9, 1.1) * (isIncident(atMs) ? incidentFactor : 1);
    const added = perSecond * seconds * load;
    total = isRestart ? added * random.between(0, 1) : total + added;
    return Math.round(total);
  };
}

/** Stays near `level`, apart from a spike of a single sample about every 5 hours. */
export function spikyGauge(random, level) {
  return ({ atMs, seconds }) => {
    const isSpike = random.chance(seconds / (5 * 3600));
    return Math.round(level * dailyCycle(atMs) * (isSpike ? random.between(3, 10) : random.between(0.9, 1.1)));
  };
}

/** Falls by about 10 GB a day, and is cleaned up every 23 days. */
export function freeSpace(random) {
  return ({ atMs }) => {
    const daysToCleanup = ((END_MS - atMs) / DAY_MS + 4.4) % 23;
    return Math.round(2e11 + 1e10 * daysToCleanup + random.between(0, 1e6));
  };
}

/** Changes 12 times in the last 6 days, and never before. */
export function configVersion() {
  return ({ atMs }) => 1 + Math.min(12, Math.max(0, Math.ceil((atMs - daysAgo(6)) / (11.3 * HOUR_MS))));
}

/** Returns the share of requests that have taken at most `bound` seconds. Latency is higher under load. */
const shareWithin = (bound, atMs) => 1 - Math.exp(-bound / (0.15 * dailyCycle(atMs)));

/** Counts the requests that took at most `bound` seconds. All buckets of a histogram need equal random streams. */
export function latencyBucket(random, bound) {
  let total = 0;
  return ({ atMs, seconds, isRestart }) => {
    const added = 40 * seconds * dailyCycle(atMs) * random.between(0.9, 1.1) * shareWithin(bound, atMs);
    total = (isRestart ? 0 : total) + Math.round(added);
    return total;
  };
}

/** Returns native histograms of schema 0, whose bucket `n` ends at 2 ** n seconds. */
export function nativeLatency(random) {
  const indexes = [-4, -3, -2, -1, 0];
  const totals = new Map();
  return ({ atMs, seconds, isRestart }) => {
    if (isRestart) totals.clear();
    const requests = 40 * seconds * dailyCycle(atMs) * random.between(0.9, 1.1);
    let count = 0;
    let sum = 0;
    for (const index of indexes) {
      const share = shareWithin(2 ** index, atMs) - shareWithin(2 ** (index - 1), atMs);
      const total = (totals.get(index) ?? 0) + Math.round(requests * share);
      totals.set(index, total);
      count += total;
      sum += total * 0.75 * 2 ** index;
    }
    return { count, sum, schema: 0, zeroThreshold: 0, zeroCount: 0, positive: new Map(totals), negative: new Map() };
  };
}
