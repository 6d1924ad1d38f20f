// The time ranges of an alert: that of its chart, and that in which to look for its cause.

import type { TimeWindow } from "../../app/time-window";

const LEAD_MS_MIN = 4 * 60_000;
/** The broker evaluates the expression for the whole fleet, however few lines are drawn. */
const SPAN_MS_MAX = 6 * 3_600_000;
const HOUR_MS = 3_600_000;
/** The link in a notification has the same range. */
const BEFORE_ONSET_MS = 90_000;
const AFTER_ONSET_MS = 5 * 60_000;

/** Where the chart of an alert starts: early enough to show what was normal. It rarely moves as time passes. */
export function chartStart(startsMs: number, endMs: number): number {
  const leadMs = LEAD_MS_MIN * 2 ** Math.ceil(Math.log2(Math.max(1, (endMs - startsMs) / LEAD_MS_MIN)));
  return Math.max(startsMs - leadMs, endMs - (endMs % HOUR_MS) - SPAN_MS_MAX);
}

/** The range for "What changed?". An alert starts when it fires, which is `pendingMs` after its condition began. */
export function onsetWindow(startsMs: number, pendingMs: number, nowMs: number): TimeWindow {
  const onsetMs = startsMs - pendingMs;
  return { from: onsetMs - BEFORE_ONSET_MS, to: Math.min(onsetMs + AFTER_ONSET_MS, Math.round(nowMs)) };
}
