// The requests of the rule editor.

import { get, postJson } from "../../../api/client";
import type {
  CompiledRule,
  RehearsalBody,
  RehearsalReport,
  RuleFileText,
  RuleDraft as RuleSource,
} from "../../../api/generated";
import { withFormWords } from "../../../ui/form-words";
import { duration } from "../../../ui/format";

export const LONG_BUDGET_S = 20;

const FIELD_LABELS = {
  above: "Threshold",
  below: "Threshold",
  ends_at: "Recovery threshold",
  within: "Within",
  based_on: "Based on the last",
  series: "Anomalous metrics per host",
  held_for: "Minimum duration",
  by: "Group hosts by label",
  share: "Share of hosts",
  port: "Port",
  all: "All",
  any: "Any",
  per: "On the same",
  factor: "Times the usual rate",
  at_least: "Minimum lines",
  for: "Pending period",
  keep_firing_for: "Keep firing for",
  summary: "Summary",
  description: "Description",
  runbook_url: "Runbook URL",
};

export function compile(source: RuleSource, signal: AbortSignal): Promise<CompiledRule> {
  const send = () => postJson("/api/strobe/v1/rules/compile", source, signal);
  return source.rule ? withFormWords(FIELD_LABELS, send) : send();
}

export function rehearse(request: RehearsalBody, signal: AbortSignal): Promise<RehearsalReport> {
  return postJson("/api/strobe/v1/rules/rehearse", request, signal);
}

export function loadRuleFile(name: string, signal: AbortSignal): Promise<RuleFileText> {
  return get("/api/strobe/v1/rules/file", { name }, signal);
}

/** Without a budget the broker uses its own 2 s, which keeps up with typing. */
export function budgetOf(isLongCheck: boolean): { budget?: string } {
  return isLongCheck ? { budget: `${LONG_BUDGET_S}s` } : {};
}

/** Warns that a rehearsal did not cover the requested range: "never fired" then means little. */
export function shortfall({ is_shortened, from_ms, to_ms }: RehearsalReport): string[] {
  if (!is_shortened) return [];
  return [
    `The noise check ran out of time or memory, and covers only the last ${duration(to_ms - from_ms)}. The rule may have fired often before that.`,
  ];
}

/** Puts the rules that cannot fire first, and leaves out the warnings that only repeat their reasons. */
export function withBlindRules(blindRules: string[], warnings: string[]): string[] {
  return [...blindRules, ...warnings.filter((warning) => !blindRules.some((blind) => blind.endsWith(warning)))];
}
