// Measures how often the series of a query are sampled, which `$__rate_interval` depends on. Grafana has one setting
// for a whole data source. Strobe holds agents' 1 s samples beside scrapes at any interval, so it asks the data.

import { now } from "../../api/clock";
import { coarsestRollup } from "../../api/promql-results";
import type { MatrixResponse } from "../../api/types/prometheus";
import type { TimeRange } from "../frame";
import { fetchApi, toSeconds } from "./requests";
import { selectorsOf } from "./selectors";

interface Measurement {
  intervalMs: Promise<number | null>;
  expiresMs: number;
}

/** Prometheus' default. A window that is too long only smooths a line. */
const FALLBACK_MS = 60_000;
/** A series that is younger than one window is measured over the next. */
const WINDOWS_MS = [300_000, 60_000, 10_000];
/** The interval is measured at the ends of this many parts of the range, since it may have changed in between. */
const RANGE_PARTS_MAX = 3;
const SELECTORS_MAX = 8;
const CACHE_MS = 300_000;
const RETRY_MS = 15_000;
const CACHE_ENTRIES_MAX = 2000;

const cache = new Map<string, Measurement>();

/** The interval to plan a PromQL query for. Never rejects: the query itself reports what is wrong. */
export async function scrapeIntervalOf(expr: string, range: TimeRange): Promise<number> {
  const all = selectorsOf(expr, "promql");
  const windowed = all.filter(({ window }) => window);
  const selectors = (windowed.length > 0 ? windowed : all).slice(0, SELECTORS_MAX);
  const intervals = await Promise.all(selectors.map(({ text }) => measureInterval(text, range)));
  return Math.max(0, ...intervals.map((ms) => ms ?? 0)) || FALLBACK_MS;
}

/** The longest interval among a selector's series, in whole seconds. Null if it is unknown. */
export function measureInterval(selector: string, range: TimeRange): Promise<number | null> {
  const key = [selector, Math.floor(range.fromMs / CACHE_MS), Math.floor(range.toMs / CACHE_MS)].join();
  const known = cache.get(key);
  if (known && known.expiresMs > now()) return known.intervalMs;

  const measurement = { intervalMs: probe(selector, range).catch(() => null), expiresMs: now() + CACHE_MS };
  void measurement.intervalMs.then((ms) => {
    if (ms === null) measurement.expiresMs = now() + RETRY_MS;
  });
  if (cache.size >= CACHE_ENTRIES_MAX) cache.clear();
  cache.set(key, measurement);
  return measurement.intervalMs;
}

async function probe(selector: string, range: TimeRange): Promise<number | null> {
  // The time from the last sample before a window to the last one in it, per sample. A window includes its start.
  // On rollups the count is prorated, and a small fraction of a sample would inflate the interval.
  const gaps = WINDOWS_MS.map(
    (ms) =>
      `(timestamp(${selector}) - timestamp(${selector} offset ${ms + 1}ms))` +
      ` / clamp_min(count_over_time(${selector}[${ms}ms]), 1)`,
  );
  const query = `max(${gaps.join(" or ")})`;
  const endMs = Math.min(range.toMs, now());
  const spanMs = Math.max(0, endMs - range.fromMs);
  const partCount = Math.min(RANGE_PARTS_MAX, Math.floor(spanMs / WINDOWS_MS[0]!));
  const stepS = partCount > 0 ? Math.floor(spanMs / partCount / 1000) : 1;
  const fields = { query, start: toSeconds(endMs - partCount * stepS * 1000), end: toSeconds(endMs), step: stepS };

  // Panels share the result, so none of them may cancel the request.
  const { signal } = new AbortController();
  const { data, infos = [] } = await fetchApi<MatrixResponse>("/api/v1/query_range", fields, signal);

  // An hour's row is longer than the windows, so they measure nothing. Any rate window has an answer there.
  if (coarsestRollup(infos) === "hour") return null;

  const seconds = Math.max(0, ...(data?.result?.[0]?.values ?? []).map(([, value]) => Number(value) || 0));
  return seconds === 0 ? null : Math.max(1, Math.round(seconds)) * 1000;
}
