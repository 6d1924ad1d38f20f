// Reads the numbers and labels that are typed into forms. Durations go to the broker as they are typed.
// tests/fixtures/typed-values.json has the cases that commands share.

import type { Labels } from "../../../api/types/prometheus";
import { parseMatcher, quote, splitTerms } from "../matchers";

/** A rule or a condition with the keys of a rule file. */
export type WrittenRule = Record<string, unknown>;

/** Says what is still to be filled in. That is no fault while somebody types. */
export class IncompleteError extends Error {}

const PERCENT_SIGN = /\s*%$/;
/** `Number` alone would also read `0x50`. */
const DECIMAL = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;

export function needed(typed: string, what: string): string {
  if (!typed.trim()) throw new IncompleteError(`Enter ${what}.`);
  return typed;
}

/** A percent sign is only a unit: `80%` is 80. */
export function number(typed: string): number | "" {
  if (!typed.trim()) return "";

  const digits = typed.trim().replace(PERCENT_SIGN, "");
  if (!DECIMAL.test(digits) || !Number.isFinite(Number(digits)))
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
    // An empty value needs quotes, since `team=` is more likely unfinished.
    const matcher = /^[^=]*=$/.test(pair) ? null : parseMatcher(pair);
    if (matcher?.operator !== "=" || matcher.name.includes("."))
      throw new Error(`“${pair}” is not a label=value pair. Use a format such as site=east, rack=r4.`);
    return [matcher.name, matcher.value];
  });
  return Object.fromEntries(pairs);
}

export function printLabels(labels: Labels): string {
  return Object.entries(labels)
    .map(([name, value]) => `${name}=${/^$|^[~']|[,"=]/.test(value) ? quote(value) : value}`)
    .join(", ");
}

/** Leaves out empty texts, lists and maps. */
export function filled(keys: WrittenRule): WrittenRule {
  const isEmpty = (value: unknown) =>
    value === "" || (typeof value === "object" && Object.keys(value ?? {}).length === 0);
  return Object.fromEntries(Object.entries(keys).filter(([, value]) => !isEmpty(value)));
}
