// Formats times in the page's time zone, with the Moment.js patterns that `time:` units use.

import { now } from "../../api/clock";
import { wallClock, zoneOffsetText } from "../../app/time-zone";

export const ISO_PATTERN = "YYYY-MM-DD HH:mm:ss";

const LOCAL_PATTERNS: Record<string, string> = {
  LT: "h:mm A",
  LTS: "h:mm:ss A",
  L: "MM/DD/YYYY",
  LL: "MMMM D, YYYY",
  LLL: "MMMM D, YYYY h:mm A",
  LLLL: "dddd, MMMM D, YYYY h:mm A",
};
const TOKENS = /\[[^\]]*\]|YYYY|YY|M{1,4}|Do|DD?|d{3,4}|HH?|hh?|mm?|ss?|S{1,3}|LTS?|L{1,4}|ZZ?|[AaXx]/g;
const MONTHS = "January February March April May June July August September October November December".split(" ");
const WEEKDAYS = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday".split(" ");

export const TIME_SPANS: [name: string, ms: number][] = [
  ["year", 31_536_000_000],
  ["month", 2_592_000_000],
  ["week", 604_800_000],
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
  ["second", 1000],
  ["millisecond", 1],
];

export function formatDate(ms: number, pattern: string): string {
  if (Number.isNaN(wallClock(ms).getTime())) return "Invalid date";
  return pattern.replace(TOKENS, (token) => formatToken(ms, token));
}

export function isToday(ms: number): boolean {
  return formatDate(ms, "L") === formatDate(now(), "L");
}

/** `3 hours ago`, `in 2 days`. */
export function fromNow(ms: number): string {
  const distanceMs = Math.abs(ms - now());
  const [name, sizeMs] = TIME_SPANS.find(([name, sizeMs]) => name !== "week" && distanceMs >= sizeMs) ?? ["", 0];
  const count = Math.round(distanceMs / sizeMs);
  const span = sizeMs < 60_000 ? "a few seconds" : `${count} ${name}${count === 1 ? "" : "s"}`;
  return ms > now() ? `in ${span}` : `${span} ago`;
}

function formatToken(ms: number, token: string): string {
  const date = wallClock(ms);
  const padded = (value: number) => String(value).padStart(token.length, "0");
  const named = (name = "") => (token.length === 3 ? name.slice(0, 3) : name);
  switch (token[0]) {
    case "[":
      return token.slice(1, -1);
    case "L":
      return formatDate(ms, LOCAL_PATTERNS[token] ?? "");
    case "Y":
      return String(date.getUTCFullYear()).slice(-token.length);
    case "M":
      return token.length > 2 ? named(MONTHS[date.getUTCMonth()]) : padded(date.getUTCMonth() + 1);
    case "D":
      return token === "Do" ? ordinal(date.getUTCDate()) : padded(date.getUTCDate());
    case "d":
      return named(WEEKDAYS[date.getUTCDay()]);
    case "H":
      return padded(date.getUTCHours());
    case "h":
      return padded(date.getUTCHours() % 12 || 12);
    case "m":
      return padded(date.getUTCMinutes());
    case "s":
      return padded(date.getUTCSeconds());
    case "S":
      return String(date.getUTCMilliseconds()).padStart(3, "0").slice(0, token.length);
    case "A":
      return date.getUTCHours() < 12 ? "AM" : "PM";
    case "a":
      return date.getUTCHours() < 12 ? "am" : "pm";
    case "Z":
      return zoneOffsetText(ms).replace(":", token === "Z" ? ":" : "");
    default:
      return String(token === "x" ? ms : Math.floor(ms / 1000));
  }
}

function ordinal(day: number): string {
  return `${day}${(Math.floor(day / 10) !== 1 && ["th", "st", "nd", "rd"][day % 10]) || "th"}`;
}
