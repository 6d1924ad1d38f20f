// What a rule means, in a sentence, and the summary that a rule from the form gets by default.

import type { ListedRule } from "../../../api/generated";
import type { Labels } from "../../../api/types/prometheus";
import { isPreset, quantityOf } from "../editor/presets";
import type { WrittenRule } from "../editor/values";
import { splitWhere } from "../editor/where";
import { describeMatcher } from "../matchers";

/** The clause for each kind of condition, without its hosts and labels. */
const CLAUSES: Record<string, (keys: WrittenRule) => string> = {
  threshold: (keys) => `${nameOf(keys)} is ${sideOf(keys)} ${amount(keys, keys[sideOf(keys)])}`,
  trend: (keys) => {
    const verb = "falls_to" in keys ? "fall" : "rise";
    return `${nameOf(keys)} will ${verb} to ${amount(keys, keys[`${verb}s_to`])} within ${keys["within"]}`;
  },
  anomaly: ({ metric, by }) => `${metric ?? "A host"} behaves unusually${by ? ` across a ${by}` : ""}`,
  stopped: ({ container, service, process, port }) => {
    if (port) return `Port ${port} is not open`;
    if (process) return `Process ${process} is not running`;
    return `${container ? `Container ${container}` : `Service ${service}`} is not running`;
  },
  combination: ({ all, any, none }) => {
    const required = describeParts(all, " and ");
    const alternatives = describeParts(any, " or ");
    const excluded = describeParts(none, " or ");
    return [required, alternatives].filter(Boolean).join(", and ") + (excluded && `, unless ${excluded}`);
  },
  keyword: (keys) => `A ${logLines("line", keys)} has arrived`,
  rate: (keys) =>
    `${"below" in keys ? "Fewer" : "More"} than ${keys[sideOf(keys)]} ${logLines("lines", keys)} have arrived in ${keys["within"] ?? "5m"}`,
  absence: (keys) => `No ${logLines("line", keys)} has arrived for ${keys["within"]}`,
  new_pattern: () => "A service logs a new kind of line",
  pattern_anomaly: () => "A kind of log line is much more frequent than usual",
};

/** A rule that is only an expression is described by its annotations. Empty if it has none. */
export function meaningOf({ meaning, form, annotations }: ListedRule): string {
  return (
    meaning ?? (describeRule(form) || withoutTemplates(annotations["summary"] ?? annotations["description"] ?? ""))
  );
}

/** Empty for an expression, and for a filter that the form does not read. */
export function describeRule(rule: WrittenRule): string {
  try {
    const condition = describeCondition(rule);
    const excepted = listOf(rule["except_hosts"]).join(", ");
    return condition && `${condition}${excepted && `, except on ${excepted}`}.`;
  } catch {
    return "";
  }
}

/** It leaves out the host, which an alert's title has. Empty for an expression. */
export function defaultSummary(rule: WrittenRule): string {
  const kind = kindOf(rule);
  if (!kind) return "";

  const keys = (rule[kind] ?? {}) as WrittenRule;
  const { part } = quantityOf(String(keys["metric"]));
  const place = part ? ` on {{ $labels.${part} }}` : "";
  if (kind === "threshold") {
    const value = amount(keys, `{{ $value | ${isPreset(String(keys["metric"])) ? 'printf "%.1f"' : "humanize"} }}`);
    return `${nameOf(keys)} is ${value}${place} (threshold ${amount(keys, keys[sideOf(keys)])})`;
  }

  // What the user has typed must not open a template action.
  return CLAUSES[kind]!(keys).replace(/\{(?=\{)/g, "{ ") + place;
}

export function withDefaultSummary(rule: WrittenRule): WrittenRule {
  const summary = defaultSummary(rule);
  return summary ? { ...rule, annotations: { summary, ...(rule["annotations"] as Labels) } } : rule;
}

/** Shows a label's name where a template has its value, and leaves out the template's logic. */
export function withoutTemplates(template: string): string {
  return template
    .replace(/\{\{-?\s*(if|else|end|with|range)\b.*?\}\}/gs, " ")
    .replace(/\{\{.*?\}\}/gs, (action) => `‹${/labels\.(\w+)/i.exec(action)?.[1] ?? "value"}›`);
}

function describeCondition(condition: WrittenRule): string {
  const kind = kindOf(condition);
  if (!kind) return "firing" in condition ? `${condition["firing"]} is firing` : "";

  const keys = (condition[kind] ?? {}) as WrittenRule;
  const { hosts, others } = splitWhere(keys["where"]);
  const on = [...hosts, ...listOf(keys["hosts"])].join(" or ");
  const where = others.map(describeMatcher).join(" and ");
  return `${CLAUSES[kind]!(keys)}${on && ` on ${on}`}${where && ` where ${where}`}`;
}

function describeParts(parts: unknown, conjunction: string): string {
  const describe = (part: WrittenRule) => {
    const clause = describeCondition(part) || "an expression is true";
    return "combination" in part ? `(${clause})` : clause;
  };
  return (listOf(parts) as WrittenRule[]).map(describe).join(conjunction);
}

function logLines(noun: string, { contains, matches, levels, logs }: WrittenRule): string {
  const words = [
    `${logs ? "matching log" : "log"} ${noun}`,
    levels && `of level ${listOf(levels).join(" or ")}`,
    contains && `with “${listOf(contains).join("”, “")}”`,
    matches && `matching “${matches}”`,
  ];
  return words.filter(Boolean).join(" ");
}

function kindOf(condition: WrittenRule): string | undefined {
  return Object.keys(CLAUSES).find((kind) => kind in condition);
}

function nameOf({ metric }: WrittenRule): string {
  return quantityOf(String(metric)).name;
}

function amount({ metric }: WrittenRule, value: unknown): string {
  return `${value} ${quantityOf(String(metric)).unit}`.trim();
}

function sideOf(keys: WrittenRule): string {
  return "below" in keys ? "below" : "above";
}

function listOf(value: unknown): unknown[] {
  return [value ?? []].flat();
}
