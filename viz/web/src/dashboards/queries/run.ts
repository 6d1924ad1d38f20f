// Runs the queries of a planned panel and applies its transformations. A query that fails leaves an error and no
// data, so old numbers are never shown as current ones.

import { now } from "../../api/clock";
import { NATIVE_HISTOGRAM_ERROR } from "../../api/promql-results";
import type { Frame, LogLine, PanelData, TimeRange } from "../frame";
import { applyTransformations } from "../transformations";
import { histogramFrame, linesFrame, seriesFrames } from "./frames";
import { fetchLines, type LinesResult } from "./lines";
import { fetchLogSeries } from "./log-series";
import type { PanelPlan, PlannedQuery } from "./plan";
import { scrapeIntervalOf } from "./scrape-interval";
import { concatResults, fetchInstant, fetchRange, OVERLAP_MS, type SeriesResult, untilNow } from "./series";

export interface PanelResult {
  data: PanelData;
  tookMs: number;
  stats: QueryStats;
  /** By query. The next run builds on these. */
  fetched: Map<string, SeriesResult | LinesResult>;
}

/** Counts what the panel shows, before its transformations. */
export interface QueryStats {
  requests: number;
  series: number;
  points: number;
  lines: number;
  /** The bytes of logs that LogQL queries have read. */
  bytesRead: number;
  /** The samples that PromQL queries have read. */
  samplesRead: number;
}

/** For all queries of a panel together. Each one has a lower limit of its own. */
const PANEL_POINTS_MAX = 2_000_000;

export async function runPanel(
  assumed: PanelPlan,
  previous: PanelResult | undefined,
  signal: AbortSignal,
): Promise<PanelResult> {
  const startMs = performance.now();
  const queries = await Promise.all(assumed.queries.map((query) => fitToData(query, shiftedRange(assumed))));
  const plan = { ...assumed, queries };
  const outcomes = await Promise.allSettled(plan.queries.map((query) => fetchQuery(query, plan, previous, signal)));
  const tookMs = performance.now() - startMs;

  const data: PanelData = {
    range: plan.range,
    queries,
    frames: [],
    lines: [],
    errors: [...plan.errors],
    warnings: [...plan.warnings],
  };
  const result: PanelResult = {
    data,
    tookMs,
    stats: { requests: 0, series: 0, points: 0, lines: 0, bytesRead: 0, samplesRead: 0 },
    fetched: new Map(),
  };
  for (const [index, outcome] of outcomes.entries()) {
    const query = plan.queries[index]!;
    const prefix = messagePrefix(query, plan);
    if (outcome.status === "rejected") data.errors.push(prefix + (outcome.reason as Error).message.trim());
    else if (result.stats.points > PANEL_POINTS_MAX)
      data.warnings.push(`${prefix}Left out, because the panel has too many points.`);
    else data.warnings.push(...addResult(result, query, outcome.value, plan).map((warning) => prefix + warning));
  }
  if (plan.queries.length > 1) data.lines.sort(newestFirst);
  if (plan.shiftMs > 0) data.frames = data.frames.map((frame) => shiftFrame(frame, plan.shiftMs));

  const transformed = applyTransformations(data.frames, plan.transformations);
  data.frames = transformed.frames;
  data.errors.push(...transformed.errors);
  data.warnings = [...new Set([...data.warnings, ...transformed.warnings])];
  return result;
}

/** Adapts a query to the interval at which its series are sampled. */
export async function fitToData(query: PlannedQuery, range: TimeRange): Promise<PlannedQuery> {
  return query.replan ? query.replan(await scrapeIntervalOf(query.expr, range)) : query;
}

function shiftedRange({ range, shiftMs }: PanelPlan): TimeRange {
  return { fromMs: range.fromMs - shiftMs, toMs: range.toMs - shiftMs };
}

async function fetchQuery(
  query: PlannedQuery,
  plan: PanelPlan,
  previous: PanelResult | undefined,
  signal: AbortSignal,
): Promise<SeriesResult | LinesResult> {
  const range = query.spansRange || query.kind === "logs" ? shiftedRange(plan) : untilNow(shiftedRange(plan));
  const before = previous?.fetched.get(queryKey(query));
  if (query.kind === "instant") return fetchInstant(query, range.toMs, signal);
  if (query.kind === "logs") return fetchLines(query, range, before as LinesResult | undefined, signal);
  if (query.language === "logql") return fetchLogSeries(query, range, before as SeriesResult | undefined, signal);

  // The next fetch replaces the point at the very end, since it lies in the overlap.
  const isLive = Math.abs(now() - range.toMs) < OVERLAP_MS;
  const [result, latest] = await Promise.all([
    fetchRange(query, range, before as SeriesResult | undefined, signal),
    query.needsLatest && isLive && fetchInstant(query, range.toMs, signal),
  ]);
  return latest ? { ...result, ...concatResults([result, latest]) } : result;
}

/** Returns the query's warnings. */
function addResult(
  { data, stats, fetched }: PanelResult,
  query: PlannedQuery,
  result: SeriesResult | LinesResult,
  plan: PanelPlan,
): string[] {
  fetched.set(queryKey(query), result);
  stats.requests += result.requestCount;
  stats.bytesRead += result.bytesRead;
  if ("series" in result) {
    const tableCount = new Set(plan.queries.filter(({ format }) => format === "table").map(({ refId }) => refId)).size;
    data.frames = data.frames.concat(seriesFrames(query, result.series, tableCount));
    stats.samplesRead += result.samplesRead;
    stats.series += result.series.length;
    stats.points += result.series.reduce((sum, { times }) => sum + times.length, 0);

    const prefix = messagePrefix(query, plan);
    if (result.remarks.length > 0)
      data.remarks = [...new Set([...(data.remarks ?? []), ...result.remarks.map((remark) => prefix + remark)])];
    if (result.approximations.length > 0)
      data.approximations = [...(data.approximations ?? []), ...result.approximations];
    if (plan.showsHistograms) {
      const frames = result.histograms.map((series) => histogramFrame(query, series));
      data.frames = data.frames.concat(frames);
      stats.series += frames.length;
      stats.points += frames.reduce((sum, { fields }) => sum + fields[0]!.values.length, 0);
    } else if (result.histograms.length > 0) data.errors.push(prefix + NATIVE_HISTOGRAM_ERROR);
    return result.warnings;
  }

  if (result.lines.length > 0) data.frames.push(linesFrame(query.refId, result.lines));
  data.lines = data.lines.concat(result.lines);
  stats.lines += result.lines.length;
  const limit = `Only the ${query.isForward ? "oldest" : "newest"} ${result.lines.length.toLocaleString("en")} lines are shown.`;
  return result.hasMore ? [...result.warnings, limit] : result.warnings;
}

function messagePrefix({ refId }: PlannedQuery, { queries }: PanelPlan): string {
  return queries.length > 1 ? `Query ${refId}: ` : "";
}

function queryKey({ language, kind, expr, stepMs, linesMax, isForward }: PlannedQuery): string {
  return JSON.stringify([language, kind, expr, stepMs, linesMax, isForward]);
}

function newestFirst({ timeNs: a }: LogLine, { timeNs: b }: LogLine): number {
  return b.length - a.length || Number(a < b) - Number(a > b);
}

function shiftFrame(frame: Frame, shiftMs: number): Frame {
  const fields = frame.fields.map((field) =>
    field.type === "time" ? { ...field, values: field.values.map((time) => Number(time) + shiftMs) } : field,
  );
  return { ...frame, fields };
}
