// Finds the part of a time window in which a host has reported, so that averages are over that part.
//
// A host that was added 10 minutes ago was not idle for the rest of the day, and a lost one has no values at the end
// of its window. Where the samples fill the window, it stays as it is, and a figure equals `rate(…[WINDOW])`.

import { now } from "../../api/clock";
import { queryFiguresAt } from "../../api/figures";
import type { QueryRange } from "../../api/promql";
import { coarsestRollup } from "../../api/promql-results";
import type { TimeWindow } from "../../app/time-window";
import { duration } from "../../ui/format";
import { shortTime } from "../../ui/text";

export interface Coverage extends TimeWindow {
  /** The time between samples. */
  intervalMs: number;
  /** The window has a beginning or an end without samples. */
  isPartial: boolean;
}

/** It holds 2 samples of the slowest usual scrape. */
const PROBE_MS = 300_000;
const DEFAULT_INTERVAL_MS = 60_000;
/** A rate needs 2 samples, which may each be a little late. */
const RATE_INTERVALS_MIN = 2.5;
/** On rollups, the time of a sample is known only to its row. */
const ROLLUP_MS = { minute: 60_000, hour: 3_600_000 };

/** Returns null if the series of `selector` have no samples in the window. */
export async function loadCoverage(selector: string, window: TimeWindow, abort: AbortSignal): Promise<Coverage | null> {
  const endMs = Math.round(Math.min(window.to, now()));
  const samples = `${selector}[${Math.max(PROBE_MS, Math.round(endMs - window.from))}ms]`;
  const ends = { first: `min(ts_of_first_over_time(${samples}))`, last: `max(ts_of_last_over_time(${samples}))` };
  const { series, approximations } = await queryFiguresAt(ends, endMs, abort);
  if (series.first.length === 0 || series.last.length === 0) return null;

  const firstMs = Math.round(series.first[0]!.values[0]! * 1000);
  const lastMs = Math.round(series.last[0]!.values[0]! * 1000);
  const intervalMs = await measureInterval(selector, lastMs, abort);
  const rollup = coarsestRollup(approximations);
  const slackMs = 2 * Math.max(intervalMs, rollup ? ROLLUP_MS[rollup] : 0);
  if (lastMs < window.from - slackMs) return null;

  const endsEarly = endMs - lastMs > slackMs;
  const to = endsEarly ? lastMs : endMs;

  // A range selector excludes its start.
  const beginsLate = firstMs - window.from > slackMs && to - firstMs >= intervalMs;
  if (beginsLate) return { from: firstMs - 1, to, intervalMs, isPartial: true };

  const from = Math.min(Math.round(window.from), to - shortestRateMs(intervalMs));
  return { from, to, intervalMs, isPartial: endsEarly };
}

/** For a window whose samples are not known. */
export function assumedCoverage(window: TimeWindow): Coverage {
  const to = Math.round(Math.min(window.to, now()));
  const from = Math.min(Math.round(window.from), to - shortestRateMs(DEFAULT_INTERVAL_MS));
  return { from, to, intervalMs: DEFAULT_INTERVAL_MS, isPartial: false };
}

/** A sentence for a table whose figures are not over the whole time range. Otherwise the empty text. */
export function describePartial({ from, to, isPartial }: Coverage): string {
  return isPartial ? `The samples cover only ${duration(to - from)}, up to ${shortTime(to)}.` : "";
}

/** The range selector, such as `[30000ms]`, for a figure over all of the coverage. */
export function wholeRange({ from, to }: Coverage): string {
  return `[${to - from}ms]`;
}

/** About `count` steps that end with the coverage. */
export function stepsOf({ from, to }: Coverage, count: number): QueryRange {
  const step = Math.ceil((to - from) / 1000 / count);
  return { start: to / 1000 - Math.floor((to - from) / 1000 / step) * step, end: to / 1000, step };
}

/** The range selector for a rate at each of `steps`, which leaves out nothing between them. */
export function stepRange({ intervalMs }: Coverage, steps: QueryRange): string {
  return `[${Math.max(steps.step * 1000 + intervalMs, shortestRateMs(intervalMs))}ms]`;
}

function shortestRateMs(intervalMs: number): number {
  return Math.ceil(RATE_INTERVALS_MIN * intervalMs);
}

async function measureInterval(selector: string, atMs: number, abort: AbortSignal): Promise<number> {
  const samples = `${selector}[${PROBE_MS}ms]`;
  const spread = `ts_of_last_over_time(${samples}) - ts_of_first_over_time(${samples})`;

  // A series with a gap has a longer mean interval, so the median is taken.
  const interval = `quantile(0.5, (${spread}) / (count_over_time(${samples}) - 1 > 0) > 0)`;
  const { series } = await queryFiguresAt({ interval }, atMs, abort);
  const seconds = series.interval[0]?.values[0];
  return seconds ? Math.max(1, Math.round(seconds)) * 1000 : DEFAULT_INTERVAL_MS;
}
