// Finds the silences that mute all alerts of a host. One that mutes only some shows on those alerts.

import type { ListedMachine, ListedSilence } from "../../api/generated";
import type { Labels } from "../../api/types/prometheus";
import { compileRegex } from "../../dashboards/regex";
import { ALL_ALERTS, listedValues, parseMatcher } from "../alerts/matchers";

/** The silences that cover the host, the one that lasts longest first. */
export function coveringSilences(host: ListedMachine, silences: readonly ListedSilence[]): ListedSilence[] {
  const labels = { ...host.labels, instance: host.instance, job: host.job ?? "" };
  return silences
    .filter(({ matchers }) => matchers.every((matcher) => matcher === ALL_ALERTS || selectsHost(matcher, labels)))
    .sort((a, b) => b.ends_ms - a.ends_ms);
}

/** A label that the host lacks may be one of its alerts, such as `severity`, so such a matcher does not cover it. */
function selectsHost(text: string, labels: Labels): boolean {
  const matcher = parseMatcher(text);
  if (!matcher || !Object.hasOwn(labels, matcher.name)) return false;

  const value = labels[matcher.name]!;
  try {
    const isMatch = listedValues(matcher)?.includes(value) ?? compileRegex(`(?:${matcher.value})`).test(value);
    return isMatch !== matcher.operator.startsWith("!");
  } catch {
    // The broker's syntax has a few forms that a browser's lacks.
    return false;
  }
}
