// Fetches a LogQL metric query over a range, so that it counts no line after the range, and its buckets none before.
//
// Points are at multiples of the step, and a range rarely begins or ends at one. So each end has an instant query:
//
//   range        [-------------------]
//   buckets      [--|-----|-----|----]
//                head    middle   tail

import type { TimeRange } from "../frame";
import type { PlannedQuery } from "./plan";
import { withWindows } from "./selectors";
import { concatResults, fetchInstant, fetchRange, type SeriesResult } from "./series";

export interface LogSeriesResult extends SeriesResult {
  /** The next fetch builds on it. */
  middle?: SeriesResult | undefined;
}

export async function fetchLogSeries(
  query: PlannedQuery,
  { fromMs, toMs }: TimeRange,
  previous: LogSeriesResult | undefined,
  signal: AbortSignal,
): Promise<LogSeriesResult> {
  const { stepMs, isBucketed } = query;
  const headEndMs = Math.min(toMs, Math.ceil(fromMs / stepMs) * stepMs);
  const tailStartMs = Math.max(headEndMs, Math.floor(toMs / stepMs) * stepMs);
  const fetchEnd = async (startMs: number, endMs: number) => {
    if (endMs <= startMs) return undefined;
    const expr = isBucketed ? withWindows(query.expr, endMs - startMs) : query.expr;
    const result = await fetchInstant({ ...query, expr }, endMs, signal);

    // The point stays on the grid, because bars are as wide as the smallest distance between points.
    const times = [Math.ceil(endMs / stepMs) * stepMs];
    return { ...result, series: result.series.map((series) => ({ ...series, times })) };
  };

  const whole = { fromMs: headEndMs + stepMs, toMs: tailStartMs };
  const [head, middle, tail] = await Promise.all([
    fetchEnd(fromMs, headEndMs),
    whole.fromMs <= whole.toMs ? fetchRange(query, whole, previous?.middle, signal) : undefined,
    fetchEnd(tailStartMs, toMs),
  ]);
  return { ...concatResults([head, middle, tail].flatMap((part) => part ?? [])), middle };
}
