// Loads the uptime of the checks that are shown. Today is polled. The days before it are loaded once for each check,
// since that reads 89 times as many samples.

import { useMemo } from "preact/hooks";
import { now } from "../../api/clock";
import type { ListedCheck } from "../../api/generated";
import { useQuery } from "../../api/query";
import { timeZone } from "../../app/time-zone";
import { moment } from "../../ui/format";
import { checkKey } from "./listing";
import { type Day, type DayUptime, loadUptime, recentDays } from "./uptime";

export interface ShownUptime {
  days: Day[];
  /** By `checkKey`, with an entry for each day. A check is missing until it is loaded. */
  byCheck: Map<string, DayUptime[]>;
  error: string | null;
}

const TODAY_REFRESH_MS = 15_000;
const RETRY_MS = 10_000;

export function useUptime(shown: ListedCheck[]): ShownUptime {
  const days = useMemo(() => recentDays(now()), [moment(now()).slice(0, 10), timeZone.value]);
  const past = useMemo(() => new Map<string, DayUptime[]>(), [days]);

  const loadPast = async (signal: AbortSignal) => {
    const missing = shown.filter((check) => !past.has(checkKey(check)));
    for (const [key, uptime] of await loadUptime(missing, days.slice(0, -1), signal)) past.set(key, uptime);
  };
  const pastQuery = useQuery(loadPast, [days, shown.map(checkKey).sort().join()], { retryMs: RETRY_MS });

  // A change of state loads today again at once, so that a new check has an uptime as soon as it has a result.
  const states = shown.map((check) => checkKey(check) + check.state).join();
  const today = useQuery((signal) => loadUptime(shown, days.slice(-1), signal), [days, states], {
    everyMs: TODAY_REFRESH_MS,
    keepsData: true,
  });

  const byCheck = useMemo(() => {
    const complete = [...(today.data ?? [])].filter(([key]) => past.has(key));
    return new Map(complete.map(([key, uptime]) => [key, [...past.get(key)!, ...uptime]]));
  }, [past, past.size, today.data]);
  return { days, byCheck, error: pastQuery.error ?? today.error };
}
