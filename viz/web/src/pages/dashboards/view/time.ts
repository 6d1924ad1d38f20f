// The time range and the refresh interval of a dashboard, from the URL or else from the dashboard.

import { type ReadonlySignal, type Signal, useSignal } from "@preact/signals";
import { useLayoutEffect, useMemo } from "preact/hooks";
import { now } from "../../../api/clock";
import { setQuery } from "../../../app/router";
import { windowOf } from "../../../app/time-window";
import type { TimeRange } from "../../../dashboards/frame";
import type { Dashboard } from "../../../dashboards/model";
import { parseTime } from "../../../dashboards/time-range";

/** Each is a time such as `now-6h`, a date, or Unix milliseconds. */
export interface TimeTexts {
  from: string;
  to: string;
}

export interface DashboardTime extends TimeTexts {
  /** An interval such as `5s`, or "off". */
  refresh: string;
  range: ReadonlySignal<TimeRange>;
  /** Counts the presses of Refresh, which load everything again. */
  reloadCount: Signal<number>;
  reload(): void;
}

export const DEFAULT_TIME: TimeTexts = { from: "now-6h", to: "now" };
export const REFRESH_CHOICES = ["off", "1s", "5s", "10s", "30s", "1m", "5m"];
const REFRESH_MS_MIN = 1000;
const REFRESH_MS_MAX = 86_400_000;
const UNIT_MS: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

export function useDashboardTime(dashboard: Dashboard, query: URLSearchParams): DashboardTime {
  const saved = dashboard.time && resolveRange(dashboard.time) ? dashboard.time : DEFAULT_TIME;
  const wanted = { from: query.get("from") ?? saved.from, to: query.get("to") ?? saved.to };
  const { from, to } = resolveRange(wanted) ? wanted : saved;
  const refresh = query.get("refresh") ?? String(dashboard.refresh);
  const everyMs = refreshMs(refresh);

  const range = useSignal(resolveRange({ from, to })!);
  const reloadCount = useSignal(0);
  const advance = () => {
    const next = resolveRange({ from, to });
    if (next) range.value = next;
  };
  const reload = () => {
    advance();
    reloadCount.value += 1;
  };

  // The first range is kept, or every panel would load twice.
  const mounted = useMemo(() => ({ isFirst: true }), []);
  useLayoutEffect(() => {
    if (!mounted.isFirst) advance();
    mounted.isFirst = false;
    if (everyMs === null) return undefined;

    const tick = () => document.hidden || advance();
    const timer = setInterval(tick, everyMs);
    document.addEventListener("visibilitychange", tick);
    return () => {
      clearInterval(timer);
      document.removeEventListener("visibilitychange", tick);
    };
  }, [from, to, everyMs]);

  return { from, to, refresh: everyMs === null ? "off" : refresh, range, reloadCount, reload };
}

/** Null if either end is malformed, or the range is empty. */
export function resolveRange({ from, to }: TimeTexts): TimeRange | null {
  const nowMs = now();
  const fromMs = parseTime(String(from), nowMs, false) ?? Number.NaN;
  const toMs = parseTime(String(to), nowMs, true) ?? Number.NaN;
  return fromMs < toMs ? { fromMs, toMs, refreshedAtMs: nowMs } : null;
}

export function showRange({ fromMs, toMs }: TimeRange): void {
  const { from, to } = windowOf(fromMs, toMs);
  setQuery({ from, to }, "push");
}

function refreshMs(text: string): number | null {
  if (text === "auto") return 5000;
  const match = /^(\d{1,6})(ms|[smhd])$/.exec(text);
  const ms = match ? Number(match[1]) * UNIT_MS[match[2]!]! : 0;
  return ms > 0 ? Math.min(REFRESH_MS_MAX, Math.max(REFRESH_MS_MIN, ms)) : null;
}
