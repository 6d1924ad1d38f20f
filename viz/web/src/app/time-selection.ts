// The time that a page shows, and its URL parameters.
//
//   range=5m                 the last 5 minutes, following the clock
//   from=…&to=…&range=5m     a fixed window in milliseconds; "Back to live" returns to `range`
//   from=now/d&to=now        Grafana's notation; it follows the clock unless it ends in the past

import { now } from "../api/clock";
import { parseTime } from "../dashboards/time-range";
import { rangeMs, type TimeWindow, windowOf } from "./time-window";
import { timeZone } from "./time-zone";

export interface TimeSelection {
  /** Always one that `rangeMs` accepts. */
  range: string;
  /** Null follows the clock. */
  fixed: TimeWindow | null;
  /** Set for ends that neither of the above can express, such as today's. */
  texts?: TimeTexts;
}

/** Each is a time such as `now-6h`, a date, or Unix milliseconds. */
export interface TimeTexts {
  from: string;
  to: string;
}

const DEFAULT_RANGE = "5m";

/** Malformed parameters fall back to the defaults. */
export function parseTimeSelection(query: URLSearchParams, defaultRange = DEFAULT_RANGE): TimeSelection {
  const wanted = query.get("range") ?? "";
  const range = rangeMs(wanted) === null ? defaultRange : wanted;

  // A chart's selection may have fractions.
  const read = (name: string) => query.get(name)?.replace(/^(\d+)\.\d+$/, "$1");
  const to = read("to") ?? "now";
  const endMs = parseTimestamp(to);
  const from = read("from") ?? (endMs === null ? "" : String(endMs - rangeMs(range)!));
  return selectionOf({ from, to }, range);
}

/** `range` applies if the texts are malformed, and is what "Back to live" returns to. */
export function selectionOf(texts: TimeTexts, range: string): TimeSelection {
  const last = texts.to === "now" && texts.from.startsWith("now-") ? texts.from.slice(4) : "";
  if (rangeMs(last) !== null) return { range: last, fixed: null };

  const nowMs = now();
  const window = resolveTexts(texts, nowMs);
  if (!window) return { range, fixed: null };
  const fixed = windowOf(window.from, window.to);
  if (!isRelative(texts)) return { range, fixed };
  return { range, fixed: window.from <= nowMs && nowMs <= window.to ? null : fixed, texts };
}

export function textsOf({ range, fixed, texts }: TimeSelection): TimeTexts {
  return texts ?? (fixed ? windowTexts(fixed) : { from: `now-${range}`, to: "now" });
}

export function windowTexts(window: TimeWindow): TimeTexts {
  const { from, to } = windowOf(window.from, window.to);
  return { from: String(from), to: String(to) };
}

export function isRelative({ from, to }: TimeTexts): boolean {
  return `${from} ${to}`.includes("now");
}

/** Null if either end is malformed, or the range is empty. */
export function resolveTexts(texts: TimeTexts, nowMs = now()): TimeWindow | null {
  const from = parseTime(texts.from, nowMs, false) ?? Number.NaN;
  const to = parseTime(texts.to, nowMs, true) ?? Number.NaN;
  return from < to ? { from, to } : null;
}

export function parseTimestamp(text: string | null): number | null {
  return /^\d{1,15}$/.test(text ?? "") ? Number(text) : null;
}

export function timeFields({ range, fixed, texts }: TimeSelection): Record<string, string | number | null> {
  return { from: fixed?.from ?? null, to: fixed?.to ?? null, ...texts, range };
}

/** A text that changes when the selection does, for the dependencies of hooks. */
export function selectionKey(selection: TimeSelection): string {
  return JSON.stringify([timeFields(selection), selection.texts && timeZone.value]);
}

/** The selected window at this moment. */
export function currentWindow({ range, fixed, texts }: TimeSelection): TimeWindow {
  const to = now();
  if (texts && !fixed) return windowOf(resolveTexts(texts, to)?.from ?? to, to);
  return fixed ?? { from: to - rangeMs(range)!, to };
}

export function fixedAt({ range }: TimeSelection, { from, to }: TimeWindow): TimeSelection {
  return { range, fixed: windowOf(from, to) };
}
