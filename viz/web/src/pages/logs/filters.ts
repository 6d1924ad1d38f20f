// The filters that clicks add to a search: their form in the URL, and how a new one combines with the others.
//
// A filter says all that is needed to apply it, so it means the same whichever other filters come or go. Values that
// are chosen for one name are alternatives. All other filters must hold together.

import type { LogPattern } from "../../api/generated";
import { FORMAT_NAMES, type FormatName } from "./formats";

/**
 * Where a name is found:
 *
 *   label          among the stream's labels
 *   field          among the line's metadata
 *   parsed         in its text, as JSON or as logfmt
 *   json, logfmt   in its text, by only this parser. Links may use these
 *   a format       in its text, by that format's expression
 *   pattern        nowhere; the filter tests the whole line
 */
export type FieldSource = (typeof SOURCES)[number] | FormatName;

export interface FieldName {
  source: FieldSource;
  name: string;
}

export interface LogFilter extends FieldName {
  value: string;
  isNegated: boolean;
  /** Of a pattern. Without it, the pattern stands for every line that it matches. */
  scope?: PatternScope;
}

export interface PatternScope {
  service: string;
  /** The narrower patterns, whose lines this one matches but does not stand for. */
  except: string[];
}

export const WILDCARD = "<_>";

const SOURCES = ["label", "field", "parsed", "json", "logfmt", "pattern"] as const;

/** Such as `parsed:status!=200`. A pattern with a scope is `pattern:scoped=["SERVICE","PATTERN","EXCEPTION",…]`. */
export function formatFilter({ source, name, value, isNegated, scope }: LogFilter): string {
  const operator = isNegated ? "!=" : "=";
  if (scope) return `pattern:scoped${operator}${JSON.stringify([scope.service, value, ...scope.except])}`;
  return `${source}:${name}${operator}${value}`;
}

export function parseFilter(text: string): LogFilter | null {
  const [, prefix, name = "", negation, value = ""] = /^(\w+):([A-Za-z_]\w*)(!?)=(.*)$/s.exec(text) ?? [];
  const source = [...SOURCES, ...FORMAT_NAMES].find((known) => known === prefix);
  const isNegated = negation === "!";
  if (source !== "pattern" || name !== "scoped") return source ? { source, name, isNegated, value } : null;

  const [service, pattern, ...except] = parseTexts(value);
  if (service === undefined || pattern === undefined) return null;
  return { source, name: "pattern", isNegated, value: pattern, scope: { service, except } };
}

/** Whether the filter chooses a value of this label or field. */
export function choosesValueOf(filter: LogFilter, field: FieldName): boolean {
  return !filter.isNegated && filter.source !== "pattern" && isSameField(filter, field);
}

/** Groups the filters that are alternatives. A line must pass one filter of each group. */
export function alternativesOf(filters: readonly LogFilter[]): LogFilter[][] {
  const groups: LogFilter[][] = [];
  for (const filter of filters) {
    const group = groups.find(([first]) => choosesValueOf(first!, filter) && !filter.isNegated);
    if (group) group.push(filter);
    else groups.push([filter]);
  }
  return groups;
}

/** Adds a filter that narrows the search: "Show only" also ends the choice of other values. */
export function withFilter(filters: readonly LogFilter[], added: LogFilter): LogFilter[] {
  const isReplaced = (other: LogFilter) =>
    hasSameValue(other, added) || (!added.isNegated && choosesValueOf(other, added));
  return [...filters.filter((other) => !isReplaced(other)), added];
}

/** Chooses a value beside those that are chosen, or ends its choice. */
export function withToggledValue(filters: readonly LogFilter[], toggled: LogFilter): LogFilter[] {
  const others = filters.filter((other) => !hasSameValue(other, toggled));
  return isChosen(filters, toggled) ? others : [...others, toggled];
}

export function isChosen(filters: readonly LogFilter[], wanted: LogFilter): boolean {
  return filters.some((other) => !other.isNegated && hasSameValue(other, wanted));
}

/** The filter for the lines of one row of the patterns, or for all others. `filters` are those that gave the row. */
export function patternFilter(row: LogPattern, isNegated: boolean, filters: readonly LogFilter[]): LogFilter {
  // The broker has not seen the patterns that are hidden, and their lines must be able to return.
  const hidden = filters.filter(
    (other) => other.source === "pattern" && other.isNegated && fits(row.pattern, other.value),
  );
  const narrower = hidden.map(({ value }) => value).filter((value) => !fits(value, row.pattern));
  const except = [...new Set([...row.narrower, ...narrower])];

  // Hiding within a scope is much slower than a line filter, so it is done only where it makes a difference.
  const filter: LogFilter = { source: "pattern", name: "pattern", value: row.pattern, isNegated };
  const needsScope = !isNegated || row.matches_other_services || except.length > 0 || hidden.length > 0;
  return needsScope ? { ...filter, scope: { service: row.service_name, except } } : filter;
}

/** A stream's label is matched in the selector, and so is not the field of the same name. */
function isSameField(a: FieldName, b: FieldName): boolean {
  const kindOf = ({ source }: FieldName) => (source === "label" || source === "pattern" ? source : "field");
  return a.name === b.name && kindOf(a) === kindOf(b);
}

/** Two such filters would repeat or contradict each other. */
function hasSameValue(a: LogFilter, b: LogFilter): boolean {
  return isSameField(a, b) && a.value === b.value && a.scope?.service === b.scope?.service;
}

/** Whether `pattern` matches every line that `other` does. */
function fits(pattern: string, other: string): boolean {
  const [first = "", ...literals] = pattern.split(WILDCARD);
  const last = literals.pop();
  const text = other.replaceAll(WILDCARD, "\0");
  if (last === undefined || !text.startsWith(first)) return text === pattern;

  let end = first.length;
  for (const literal of literals) {
    const start = text.indexOf(literal, end);
    if (start < 0) return false;
    end = start + literal.length;
  }
  return text.slice(end).endsWith(last);
}

/** Anything but a JSON array of strings counts as an empty one. */
function parseTexts(json: string): string[] {
  try {
    const value: unknown = JSON.parse(json);
    return Array.isArray(value) && value.every((item) => typeof item === "string") ? value : [];
  } catch {
    return [];
  }
}
