// Reads the numbers and labels that are typed into forms. Durations go to the broker as they are typed.

import type { Labels } from "../../../api/types/prometheus";
import { quote, splitTerms, unquote } from "../matchers";

/** A rule or a condition with the keys of a rule file. */
export type WrittenRule = Record<string, unknown>;

/** Says what is still to be filled in. That is no fault while somebody types. */
export class IncompleteError extends Error {}

const PERCENT_SIGN = /\s*%$/;
/** Other operators are refused, since `a=~b` would silently mean the value `~b`. */
const LABEL_PAIR = /^(\w+)\s*=(?![~=])\s*("(?:\\.|[^"\\])*"|[^"=]*)$/;

export function needed(typed: string, what: string): string {
  if (!typed.trim()) throw new IncompleteError(`Enter ${what}.`);
  return typed;
}

/** A percent sign is only a unit: `80%` is 80. */
export function number(typed: string): number | "" {
  if (!typed.trim()) return "";

  const digits = typed.trim().replace(PERCENT_SIGN, "");
  if (!digits || !Number.isFinite(Number(digits)))
    throw new Error(`“${typed}” is not a number. Use a format such as 90, 80%, 0.5 or 2e9.`);
  return Number(digits);
}

/** A share of 1: `50%` is 0.5. */
export function fraction(typed: string): number | "" {
  const value = number(typed);
  return value !== "" && PERCENT_SIGN.test(typed.trim()) ? value / 100 : value;
}

export function parseLabels(typed: string): Labels {
  const pairs = splitTerms(typed).map((pair) => {
    const [, name, value = ""] = LABEL_PAIR.exec(pair) ?? [];
    if (!name) throw new Error(`“${pair}” is not a label=value pair. Use a format such as site=east, rack=r4.`);
    return [name, unquote(value)];
  });
  return Object.fromEntries(pairs);
}

export function printLabels(labels: Labels): string {
  return Object.entries(labels)
    .map(([name, value]) => `${name}=${/^~|[,"=]/.test(value) ? quote(value) : value}`)
    .join(", ");
}

/** Leaves out empty texts, lists and maps. */
export function filled(keys: WrittenRule): WrittenRule {
  const isEmpty = (value: unknown) =>
    value === "" || (typeof value === "object" && Object.keys(value ?? {}).length === 0);
  return Object.fromEntries(Object.entries(keys).filter(([, value]) => !isEmpty(value)));
}
