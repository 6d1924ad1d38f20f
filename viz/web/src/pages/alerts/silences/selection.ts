// What the matchers field of a silence selects.

import { get } from "../../../api/client";
import {
  HOST_LABEL,
  mergeAlternatives,
  parseMatcher,
  parseTerm,
  quotedMatcher,
  quoteKnownNames,
  splitTerms,
  unquote,
  withoutBraces,
} from "../matchers";

export interface SilenceSelection {
  /** Matchers, which the broker parses. */
  filter: string[];
  /** Names of alerts or hosts, which the broker tells apart. */
  word: string[];
}

const ONE_ALERT = { limit: 1, alerts_limit: 1 };
/** An alert may have label names that other forms refuse, such as `app-id`, or `"app id"` in quotes. */
const ANY_LABEL_NAME = /^("(?:\\.|[^"\\])+"|[^\s!"'=~<>{}]+)\s*([=!].*)$/;

/** Throws if a term is malformed. A term without an operator is a name, and `!NAME` leaves out a host. */
export function parseSelection(text: string, hosts: string[]): SilenceSelection {
  const terms = text.split("\n").flatMap((line) => splitTerms(quoteKnownNames(withoutBraces(line), hosts)));
  return {
    filter: terms.filter((term) => !isName(term)).map(parseFilterTerm),
    word: terms.filter(isName).map(unquote),
  };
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

function isName(term: string): boolean {
  return !/^!|[=~]/.test(term.replace(/"(\\.|[^"\\])*"/g, "x"));
}

/** Returns the matcher as the API takes it. The label's name stays as it was typed. */
function parseFilterTerm(term: string): string {
  const [, name, comparison] = ANY_LABEL_NAME.exec(term) ?? [];
  const matcher = name ? parseMatcher(`label${comparison}`) : null;
  return quotedMatcher(name && matcher ? { ...matcher, name } : parseTerm(term));
}
