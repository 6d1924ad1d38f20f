// Fetches the series of PromQL and LogQL metric queries.
//
// When a range slides forward, only its end is fetched, with an overlap for samples that arrived late. If the oldest
// point of the overlap has changed, older ones may have too, and the whole range is fetched. That also happens every
// `FULL_FETCH_MS`, for imports and backfills that the overlap does not touch.

import { now } from "../../api/clock";
import { approximationsOf, isRemark } from "../../api/promql-results";
import type { HistogramSample } from "../../api/types/prometheus";
import type { HistogramBucket, TimeRange } from "../frame";
import { type Language, withoutStrings } from "./data-sources";
import { type ApiResponse, fetchApi, type Labels, toNanoseconds, toSeconds } from "./requests";

export interface Series<Value = number | string> {
  /** Null for a scalar or a string. */
  labels: Labels | null;
  times: number[];
  values: Value[];
}

export interface SeriesResult {
  series: Series[];
  /** Native histograms. A series that has both kinds of samples is in both lists. */
  histograms: Series<HistogramBucket[]>[];
  warnings: string[];
  remarks: string[];
  approximations: string[];
  /** What this fetch cost. */
  requestCount: number;
  /** LogQL only. */
  bytesRead: number;
  /** PromQL only. */
  samplesRead: number;
  /** Set if the next fetch can build on this one. */
  covered?: CoveredRange;
}

export interface CoveredRange extends TimeRange {
  fetchedAtMs: number;
  fullyFetchedAtMs: number;
}

interface MetricQuery {
  language: Language;
  expr: string;
}

type Sample = [seconds: number, value: string];
type ResultData =
  | { resultType: "scalar" | "string"; result: Sample }
  | { resultType: "vector" | "matrix"; result: ResultSeries[] | null };

interface ResultSeries {
  metric: Labels;
  value?: Sample;
  values?: Sample[];
  histogram?: HistogramSample;
  histograms?: HistogramSample[];
}

interface LokiStats {
  stats?: { summary?: { totalBytesProcessed?: number } };
}

export const OVERLAP_MS = 60_000;
export const FULL_FETCH_MS = 120_000;
const INSTANT_SERIES_MAX = 10_000;
const RANGE_SERIES_MAX = 2000;
/** At up to 35 bytes a point, this fits the broker's default limit of 15 MiB for a response. */
const POINTS_MAX = 400_000;
/** These make every point depend on the range. */
const RANGE_REFERENCE = /@|\b(start|end|range)\s*\(/;

/** "Today" ends in the future, where an instant query finds nothing and a range query repeats the last sample. */
export function untilNow({ fromMs, toMs }: TimeRange): TimeRange {
  return { fromMs, toMs: Math.max(fromMs, Math.min(toMs, Math.round(now()))) };
}

export function fetchInstant(
  { language, expr }: MetricQuery,
  timeMs: number,
  signal: AbortSignal,
): Promise<SeriesResult> {
  const time = language === "logql" ? toNanoseconds(timeMs) : toSeconds(timeMs);
  return fetchSeries({ language, route: "query", seriesMax: INSTANT_SERIES_MAX }, { query: expr, time }, signal);
}

export async function fetchRange(
  query: MetricQuery & { stepMs: number },
  range: TimeRange,
  previous: SeriesResult | undefined,
  signal: AbortSignal,
): Promise<SeriesResult> {
  // Points are at multiples of the step, so that they stay put.
  const { language, expr, stepMs } = query;
  const fromMs = Math.floor(range.fromMs / stepMs) * stepMs;
  const toMs = Math.floor(range.toMs / stepMs) * stepMs;
  const pointCount = Math.ceil((range.toMs - range.fromMs) / stepMs) + 1;
  const seriesMax = Math.min(RANGE_SERIES_MAX, Math.floor(POINTS_MAX / Math.max(1, pointCount)));
  const toTime = language === "logql" ? toNanoseconds : toSeconds;
  const fetchFrom = (startMs: number): Promise<SeriesResult> => {
    const fields = { query: expr, start: toTime(startMs), end: toTime(toMs), step: stepMs / 1000 };
    return fetchSeries({ language, route: "query_range", seriesMax }, fields, signal);
  };

  const fetchedAtMs = now();
  const old = previous?.covered;
  const overlapMs = old ? Math.floor((Math.min(old.toMs, old.fetchedAtMs) - OVERLAP_MS) / stepMs) * stepMs : -Infinity;
  const canExtend = old && overlapMs > fromMs && fromMs >= old.fromMs && toMs >= old.toMs;
  const isExtended =
    canExtend && fetchedAtMs - old.fullyFetchedAtMs < FULL_FETCH_MS && !RANGE_REFERENCE.test(withoutStrings(expr));
  if (isExtended) {
    const tail = await fetchFrom(overlapMs);
    const series =
      tail.warnings.length === 0 && spliceSeries(previous.series, tail.series, { fromMs, toMs: overlapMs });
    const histograms = spliceSeries(previous.histograms, tail.histograms, { fromMs, toMs: overlapMs });
    const remarks = tail.remarks.length > 0 ? tail.remarks : previous.remarks;

    // The tail is usually exact, while the points that are kept may not be.
    const approximations = [...new Set([...previous.approximations, ...tail.approximations])];
    if (series && histograms && series.length + histograms.length <= seriesMax)
      return { ...tail, series, histograms, remarks, approximations, covered: { ...old, fromMs, toMs, fetchedAtMs } };
  }

  // A result with warnings is incomplete, so nothing is built on it.
  const whole = { ...(await fetchFrom(fromMs)), requestCount: isExtended ? 2 : 1 };
  if (whole.warnings.length > 0) return whole;
  return { ...whole, covered: { fromMs, toMs, fetchedAtMs, fullyFetchedAtMs: fetchedAtMs } };
}

/** Joins the results for consecutive times. A point that repeats the one before it is left out. */
export function concatResults(parts: SeriesResult[]): SeriesResult {
  const series = concatSeries(parts.flatMap((part) => part.series));
  const warnings = parts.flatMap((part) => part.warnings);
  if (series.length > RANGE_SERIES_MAX && warnings.length === 0) warnings.push(truncationWarning(RANGE_SERIES_MAX));
  const total = (cost: "requestCount" | "bytesRead" | "samplesRead") =>
    parts.reduce((sum, part) => sum + part[cost], 0);
  return {
    series: series.slice(0, RANGE_SERIES_MAX),
    histograms: concatSeries(parts.flatMap((part) => part.histograms)),
    remarks: parts.flatMap((part) => part.remarks),
    approximations: [...new Set(parts.flatMap((part) => part.approximations))],
    warnings,
    requestCount: total("requestCount"),
    bytesRead: total("bytesRead"),
    samplesRead: total("samplesRead"),
  };
}

function concatSeries<Value>(parts: Series<Value>[]): Series<Value>[] {
  const byKey = new Map<string, Series<Value>>();
  for (const added of parts) {
    const { labels, times, values } = byKey.get(seriesKey(added)) ?? { ...added, times: [], values: [] };
    if (times.at(-1) !== added.times[0])
      byKey.set(seriesKey(added), { labels, times: times.concat(added.times), values: values.concat(added.values) });
  }
  return [...byKey.values()];
}

/** Appends `tail` to the old points in `kept`. Both have a point at `kept.toMs`; returns null if those differ. */
function spliceSeries<Value>(old: Series<Value>[], tail: Series<Value>[], kept: TimeRange): Series<Value>[] | null {
  const unmatched = new Map(tail.map((series) => [seriesKey(series), series]));
  const spliced: Series<Value>[] = [];
  for (const series of old) {
    const key = seriesKey(series);
    const added = unmatched.get(key) ?? { labels: null, times: [], values: [] };
    unmatched.delete(key);

    const start = firstIndexFrom(series.times, kept.fromMs);
    const end = firstIndexFrom(series.times, kept.toMs);
    const before = series.times[end] === kept.toMs ? series.values[end] : undefined;
    if (!isSameValue(before, added.times[0] === kept.toMs ? added.values[0] : undefined)) return null;

    const times = series.times.slice(start, end).concat(added.times);
    if (times.length > 0)
      spliced.push({ ...series, times, values: series.values.slice(start, end).concat(added.values) });
  }

  const fresh = [...unmatched.values()];
  return fresh.some(({ times }) => times[0] === kept.toMs) ? null : [...spliced, ...fresh];
}

/** A sum may be added up in another order each time, which changes its last digits. */
function isSameValue(a: unknown, b: unknown): boolean {
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((one, i) => isSameBucket(one, b[i]));
  return Object.is(a, b) || (typeof a === "number" && typeof b === "number" && Math.abs(a / b - 1) < 1e-9);
}

function isSameBucket(a: HistogramBucket, b: HistogramBucket): boolean {
  return a.lower === b.lower && a.upper === b.upper && isSameValue(a.count, b.count);
}

function firstIndexFrom(times: number[], ms: number): number {
  const index = times.findIndex((time) => time >= ms);
  return index < 0 ? times.length : index;
}

function seriesKey({ labels }: Series<unknown>): string {
  return JSON.stringify(Object.entries(labels ?? {}).sort());
}

async function fetchSeries(
  { language, route, seriesMax }: { language: Language; route: string; seriesMax: number },
  fields: Record<string, string | number>,
  signal: AbortSignal,
): Promise<SeriesResult> {
  const isLoki = language === "logql";
  const path = `${isLoki ? "/loki" : ""}/api/v1/${route}`;
  const response = await fetchApi<ApiResponse<ResultData & LokiStats>>(
    path,
    { ...fields, ...(isLoki ? {} : { limit: seriesMax + 1, count_samples: "true" }) },
    signal,
  );

  const all = response.data ? parseSeries(response.data) : [];
  const histograms = response.data ? parseHistograms(response.data) : [];
  const warnings = (response.warnings ?? []).filter(
    (warning) => !isRemark(warning) && warning !== "results truncated due to limit",
  );
  if (all.length + histograms.length > seriesMax) warnings.push(truncationWarning(seriesMax));
  return {
    series: all.slice(0, seriesMax),
    histograms: histograms.slice(0, Math.max(0, seriesMax - all.length)),
    remarks: (response.warnings ?? []).filter(isRemark),
    approximations: approximationsOf(response),
    warnings,
    requestCount: 1,
    bytesRead: response.data?.stats?.summary?.totalBytesProcessed ?? 0,
    samplesRead: response.samplesRead ?? 0,
  };
}

function truncationWarning(seriesMax: number): string {
  return `Only the first ${seriesMax.toLocaleString("en")} series are shown. Filter or aggregate the query.`;
}

function parseSeries(data: ResultData): Series[] {
  const parse = (labels: Labels | null, samples: Sample[]): Series => ({
    labels,
    times: samples.map(([seconds]) => Math.round(seconds * 1000)),
    values: samples.map(([, text]) => (data.resultType === "string" ? text : parseSample(text))),
  });
  if (data.resultType === "vector" || data.resultType === "matrix") {
    return (data.result ?? []).flatMap(({ metric, value, values }) =>
      values || value ? parse(metric ?? {}, values ?? [value!]) : [],
    );
  }
  return [parse(null, [data.result as Sample])];
}

function parseHistograms(data: ResultData): Series<HistogramBucket[]>[] {
  if (data.resultType !== "vector" && data.resultType !== "matrix") return [];
  return (data.result ?? []).flatMap(({ metric, histogram, histograms }) => {
    const samples = histograms ?? (histogram ? [histogram] : []);
    if (samples.length === 0) return [];

    const values = samples.map(([, { buckets = [] }]) =>
      buckets.map(([, lower, upper, count]) => ({
        lower: parseSample(lower),
        upper: parseSample(upper),
        count: parseSample(count),
      })),
    );
    return { labels: metric ?? {}, times: samples.map(([seconds]) => Math.round(seconds * 1000)), values };
  });
}

function parseSample(text: string): number {
  if (text === "+Inf") return Infinity;
  return text === "-Inf" ? -Infinity : Number(text);
}
