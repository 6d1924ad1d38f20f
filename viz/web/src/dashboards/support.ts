// Names the options of a panel that Strobe does not implement.
//
// The rules are the JSON files in support/. `strobe dashboards check` reads the same files, and
// test/support-cases.json holds both readers to the same results. docs/reference/grafana.md describes the format.

import type { Panel } from "./model";
import charts from "./support/charts.json";
import data from "./support/data.json";
import fields from "./support/fields.json";
import layout from "./support/layout.json";
import logs from "./support/logs.json";

type Scalar = string | number | boolean;

export interface SupportRule {
  /** The option's name in a message. */
  what: string;
  /** The panel types that the rule applies to. Default: all. */
  panels?: string[];
  path: string;
  /** The supported values. A final `*` matches any text. */
  values: Scalar[];
}

/** A dot, unless it is within a filter such as `*[id=custom.drawStyle]`. */
const PATH_SEPARATOR = /\.(?![^[]*\])/;
const RULES: SupportRule[] = mergeRules([data, fields, charts, layout, logs].flat() as SupportRule[]);

/** Returns messages such as `draw style "x"`. The panel must be as stored, before any upgrade. */
export function unsupportedFeatures(storedPanel: Panel): string[] {
  return applyRules(RULES, storedPanel);
}

/** Adds up the values of rules that differ in nothing else. */
export function mergeRules(rules: SupportRule[]): SupportRule[] {
  const merged = new Map<string, SupportRule>();
  for (const rule of rules) {
    const key = JSON.stringify([rule.what, rule.panels, rule.path]);
    merged.set(key, { ...rule, values: [...(merged.get(key)?.values ?? []), ...rule.values] });
  }
  return [...merged.values()];
}

export function applyRules(rules: SupportRule[], panel: Panel): string[] {
  const messages = new Set<string>();
  for (const rule of rules) {
    if (rule.panels && !rule.panels.includes(panel.type)) continue;

    const found = rule.path
      .split(PATH_SEPARATOR)
      .reduce<unknown[]>((nodes, segment) => descend(nodes, segment), [panel]);
    for (const value of found) {
      if (isScalar(value) && !isSupported(rule, value)) messages.add(`${rule.what} "${value}"`);
    }
  }
  return [...messages];
}

function descend(nodes: unknown[], segment: string): unknown[] {
  const filter = /^\*\[([^=]*)=(.*)\]$/.exec(segment);
  return nodes.flatMap((node): unknown[] => {
    if (typeof node !== "object" || node === null) return [];
    if (segment === "@keys") return Array.isArray(node) ? [] : Object.keys(node);
    if (segment === "*") return Object.values(node);
    if (!filter) return [member(node, segment)];

    return Object.values(node).filter((element) => {
      const value = member(element, filter[1] ?? "");
      return isScalar(value) && String(value) === filter[2];
    });
  });
}

function member(node: unknown, name: string): unknown {
  const isListed = typeof node === "object" && node !== null && Object.prototype.propertyIsEnumerable.call(node, name);
  return isListed ? (node as Record<string, unknown>)[name] : undefined;
}

function isScalar(value: unknown): value is Scalar {
  return ["string", "number", "boolean"].includes(typeof value);
}

function isSupported(rule: SupportRule, value: Scalar): boolean {
  if (value === "" || (value === false && rule.values.length === 0)) return true;

  // Dashboards write the same option as 1 or as "1".
  const text = String(value);
  return rule.values.map(String).some((known) => known === text || matchesPrefix(known, text));
}

function matchesPrefix(pattern: string, text: string): boolean {
  return pattern.endsWith("*") && text.startsWith(pattern.slice(0, -1));
}
