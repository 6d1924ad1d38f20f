// The uptime of a check by calendar day, from the samples of `strobe_check_up`.
//
// Each day has its number of samples, so that a day with few of them has little weight in the total.

import type { QueryRange } from "../../../api/promql";
import { fromWallClock, wallClock } from "../../../app/time-zone";
import { type CheckId, DAY_MS, HISTORY_DAYS } from "../listing";
import { loadSeries, UP } from "../series";

export interface Day {
  startMs: number;
  endMs: number;
}

export interface DayUptime extends Day {
  /** 0 for a day without data. */
  samples: number;
  /** The share of them that were successes. */
  share: number;
}

/** Returns the last days in the page's time zone, oldest first. The last one is today, and ends in the future. */
export function recentDays(nowMs: number): Day[] {
  const todayWallMs = Math.floor(wallClock(nowMs).getTime() / DAY_MS) * DAY_MS;
  const midnightMs = (offset: number) => fromWallClock(new Date(todayWallMs + offset * DAY_MS));
  return Array.from({ length: HISTORY_DAYS }, (_, index) => {
    const offset = index + 1 - HISTORY_DAYS;
    return { startMs: midnightMs(offset), endMs: midnightMs(offset + 1) };
  });
}

/** Returns the uptime of each of the consecutive `days`. */
export async function loadUptime(check: CheckId, days: Day[], signal: AbortSignal): Promise<DayUptime[]> {
  const byEnd = new Map(days.map((day) => [day.endMs / 1000, { ...day, samples: 0, share: 1 }]));
  for (const range of rangesOf(days)) {
    // With a sum in place of the mean, a sample that is stored between the 2 reads would look like a failure.
    const [counts] = await loadSeries([check], { metric: UP, function: "count", ...range }, signal);
    const [means] = await loadSeries([check], { metric: UP, function: "avg", ...range }, signal);
    if (!counts || !means) continue;

    for (const [at, time] of counts.times.entries()) byEnd.get(time)!.samples = counts.values[at]!;
    for (const [at, time] of means.times.entries()) byEnd.get(time)!.share = means.values[at]!;
  }
  return [...byEnd.values()];
}

/** Returns those of the consecutive `days` that are in the calendar month before that of the last one. */
export function previousMonth<D extends Day>(days: D[]): D[] {
  const monthOf = ({ startMs, endMs }: Day) => {
    const noon = wallClock((startMs + endMs) / 2);
    return noon.getUTCFullYear() * 12 + noon.getUTCMonth();
  };
  const today = days.at(-1);
  return today ? days.filter((day) => monthOf(day) === monthOf(today) - 1) : [];
}

/** Returns the share of all samples that were successes, or null without samples. */
export function totalShare(days: DayUptime[]): number | null {
  const samples = days.reduce((sum, day) => sum + day.samples, 0);
  const failures = days.reduce((sum, day) => sum + day.samples * (1 - day.share), 0);
  return samples > 0 ? 1 - failures / samples : null;
}

/** A range query has one step, so a day on which the clocks change needs a query of its own. */
export function rangesOf(days: Day[]): QueryRange[] {
  const ranges: QueryRange[] = [];
  for (const { startMs, endMs } of days) {
    const end = endMs / 1000;
    const step = (endMs - startMs) / 1000;
    const last = ranges.at(-1);
    if (last?.step === step) last.end = end;
    else ranges.push({ start: end, end, step });
  }
  return ranges;
}
