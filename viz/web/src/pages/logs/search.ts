// Turns what the user typed and the filters that they clicked into one LogQL query.
//
//   {typed, labels} typed stages |> patterns | parsers | fields | patterns that are hidden within a scope

import { escapeRegex } from "../../ui/logs/highlight";
import { ALL_STREAMS, codeTokens, isLogql, isPipeline, quote } from "../../ui/query-editor/tokens";
import { alternativesOf, type FieldName, type LogFilter, WILDCARD } from "./filters";
import { formatStage, isFormat } from "./formats";

/** A search before it becomes one query. */
export interface SearchParts {
  /** The LogQL of all that is not a clicked filter. */
  base: string;
  filters: readonly LogFilter[];
}

/** A parser marks the lines that it cannot read, and such a mark would fail a metric query. */
export const IGNORE_ERRORS = " | drop __error__, __error_details__";
/** Every line has this field. */
export const LEVEL_FIELD = "detected_level";

const EXCLUDING_STAGES_MAX = 20;
/** Holds a line's text while it is tested together with its service. */
const LINE_LABEL = "strobe_line";

/** `text` is LogQL, a pipeline without a selector, or words. A malformed query stays malformed for the broker. */
export function buildQuery(text: string, filters: readonly LogFilter[]): string {
  const labels = filters.filter(({ source }) => source === "label");
  const fields = filters.filter(({ source }) => source !== "label" && source !== "pattern");
  const patterns = filters.filter(({ source }) => source === "pattern");
  const services = patterns.flatMap(({ scope, isNegated }) => (scope && !isNegated ? [scope.service] : []));
  const matchers = [...alternativesOf(labels).map(matcherOf), ...services.map((name) => `service_name=${quote(name)}`)];

  return [
    withMatchers(withoutTrailingComment(baseQuery(text)), [...new Set(matchers)]),
    ...patterns.map(patternLineFilters),
    parserStages(fields),
    ...alternativesOf(fields).map(fieldFilter),
    scopedHiding(patterns),
  ].join("");
}

/**
 * The query for the lines that have a field. It finds the field exactly as a filter does, so a value's count is the
 * number of lines that a click on it shows.
 */
export function queryWithField({ base, filters }: SearchParts, field: FieldName): string {
  const isPresent: LogFilter = { source: field.source, name: field.name, value: "", isNegated: true };
  const isAlwaysPresent = field.name === LEVEL_FIELD || field.name === "service_name";
  return buildQuery(base, isAlwaysPresent ? filters : [...filters, isPresent]);
}

/** The metric query for the number of lines in each `range`, such as `5m`. */
export function lineCount(query: string, range: string): string {
  return `count_over_time(${query}${query.endsWith(IGNORE_ERRORS) ? "" : IGNORE_ERRORS} [${range}])`;
}

/** The stream selector of a valid log query. */
export function selectorOf(query: string): string {
  const tokens = codeTokens(query);
  return query.slice(tokens.find(({ text }) => text === "{")?.from, tokens.find(({ text }) => text === "}")?.to);
}

function baseQuery(text: string): string {
  if (isPipeline(text)) return `${ALL_STREAMS} ${text.trim()}`;
  return isLogql(text) ? text : ALL_STREAMS + lineFilters(text);
}

/**
 * Every word must occur, in any case. Quotes join words to a phrase, and `-` before a word or phrase excludes it.
 * A flag such as `--force` and punctuation such as `->` are searched for as they are.
 */
function lineFilters(words: string): string {
  const terms = words.matchAll(/(-(?="|(?!-)\S*[\p{L}\p{N}]))?(?:"([^"]+)"(?!\S)|(\S+))/gu);
  const filters = [...terms].map(([, minus, phrase, word]) => {
    const term = phrase ?? word!;
    const hasCase = term.toLowerCase() !== term.toUpperCase();
    return ` ${minus ? "!" : "|"}${hasCase ? `~ ${quote(`(?i)${escapeRegex(term)}`)}` : `= ${quote(term)}`}`;
  });
  return filters.join("");
}

function fieldFilter(alternatives: LogFilter[]): string {
  // `| json!="a"` would be a parser and a line filter.
  const isStageName = /^(json|logfmt|unpack|decolorize)$/.test(alternatives[0]!.name);
  return isStageName ? ` | (${matcherOf(alternatives)})` : ` | ${matcherOf(alternatives)}`;
}

function matcherOf(alternatives: LogFilter[]): string {
  const { name, value, isNegated } = alternatives[0]!;
  if (alternatives.length === 1) return `${name}${isNegated ? "!=" : "="}${quote(value)}`;
  return `${name}=~${quote(alternatives.map((filter) => escapeRegex(filter.value)).join("|"))}`;
}

/** The stages that make these fields available as labels. */
function parserStages(fields: readonly FieldName[]): string {
  const sources = new Set(fields.map(({ source }) => source));
  const stages = [...sources].filter(isFormat).map(formatStage);
  if (sources.has("json") || sources.has("parsed")) stages.push(` | json${IGNORE_ERRORS}`);

  // Asked for all keys, `logfmt` would make fields of any text with a `=`. A key that clashes with a label gets a suffix.
  const names = fields.filter(({ source }) => source === "parsed").map(({ name }) => name);
  const keys = new Set(names.flatMap((name) => [name, name.replace(/(?<=.)_extracted$/, "")]));
  if (sources.has("logfmt")) stages.push(" | logfmt");
  else if (keys.size > 0) stages.push(` | logfmt ${[...keys].join(", ")}`);
  return stages.join("");
}

function patternLineFilters({ value, isNegated, scope }: LogFilter): string {
  if (isNegated) return scope ? "" : ` !> ${quote(value)}`;

  // A query may have only 100 patterns and regular expressions.
  const except = scope?.except ?? [];
  const exclusions =
    except.length <= EXCLUDING_STAGES_MAX
      ? except.map((narrower) => ` !> ${quote(narrower)}`)
      : [` !~ ${quote(`(?s)^(?:${patternsAsRegex(except)})$`)}`];
  return ` |> ${quote(value)}${exclusions.join("")}`;
}

function patternsAsRegex(patterns: string[]): string {
  return patterns.map((text) => text.split(WILDCARD).map(escapeRegex).join(".*")).join("|");
}

/** Line filters can neither look at the service nor be joined by "unless". Label filters can. */
function scopedHiding(patterns: readonly LogFilter[]): string {
  const regexOf = (texts: string[]) => quote(`(?s)${patternsAsRegex(texts)}`);
  const tests = patterns.flatMap(({ value, isNegated, scope }) => {
    if (!isNegated || !scope) return [];
    const exception = scope.except.length > 0 ? ` or ${LINE_LABEL}=~${regexOf(scope.except)}` : "";
    return ` | service_name!=${quote(scope.service)} or ${LINE_LABEL}!~${regexOf([value])}${exception}`;
  });
  return tests.length > 0 ? ` | label_format ${LINE_LABEL}="{{__line__}}"${tests.join("")} | drop ${LINE_LABEL}` : "";
}

/** Stages are appended to the query, and a comment would swallow them. */
function withoutTrailingComment(query: string): string {
  return query.slice(0, codeTokens(query).at(-1)?.to);
}

function withMatchers(query: string, matchers: string[]): string {
  const tokens = codeTokens(query);
  const closing = tokens.findIndex(({ text }) => text === "}");
  const last = tokens[closing - 1];
  if (matchers.length === 0 || !last) return query;

  const separator = last.text === "{" || last.text === "," ? "" : ", ";
  return query.slice(0, last.to) + separator + matchers.join(", ") + query.slice(last.to);
}
