// What the matchers field of a silence selects.

import {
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

function isName(term: string): boolean {
  return !/^!|[=~]/.test(term.replace(/"(\\.|[^"\\])*"/g, "x"));
}

/** Returns the matcher as the API takes it. The label's name stays as it was typed. */
function parseFilterTerm(term: string): string {
  const [, name, comparison] = ANY_LABEL_NAME.exec(term) ?? [];
  const matcher = name ? parseMatcher(`label${comparison}`) : null;
  return quotedMatcher(name && matcher ? { ...matcher, name } : parseTerm(term));
}
