// Time windows, and ranges such as `15m` that end now.

import { parseDuration } from "../dashboards/time-range";

/** Milliseconds since 1970. */
export interface TimeWindow {
  from: number;
  to: number;
}

const WINDOW_MS_MIN = 5_000;
const WINDOW_MS_MAX = 400 * 86_400_000;

/** The length of a range such as `15m`, or null if it is malformed or out of bounds. */
export function rangeMs(range: string): number | null {
  // A range is also written as `now-15m`, which takes one unit, and in which months and years vary in length.
  if (!/^\d{1,5}[smhd]$/.test(range)) return null;
  const ms = parseDuration(range)!;
  return ms >= WINDOW_MS_MIN && ms <= WINDOW_MS_MAX ? ms : null;
}

/** The window between 2 times in either order, widened or cut to fit the bounds. */
export function windowOf(a: number, b: number): TimeWindow {
  const from = Math.round(Math.min(a, b));
  const to = Math.round(Math.max(a, b));
  const missingMs = Math.max(0, WINDOW_MS_MIN - (to - from));
  const start = Math.max(from - Math.ceil(missingMs / 2), to - WINDOW_MS_MAX);
  return { from: start, to: Math.max(to, start + WINDOW_MS_MIN) };
}
