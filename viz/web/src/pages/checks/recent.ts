// The recent results of the checks in the list. A cell spans about one interval of its check.

import { now } from "../../api/clock";
import type { ListedCheck } from "../../api/generated";
import type { Series } from "../../api/promql";
import { parseDuration } from "../../dashboards/time-range";
import { checkKey, DAY_MS } from "./listing";
import { loadSeries, stepsOver, UP } from "./series";

export interface RecentResults {
  /** Oldest first. Periods without a result are left out. */
  cells: { startMs: number; share: number }[];
  stepMs: number;
  /** The uptime of the last 24 hours, or null without samples. */
  dayShare: number | null;
  /** The state of the check when this was loaded. */
  state: ListedCheck["state"];
  loadedAtMs: number;
}

const CELL_COUNT = 30;
/** The page does not know `broker.check_interval`. This fills the bar if that is up to 2 minutes. */
const LOOKBACK_MS_MIN = 3_600_000;
const DAY_S = DAY_MS / 1000;
/** Checks with the same step share a request, so there are few steps. The first is the default interval. */
const STEPS_S = [30, 60, 300, 900, 3600, 6 * 3600, DAY_S];
/** Longer cells read more samples and change less often: those of a day are reloaded every 5 minutes. */
const RELOADS_PER_STEP_MAX = 288;

/** Returns the results by `checkKey`. Those of `previous` are reused while they are current. */
export async function loadRecent(
  checks: ListedCheck[],
  previous: Map<string, RecentResults> | undefined,
  signal: AbortSignal,
): Promise<Map<string, RecentResults>> {
  const nowMs = now();
  const results = new Map<string, RecentResults>();
  for (const check of checks) {
    const known = previous?.get(checkKey(check));
    if (known && isCurrent(known, check, nowMs)) results.set(checkKey(check), known);
  }

  const due = checks.filter((check) => !results.has(checkKey(check)));
  const uptime = { metric: UP, function: "avg" } as const;
  const end = Math.ceil(nowMs / 1000);
  const days = byCheck(await loadSeries(due, { ...uptime, start: end, end, step: DAY_S }, signal));

  for (const step of new Set(due.map(cellSeconds))) {
    const stepMs = step * 1000;
    const group = due.filter((check) => cellSeconds(check) === step);
    const range = stepsOver({ from: nowMs - Math.max(CELL_COUNT * stepMs, LOOKBACK_MS_MIN), to: nowMs }, step);
    const series = byCheck(await loadSeries(group, { ...uptime, ...range }, signal));
    for (const check of group) {
      const key = checkKey(check);
      const { times = [], values = [] } = series.get(key) ?? {};
      const cells = times.map((time, at) => ({ startMs: time * 1000 - stepMs, share: values[at]! })).slice(-CELL_COUNT);
      const dayShare = days.get(key)?.values[0] ?? null;
      results.set(key, { cells, stepMs, dayShare, state: check.state, loadedAtMs: nowMs });
    }
  }
  return results;
}

export function cellSeconds({ options: { interval, every, cron } }: ListedCheck): number {
  const period = cron ? cronSeconds(cron) : (parseDuration(every ?? interval ?? "") ?? 0) / 1000;
  return STEPS_S.find((step) => step >= period) ?? DAY_S;
}

function isCurrent(known: RecentResults, check: ListedCheck, nowMs: number): boolean {
  const isUnchanged = known.state === check.state && known.stepMs === cellSeconds(check) * 1000;
  return isUnchanged && known.cells.length > 0 && nowMs - known.loadedAtMs < known.stepMs / RELOADS_PER_STEP_MAX;
}

/** Estimates the time between runs from the minute and hour fields. */
function cronSeconds(cron: string): number {
  // An event of systemd has a time such as `*:0/5`, or is a word such as `hourly`.
  const [, eventHour, eventMinute] =
    /([^\s:=]+):([^\s:]+)/.exec(cron.replace("minutely", "*:*").replace("hourly", "*:0")) ?? [];
  const [minute = "", hour = ""] = eventHour ? [eventMinute, eventHour] : cron.split(/\s+/);
  const stride = (field: string) => Number(field.split("/")[1] ?? 1);
  const repeats = (field: string) => field.startsWith("*") || field.includes("/");
  if (!repeats(hour)) return DAY_S;
  return repeats(minute) ? stride(minute) * 60 : stride(hour) * 3600;
}

function byCheck(series: Series[]): Map<string, Series> {
  return new Map(series.map((one) => [checkKey(one.labels), one]));
}
