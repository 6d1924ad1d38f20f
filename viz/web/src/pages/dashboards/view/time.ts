// The time range and the refresh interval of a dashboard, from the URL or else from the dashboard.

import { type ReadonlySignal, type Signal, useSignal } from "@preact/signals";
import { useLayoutEffect, useMemo } from "preact/hooks";
import { now } from "../../../api/clock";
import { setQuery } from "../../../app/router";
import { resolveTexts, type TimeTexts } from "../../../app/time-selection";
import { rangeMs, windowOf } from "../../../app/time-window";
import { dashboardZone, timeZone, validZone } from "../../../app/time-zone";
import type { TimeRange } from "../../../dashboards/frame";
import type { Dashboard } from "../../../dashboards/model";
import { parseDuration } from "../../../dashboards/time-range";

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

export function useDashboardTime(dashboard: Dashboard, query: URLSearchParams): DashboardTime {
  useDashboardZone(query.get("timezone") ?? dashboard.timezone);
  const saved = dashboard.time && resolveRange(dashboard.time) ? dashboard.time : DEFAULT_TIME;
  const last = rangeMs(query.get("range") ?? "") === null ? saved : { from: `now-${query.get("range")}`, to: "now" };
  const wanted = { from: query.get("from") ?? last.from, to: query.get("to") ?? last.to };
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
  }, [from, to, everyMs, timeZone.value]);

  return { from, to, refresh: everyMs === null ? "off" : refresh, range, reloadCount, reload };
}

function useDashboardZone(name: unknown): void {
  useLayoutEffect(() => {
    dashboardZone.value = validZone(name);
    return () => {
      dashboardZone.value = "";
    };
  }, [name]);
}

function resolveRange(texts: TimeTexts): TimeRange | null {
  const window = resolveTexts(texts);
  return window && { fromMs: window.from, toMs: window.to, refreshedAtMs: now() };
}

export function showRange({ fromMs, toMs }: TimeRange): void {
  const { from, to } = windowOf(fromMs, toMs);
  setQuery({ from, to }, "push");
}

function refreshMs(text: string): number | null {
  if (text === "auto") return 5000;
  const ms = parseDuration(text) ?? 0;
  return ms > 0 ? Math.min(REFRESH_MS_MAX, Math.max(REFRESH_MS_MIN, ms)) : null;
}
