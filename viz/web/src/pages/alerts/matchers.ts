// Label filters as people type them, such as `web-1, site!=lab, mountpoint=~/srv/.*`.

export interface Matcher {
  name: string;
  operator: string;
  value: string;
}

export const HOST_LABEL = "instance";
/** Leaves out the heartbeat, because a dead man's switch would take its silence for an outage. */
export const ALL_ALERTS = 'alertname!="Heartbeat"';

/** A comma inside quotes, or in a repetition such as `{1,3}`, does not end a term. */
const TERM = /(?:"(?:\\.|[^"\\])*"|\{\d+,\d*\}|[^,])+/g;
const MATCHER = /^("?)([a-zA-Z_][\w.]*)\1\s*(=~|!~|!=|=)\s*(?:"((?:\\.|[^"\\])*)"|'([^']*)'|([^"]*))$/;
/** Without quotes, these values come from a doubled sign (`team==shop`) or a missing comma (`team=shop env=prod`). */
const MISTYPED_VALUE = /^=|[\s;].*=/;
/** An agent may call its host by nearly any text. One that looks like a matcher needs quotes. */
const BARE_HOST = /^(!?)\s*("(?:\\.|[^"\\])+"|[^!"'=~<>{}][^"=~<>{}]*)$/;
const QUOTED = /^"((?:\\.|[^"\\])*)"$/;
const HOST_ALIASES = ["host", "hostname"];

/**
 * Throws if a term is malformed. A bare word is a host. With `hasHostAlias`, `host` without quotes means the host's
 * label too. That is only for series that are known to have no label of that name.
 */
export function parseMatchers(typed: string, { hasHostAlias = false } = {}): Matcher[] {
  return splitTerms(withoutBraces(typed)).map((term) => parseTerm(term, hasHostAlias));
}

/** A filter may be in braces, as in PromQL. */
export function withoutBraces(typed: string): string {
  return typed.trim().replace(/^\{(.*)\}$/, "$1");
}

/** Some senders do have a label `host`, so a filter on alerts cannot be corrected without asking. */
export function hostLabelWarnings(typed: string): string[] {
  const terms = typed.split("\n").flatMap((line) => splitTerms(withoutBraces(line)));
  const matchers = terms.flatMap((term) => parseMatcher(term) ?? []);
  const alias = matchers.find(isHostAlias);
  if (!alias || matchers.some(({ name }) => name === HOST_LABEL)) return [];

  const corrected = typedMatcher({ ...alias, name: HOST_LABEL });
  return [`Most alerts have their host in the label “${HOST_LABEL}”, not “${alias.name}”. Use ${corrected}.`];
}

/** A label has one value, so `site=a, site=b` can only mean either of them. */
export function mergeAlternatives(matchers: Matcher[]): Matcher[] {
  return matchers.flatMap((matcher) => {
    const alternatives = matchers.filter(({ name, operator }) => name === matcher.name && operator === "=");
    if (matcher.operator !== "=" || alternatives.length === 1) return matcher;
    if (matcher !== alternatives[0]) return [];
    return { name: matcher.name, operator: "=~", value: anyOf(alternatives.map(({ value }) => value)) };
  });
}

/** The values that a matcher lists, or null if it is a pattern. */
export function listedValues({ operator, value }: Matcher): string[] | null {
  if (!operator.endsWith("~")) return [value];
  const values = value.split("|").map((escaped) => escaped.replace(/\\(\W)/g, "$1"));
  return anyOf(values) === value.replaceAll("\\-", "-") ? values : null;
}

/** As the API takes it. */
export function quotedMatcher({ name, operator, value }: Matcher): string {
  return `${name}${operator}${quote(value)}`;
}

/** As a field shows it, with quotes only where `parseMatchers` needs them. */
export function typedMatcher({ name, operator, value }: Matcher): string {
  const isPlain = /^[^\s,"'=~{}]+$/.test(value);
  return `${HOST_ALIASES.includes(name) ? quote(name) : name}${operator}${isPlain ? value : quote(value)}`;
}

/** Such as `severity is critical or error`. */
export function describeMatcher(matcher: Matcher): string {
  const isNegated = matcher.operator.startsWith("!");
  const values = listedValues(matcher)?.map((value) => value || "empty");
  if (values) return `${matcher.name} ${isNegated ? "is not" : "is"} ${values.join(" or ")}`;
  return `${matcher.name} ${isNegated ? "does not match" : "matches"} ${matcher.value}`;
}

export function isHostAlias({ name }: Matcher): boolean {
  return HOST_ALIASES.includes(name);
}

/** The comma-separated terms of a field, with their quotes. */
export function splitTerms(typed: string): string[] {
  return (typed.match(TERM) ?? []).map((term) => term.trim()).filter(Boolean);
}

/** Reads a list of names. A name with a comma is in quotes. */
export function commaList(typed: string): string[] {
  return [...new Set(splitTerms(typed).map(unquote))].filter(Boolean);
}

/** Writes a list of names as `commaList` reads it. */
export function commaText(names: string[]): string {
  return names.map((name) => (/[,"]/.test(name) ? quote(name) : name)).join(", ");
}

/** Adds the quotes to each of the `known` names that has a comma, and was typed into a list without them. */
export function quoteKnownNames(typed: string, known: string[]): string {
  let text = typed;
  for (const name of known.filter((name) => name.includes(","))) {
    const asTerm = new RegExp(`(^\\s*|,\\s*)${anyOf([name])}(?=\\s*(,|$))`);
    text = text.replace(asTerm, (_, before) => before + quote(name));
  }
  return text;
}

export function parseTerm(term: string, hasHostAlias = false): Matcher {
  const [, negation, host] = BARE_HOST.exec(term) ?? [];
  if (host) return { name: HOST_LABEL, operator: `${negation}=`, value: unquote(host) };

  const matcher = parseMatcher(term);
  if (!matcher) throw new Error(`“${term}” is not a label filter. Use a format such as web-1, site!=lab, rack=~r4.*`);

  const isHost = hasHostAlias && !term.startsWith('"') && isHostAlias(matcher);
  return isHost ? { ...matcher, name: HOST_LABEL } : matcher;
}

/** Returns null unless the term is a name, an operator and a value. */
export function parseMatcher(term: string): Matcher | null {
  const [, , name, operator, quoted, singleQuoted, plain = ""] = MATCHER.exec(term) ?? [];
  if (!name || !operator || MISTYPED_VALUE.test(plain)) return null;
  return { name, operator, value: quoted === undefined ? (singleQuoted ?? plain) : unescaped(quoted) };
}

/** Returns a text that is not in quotes as it is. */
export function unquote(text: string): string {
  const [, inner] = QUOTED.exec(text) ?? [];
  return inner === undefined ? text : unescaped(inner);
}

function unescaped(text: string): string {
  return text.replace(/\\(["\\n])/g, (_, escaped) => (escaped === "n" ? "\n" : escaped));
}

function anyOf(values: string[]): string {
  return values.map((value) => value.replace(/[\\.+*?()|[\]{}^$]/g, "\\$&")).join("|");
}

/** The syntax of matchers knows only these three escapes. */
export function quote(value: string): string {
  return `"${value.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`;
}
