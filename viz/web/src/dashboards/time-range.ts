// Grafana's notation for times ("now-6h/d") and durations ("5m"), and its choice of round intervals.

import { fromWallClock, parseZoned, wallClock } from "../app/time-zone";

const SECOND_MS = 1000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const UNIT_MS: Record<string, number> = {
  ms: 1,
  s: SECOND_MS,
  m: MINUTE_MS,
  h: HOUR_MS,
  d: DAY_MS,
  w: 7 * DAY_MS,
  M: 30 * DAY_MS,
  y: 365 * DAY_MS,
};
const UNIT_MONTHS: Record<string, number> = { M: 1, Q: 3, y: 12 };
const ROUND_INTERVALS_MS = "1s 2s 5s 10s 15s 20s 30s 1m 2m 5m 10m 15m 20m 30m 1h 2h 3h 6h 12h 1d 1w 30d 1y"
  .split(" ")
  .map((text) => parseDuration(text)!);

/**
 * Parses `now-6h/d`, Unix milliseconds or a date. Rounding is in the page's time zone, and goes to the last
 * millisecond of the unit if `isEnd`, as does a date without a time. Returns null for anything else.
 */
export function parseTime(text: string, nowMs: number, isEnd = false): number | null {
  const trimmed = String(text).trim();
  if (trimmed.startsWith("now")) return applyDateMath(nowMs, trimmed.slice(3).replaceAll(" ", ""), isEnd);

  const iso = trimmed.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)$/, "$1-$2-$3T$4:$5:$6Z").replace(" ", "T");
  if (/^\d{1,15}$/.test(iso)) return Number(iso);

  const isDay = iso.length === 10;
  const ms = /^\d{4}-\d\d-\d\d/.test(iso) ? parseZoned(isDay ? `${iso}T00:00` : iso) : Number.NaN;
  if (Number.isNaN(ms)) return null;
  return isDay && isEnd ? applyDateMath(ms, "/d", true) : ms;
}

/** Parses `90s`, `1h30m` or a number of seconds into milliseconds. Old dashboards write a minimum as `>10s`. */
export function parseDuration(text: string): number | null {
  const trimmed = text.trim().replace(/^[<>]/, "");
  if (/^\d{1,12}(\.\d+)?$/.test(trimmed)) return Number(trimmed) * SECOND_MS;
  if (!/^(\d{1,12}(\.\d+)?(ms|[smhdwMy]))+$/.test(trimmed)) return null;
  const parts = [...trimmed.matchAll(/([\d.]+)(ms|\w)/g)];
  return parts.reduce((sum, [, count, unit]) => sum + Number(count) * UNIT_MS[unit!]!, 0);
}

/** Uses the largest unit that loses nothing. */
export function formatDuration(ms: number): string {
  const unit = ["d", "h", "m", "s"].find((name) => ms % UNIT_MS[name]! === 0) ?? "ms";
  return `${Math.round(ms / UNIT_MS[unit]!)}${unit}`;
}

/** Returns the nearest round interval, at least 1 s. */
export function roundInterval(ms: number): number {
  return (
    ROUND_INTERVALS_MS.find((round, index) => ms < (round + (ROUND_INTERVALS_MS[index + 1] ?? Infinity)) / 2) ?? ms
  );
}

/** Applies steps such as `-1d/d` to a time. */
export function applyDateMath(startMs: number, steps: string, isEnd: boolean): number | null {
  if (!/^([+-]\d{0,9}[smhdwMQy]|\/f?[smhdwMQy])*$/.test(steps)) return null;

  let ms = startMs;
  for (const [, operator, count, unit = ""] of steps.matchAll(/([+\-/])(\d*)f?(\w)/g)) {
    if (operator !== "/") ms = add(ms, Number(`${operator}${count || 1}`), unit);
    else ms = isEnd ? roundDown(add(ms, 1, unit), unit) - 1 : roundDown(ms, unit);
  }
  return Number.isNaN(new Date(ms).getTime()) ? null : ms;
}

/** Days and longer units follow the calendar. */
function add(ms: number, count: number, unit: string): number {
  if ("smh".includes(unit)) return ms + count * UNIT_MS[unit]!;

  const date = wallClock(ms);
  const months = UNIT_MONTHS[unit];
  if (months) {
    // A month before 31 March is the end of February.
    const day = date.getUTCDate();
    date.setUTCMonth(date.getUTCMonth() + count * months + 1, 0);
    date.setUTCDate(Math.min(day, date.getUTCDate()));
  } else date.setUTCDate(date.getUTCDate() + count * (unit === "w" ? 7 : 1));
  return fromWallClock(date);
}

/** Weeks start on Monday. */
function roundDown(ms: number, unit: string): number {
  const date = wallClock(ms);
  if ("smh".includes(unit)) return ms - (date.getTime() % UNIT_MS[unit]!);

  date.setUTCHours(0, 0, 0, 0);
  const months = UNIT_MONTHS[unit];
  if (months) date.setUTCMonth(date.getUTCMonth() - (date.getUTCMonth() % months), 1);
  if (unit === "w") date.setUTCDate(date.getUTCDate() - ((date.getUTCDay() + 6) % 7));
  return fromWallClock(date);
}
