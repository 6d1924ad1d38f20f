// Finds the lowest and highest values between the points of a chart in Explore or on a dashboard.
//
// A point is the value at one moment, so a spike between 2 points is not among them. A selector's extremes are read
// from its samples or rollups. Any other expression has to be evaluated at every sample, which the user must ask for.

import { useMemo, useRef } from "preact/hooks";
import { useQuery } from "../../api/query";
import type { Field, Frame, PanelData, SentQuery, TimeRange, ValueBand } from "../frame";
import type { PlannedQuery } from "./plan";
import type { Labels } from "./requests";
import { measureInterval } from "./scrape-interval";
import { selectorsOf } from "./selectors";
import { fetchRange, type Series, type SeriesResult, untilNow } from "./series";

interface PeakOptions {
  /** Changes when the range is another, rather than sliding with the clock. */
  rangeKey: string;
  isLive: boolean;
  includesExpressions: boolean;
  /** False while the data is still that of another query or range. */
  isEnabled: boolean;
}

/** More bands would cover one another. */
const SERIES_MAX = 50;
/** The most evaluations of an expression for one point. */
const SUBQUERY_STEPS_MAX = 120;
const AGENT_INTERVAL_MS = 1000;
const REFRESH_MS_MIN = 5000;

/** Returns `data` with a band on each series whose extremes are known, and why they could not be loaded. */
export function usePeaks(data: PanelData | undefined, options: PeakOptions) {
  const { rangeKey, isLive, includesExpressions, isEnabled } = options;
  const queries = ((data?.queries ?? []) as PlannedQuery[]).filter((query) => {
    const count = data!.frames.filter(({ refId, kind }) => refId === query.refId && !kind).length;
    const isWanted = isSelector(query) || (includesExpressions && isExpression(query));
    return isWanted && count > 0 && count <= SERIES_MAX;
  });

  // A live chart fetches only the end of each edge again.
  const fetched = useRef(new Map<string, SeriesResult>());
  const key = JSON.stringify([rangeKey, queries.map(({ refId, expr, stepMs }) => [refId, expr, stepMs])]);
  useMemo(() => fetched.current.clear(), [key]);

  const load = async (signal: AbortSignal) => {
    const all = queries.map((query) => loadBands(query, data!.range, fetched.current, signal));
    return new Map((await Promise.all(all)).flat());
  };
  const everyMs = isLive ? Math.max(REFRESH_MS_MIN, queries[0]?.stepMs ?? 0) : undefined;
  const { data: bands, error } = useQuery(load, [key], { everyMs, isEnabled: isEnabled && queries.length > 0 });

  const banded = useMemo(
    () => (data && bands?.size ? { ...data, frames: data.frames.map((frame) => withBands(frame, bands)) } : data),
    [data, bands],
  );
  return { data: banded, error };
}

/** Whether it is a PromQL range query that is more than a selector. */
export function isExpression(query: SentQuery): boolean {
  return query.language === "promql" && query.kind === "range" && !isSelector(query);
}

/** A selector without a name may match several metrics, whose extremes would have the same labels. */
function isSelector({ language, kind, expr }: SentQuery): boolean {
  const [selector] = language === "promql" && kind === "range" ? selectorsOf(expr, language) : [];
  return selector?.text === expr.trim() && selector.name !== "";
}

async function loadBands(
  query: PlannedQuery,
  range: TimeRange,
  fetched: Map<string, SeriesResult>,
  signal: AbortSignal,
): Promise<[string, ValueBand][]> {
  const { refId, expr, stepMs } = query;
  const intervalMs = await shortestInterval(expr, range);
  if (stepMs <= intervalMs) return [];

  // The line break ends a comment in the expression.
  const resolutionMs = Math.max(intervalMs, Math.ceil(stepMs / SUBQUERY_STEPS_MAX));
  const samples = isSelector(query) ? `${expr.trim()}[${stepMs}ms]` : `(${expr}\n)[${stepMs}ms:${resolutionMs}ms]`;
  const loadEdge = async (name: string) => {
    const edge = { ...query, expr: `${name}(${samples})` };
    const result = await fetchRange(edge, untilNow(range), fetched.get(edge.expr), signal);
    fetched.set(edge.expr, result);
    return new Map(result.series.map((series) => [seriesKey(refId, series.labels), series]));
  };

  const [minima, maxima] = await Promise.all([loadEdge("min_over_time"), loadEdge("max_over_time")]);
  return [...maxima].map(([key, highs]) => [key, bandOf(minima.get(key) ?? highs, highs)]);
}

/** Series whose interval is unknown may be an agent's. */
async function shortestInterval(expr: string, range: TimeRange): Promise<number> {
  const intervals = await Promise.all(selectorsOf(expr, "promql").map(({ text }) => measureInterval(text, range)));
  return Math.min(...intervals.map((ms) => ms ?? AGENT_INTERVAL_MS));
}

function bandOf(minima: Series, maxima: Series): ValueBand {
  const lowAt = new Map(minima.times.map((time, at) => [time, Number(minima.values[at])]));
  const points = maxima.times
    .map((time, at) => ({ time, high: Number(maxima.values[at]), low: lowAt.get(time) ?? Number.NaN }))
    .filter(({ low, high }) => Number.isFinite(low) && Number.isFinite(high));
  return {
    times: points.map(({ time }) => time),
    lows: points.map(({ low }) => low),
    highs: points.map(({ high }) => high),
  };
}

function withBands(frame: Frame, bands: ReadonlyMap<string, ValueBand>): Frame {
  const withBand = (field: Field): Field => {
    const band = field.type === "number" && bands.get(seriesKey(frame.refId, field.labels));
    return band ? { ...field, band } : field;
  };
  return frame.kind ? frame : { ...frame, fields: frame.fields.map(withBand) };
}

/** The extremes have no metric name. */
function seriesKey(refId: string | undefined, labels: Labels | null | undefined): string {
  const { __name__, ...others } = labels ?? {};
  return JSON.stringify([refId, Object.entries(others).sort()]);
}
