// Loads the data of a chart from a PromQL query, or from the LogQL of a rule.

import { now } from "../api/clock";
import { logQueryRange, queryRange } from "../api/promql";
import { NATIVE_HISTOGRAM_ERROR } from "../api/promql-results";
import { type QueryResult, useQuery } from "../api/query";
import type { Labels } from "../api/types/prometheus";
import { isLogqlChart } from "../ui/query-editor/tokens";
import { type ChartData, chartData } from "./data";

/** Milliseconds since 1970. A null end follows the clock. */
export interface ChartWindow {
  from: number;
  to: number | null;
}

export interface ChartQuery {
  query: string;
  preferred: Labels[];
  window: ChartWindow;
}

export interface QueriedData extends ChartData {
  /** Why the data covers only the end of the window. */
  shortenedBecause?: string;
}

const POINTS = 240;
const FALLBACK_MS = 10 * 60_000;
const REFRESH_MS_MIN = 10_000;

export function useChartQuery(chart: ChartQuery, isEnabled: boolean): QueryResult<QueriedData> {
  const { from, to } = chart.window;

  // There is no new point to draw before one step has passed. Rounding keeps the interval stable between renders.
  const everyMs = Math.max(1, Math.floor((now() - from) / POINTS / REFRESH_MS_MIN)) * REFRESH_MS_MIN;
  return useQuery(
    (signal) => loadWithFallback(chart, signal),
    [chart.query, from, to, JSON.stringify(chart.preferred)],
    {
      everyMs: to === null ? everyMs : undefined,
      retryMs: REFRESH_MS_MIN,
      keepsData: true,
      isEnabled,
    },
  );
}

async function loadWithFallback(chart: ChartQuery, signal: AbortSignal): Promise<QueriedData> {
  try {
    return await load(chart, signal);
  } catch (error) {
    // Hours of a large fleet may exceed the limits of a query, while the last minutes do not.
    const from = (chart.window.to ?? now()) - FALLBACK_MS;
    if (signal.aborted || from <= chart.window.from || (error as Error).message === NATIVE_HISTOGRAM_ERROR) throw error;
    const data = await load({ ...chart, window: { ...chart.window, from } }, signal);
    return { ...data, shortenedBecause: (error as Error).message };
  }
}

async function load({ query, preferred, window }: ChartQuery, signal: AbortSignal): Promise<ChartData> {
  const end = Math.ceil((window.to ?? now()) / 1000);
  const seconds = Math.max(10, end - window.from / 1000);
  const step = Math.ceil(seconds / POINTS);
  const count = Math.ceil(seconds / step) + 1;
  const start = end - (count - 1) * step;

  const run = isLogqlChart(query) ? logQueryRange : queryRange;
  const { series, approximations } = await run(query, { start, end, step }, signal);
  return { ...chartData(series, { start, step, count }, preferred), approximations };
}
