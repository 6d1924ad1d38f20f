// What the matchers field of a silence selects.

import { get } from "../../../api/client";
import {
  HOST_LABEL,
  mergeAlternatives,
  parseTerm,
  quotedMatcher,
  quoteKnownNames,
  splitTerms,
  unquote,
} from "../matchers";

export interface SilenceSelection {
  /** Matchers, which the broker parses. */
  filter: string[];
  /** Names of alerts or hosts, which the broker tells apart. */
  word: string[];
}

const ONE_ALERT = { limit: 1, alerts_limit: 1 };

/** A line without an operator is a list of names. `!NAME` leaves out a host. */
export function parseSelection(text: string, hosts: string[]): SilenceSelection {
  const lines = text.split("\n").filter((line) => line.trim());
  const hasOperator = (line: string) => /[=~]/.test(line.replace(/"(\\.|[^"\\])*"/g, ""));
  const terms = lines.filter((line) => !hasOperator(line)).flatMap((line) => splitTerms(quoteKnownNames(line, hosts)));

  const exceptions = terms.filter((term) => term.startsWith("!")).map((term) => quotedMatcher(parseTerm(term)));
  const names = terms.filter((term) => !term.startsWith("!")).map(unquote);
  return { filter: [...lines.filter(hasOperator), ...exceptions], word: names };
}

/** Returns the matchers for a preview. As in the broker, a word is an alert's name before it is a host's. */
export async function previewFilter({ filter, word }: SilenceSelection, signal: AbortSignal): Promise<string[]> {
  const resolve = async (value: string) => {
    const byName = { name: "alertname", operator: "=", value };
    const { total } = await get("/api/strobe/v1/alerts", { filter: [quotedMatcher(byName)], ...ONE_ALERT }, signal);
    return total > 0 ? byName : { ...byName, name: HOST_LABEL };
  };
  return [...filter, ...mergeAlternatives(await Promise.all(word.map(resolve))).map(quotedMatcher)];
}
