// The uptime of checks by calendar day, from the samples of `strobe_check_up`.
//
// Each day has its number of samples, so that a day with few of them has little weight in the total.

import { type QueryRange, queryRange } from "../../api/promql";
import { fromWallClock, wallClock } from "../../app/time-zone";
import { checkKey, DAY_MS } from "./listing";

export interface Day {
  startMs: number;
  endMs: number;
}

export interface DayUptime {
  /** 0 for a day without data. */
  samples: number;
  /** The share of them that were successes. */
  share: number;
}

interface CheckLabels {
  instance: string;
  check: string;
}

export const DAY_COUNT = 90;
/** The broker accepts a query of 64 KiB. A query has its selector twice, and a character takes up to 3 bytes. */
const SELECTOR_LENGTH_MAX = 10_000;

/** Returns the last days in the page's time zone, oldest first. The last one is today, and ends in the future. */
export function recentDays(nowMs: number): Day[] {
  const todayWallMs = Math.floor(wallClock(nowMs).getTime() / DAY_MS) * DAY_MS;
  const midnightMs = (offset: number) => fromWallClock(new Date(todayWallMs + offset * DAY_MS));
  return Array.from({ length: DAY_COUNT }, (_, index) => {
    const offset = index + 1 - DAY_COUNT;
    return { startMs: midnightMs(offset), endMs: midnightMs(offset + 1) };
  });
}

/** Returns the uptime of each of the consecutive `days`, by `checkKey`. */
export async function loadUptime(
  checks: CheckLabels[],
  days: Day[],
  signal: AbortSignal,
): Promise<Map<string, DayUptime[]>> {
  const uptimes = new Map(checks.map((check) => [checkKey(check), days.map(() => ({ samples: 0, share: 1 }))]));
  if (checks.length === 0) return uptimes;

  const selector = selectorOf(checks);
  if (selector.length > SELECTOR_LENGTH_MAX && checks.length > 1) {
    const half = checks.length >> 1;
    const first = await loadUptime(checks.slice(0, half), days, signal);
    return new Map([...first, ...(await loadUptime(checks.slice(half), days, signal))]);
  }

  const dayIndexes = new Map(days.map(({ endMs }, index) => [endMs / 1000, index]));
  for (const range of rangesOf(days)) {
    const { series } = await queryRange(uptimeQuery(`${selector}[${range.step}s]`), range, signal);
    for (const { labels, times, values } of series) {
      // The selector also matches other combinations of these names and checks.
      const ofCheck = uptimes.get(checkKey(labels));
      if (!ofCheck) continue;

      const field = labels["figure"] as keyof DayUptime;
      for (const [at, time] of times.entries()) ofCheck[dayIndexes.get(time)!]![field] = values[at]!;
    }
  }
  return uptimes;
}

/** Returns the share of all samples that were successes, or null without samples. */
export function totalShare(days: DayUptime[]): number | null {
  const samples = days.reduce((sum, day) => sum + day.samples, 0);
  const failures = days.reduce((sum, day) => sum + day.samples * (1 - day.share), 0);
  return samples > 0 ? 1 - failures / samples : null;
}

/** Rounds down, so that only a check without any failure has 100 %. */
export function uptimeText(share: number | null): string {
  if (share === null) return "no data";

  // The small term keeps 0.29 * 10000 = 2899.9999999999995 from losing a digit.
  const hundredths = Math.floor(share * 10_000 + 1e-6);
  return hundredths >= 10_000 ? "100 %" : `${(hundredths / 100).toFixed(2)} %`;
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

/** With a sum in place of the mean, a sample that is stored between the 2 reads would look like a failure. */
function uptimeQuery(window: string): string {
  const share = `label_replace(avg_over_time(${window}), "figure", "share", "", "")`;
  const samples = `label_replace(count_over_time(${window}), "figure", "samples", "", "")`;
  return `${share} or ${samples}`;
}

function selectorOf(checks: CheckLabels[]): string {
  const anyOf = (label: keyof CheckLabels) => {
    const literals = checks.map((check) => check[label].replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
    return `${label}=~${JSON.stringify([...new Set(literals)].sort().join("|"))}`;
  };
  return `strobe_check_up{job="strobe-check",${anyOf("instance")},${anyOf("check")}}`;
}
