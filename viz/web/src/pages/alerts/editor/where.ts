// The `where` of a condition, and the two fields of the form that it is made from.

import {
  commaList,
  commaText,
  HOST_LABEL,
  listedValues,
  type Matcher,
  mergeAlternatives,
  parseMatchers,
  parseTerm,
  quotedMatcher,
  typedMatcher,
} from "../matchers";

interface WhereDraft {
  hosts: string;
  where: string;
}

/** A map if that suffices, since it is easier to read. Otherwise a list of matchers. */
export function writtenWhere({ hosts, where }: WhereDraft, options: { hasHostAlias: boolean }): unknown {
  const ofHosts = commaList(hosts).map((value) => ({ name: HOST_LABEL, operator: "=", value }));
  const matchers = mergeAlternatives([...ofHosts, ...parseMatchers(where, options)]);
  if (matchers.some(({ operator }) => operator !== "=")) return matchers.map(quotedMatcher);
  return Object.fromEntries(matchers.map(({ name, value }) => [name, value]));
}

export function whereDraft(written: unknown): WhereDraft {
  const { hosts, others } = splitWhere(written);
  return { hosts: commaText(hosts), where: others.map(typedMatcher).join(", ") };
}

/** The same for a map and a list that select the same series. */
export function canonicalWhere(written: unknown): unknown {
  const { hosts, others } = splitWhere(written);
  return { hosts, others: others.map(quotedMatcher).sort() };
}

/** Separates a list of hosts from the other matchers. */
export function splitWhere(written: unknown): { hosts: string[]; others: Matcher[] } {
  const matchers = matchersOfWhere(written);
  const ofHosts = matchers.find(({ name, operator }) => name === HOST_LABEL && operator.startsWith("="));
  const hosts = ofHosts && listedValues(ofHosts);
  return hosts ? { hosts, others: matchers.filter((matcher) => matcher !== ofHosts) } : { hosts: [], others: matchers };
}

/** Throws if a matcher has syntax that the form does not read. */
function matchersOfWhere(written: unknown): Matcher[] {
  if (Array.isArray(written)) return written.map((text) => parseTerm(String(text).trim()));
  return Object.entries(written ?? {}).map(([name, value]) => ({ name, operator: "=", value: String(value) }));
}
