// The values of variables at one moment, as interpolation and queries see them.

import type { TimeRange } from "../frame";
import type { Dashboard } from "../model";
import { formatDuration } from "../time-range";

export interface VariableScope {
  values: ReadonlyMap<string, VariableValue>;
  filters: readonly ScopedFilter[];
  /** Where queries find the panels whose results they reuse. */
  dashboard?: Dashboard;
}

export interface VariableValue {
  values: readonly string[];
  texts: readonly string[];
  /** The variable allows several values or All, so queries use it in regular expressions. */
  isMulti?: boolean;
  isAll?: boolean;
  /** A custom All value, which is never escaped. */
  isVerbatim?: boolean;
  /** The plugin that a data source variable selects. */
  sourceType?: string;
}

export interface VariableOption {
  text: string;
  value: string;
}

export interface AdHocFilter {
  key: string;
  /** `=`, `!=`, `=~` or `!~`. */
  operator: string;
  value: string;
}

export interface ScopedFilter extends AdHocFilter {
  language: "promql" | "logql";
}

/** The value that stands for All in selections and URLs. */
export const ALL_VALUE = "$__all";

export const EMPTY_SCOPE: VariableScope = { values: new Map(), filters: [] };

/** Adds variables, or sets them to one value each, as a repeat does. */
export function extendScope(scope: VariableScope, extra: Record<string, string | VariableOption> = {}): VariableScope {
  const values = new Map(scope.values);
  for (const [name, option] of Object.entries(extra)) {
    const { text, value } = typeof option === "string" ? { text: option, value: option } : option;
    values.set(name, { ...values.get(name), values: [value], texts: [text], isAll: false, isVerbatim: false });
  }
  return { ...scope, values };
}

export function rangeVariables({ fromMs, toMs }: TimeRange): Record<string, string> {
  const seconds = Math.max(1, Math.round((toMs - fromMs) / 1000));
  return {
    __from: String(Math.round(fromMs)),
    __to: String(Math.round(toMs)),
    __range: `${seconds}s`,
    __range_s: String(seconds),
    __range_ms: String(Math.round(toMs - fromMs)),
    __url_time_range: `from=${Math.round(fromMs)}&to=${Math.round(toMs)}`,
  };
}

/** A rate needs 4 scrapes to survive the loss of one, and must cover the whole step and the scrape before it. */
export function intervalVariables(intervalMs: number, scrapeMs: number): Record<string, string> {
  const rateMs = Math.max(intervalMs + scrapeMs, 4 * scrapeMs);
  return {
    __interval: formatDuration(intervalMs),
    __interval_ms: String(intervalMs),
    __rate_interval: formatDuration(rateMs),
    __rate_interval_ms: String(rateMs),
    __auto: formatDuration(intervalMs),
  };
}

/** The scrape interval that Grafana assumes. It applies until the real one has been measured. */
export const SCRAPE_INTERVAL_MS = 15_000;
