// Turns what the user typed and the filters that they clicked into one LogQL query.

import { escapeRegex } from "../../ui/logs/highlight";
import { ALL_STREAMS, codeTokens, isLogql, isPipeline, quote } from "../../ui/query-editor/tokens";
import { FORMAT_NAMES, type FormatName, formatStage, isFormat } from "./formats";

/**
 * Where a name is found: among the stream's labels, among the line's fields, or in its text by a parser or a format.
 * A filter of the source `pattern` tests the whole line.
 */
export type FieldSource = "label" | "field" | "json" | "logfmt" | "pattern" | FormatName;

export interface FieldName {
  source: FieldSource;
  name: string;
}

export interface LogFilter extends FieldName {
  value: string;
  isNegated: boolean;
}

/** A parser marks the lines that it cannot read, and such a mark would fail a metric query. */
export const IGNORE_ERRORS = " | drop __error__, __error_details__";

const SOURCES: FieldSource[] = ["label", "field", "json", "logfmt", "pattern", ...FORMAT_NAMES];

/** The form of a filter in the URL, such as `json:status!=200`. */
export function formatFilter({ source, name, value, isNegated }: LogFilter): string {
  return `${source}:${name}${isNegated ? "!=" : "="}${value}`;
}

export function parseFilter(text: string): LogFilter | null {
  const [, prefix, name = "", negation, value = ""] = /^(\w+):([A-Za-z_]\w*)(!?)=(.*)$/s.exec(text) ?? [];
  const source = SOURCES.find((known) => known === prefix);
  return source ? { source, name, isNegated: negation === "!", value } : null;
}

/** `text` is LogQL, a pipeline without a selector, or words. A malformed query stays malformed for the broker. */
export function buildQuery(text: string, filters: readonly LogFilter[]): string {
  const matcher = ({ name, value, isNegated }: LogFilter) => `${name}${isNegated ? "!=" : "="}${quote(value)}`;
  const labels = filters.filter(({ source }) => source === "label");
  const fields = filters.filter(({ source }) => source !== "label" && source !== "pattern");
  const patterns = filters.filter(({ source }) => source === "pattern");
  const parsers = new Set(fields.map(({ source }) => parserStage(source)));

  const query = withMatchers(withoutTrailingComment(baseQuery(text)), labels.map(matcher));
  const lineTests = patterns.map(({ value, isNegated }) => ` ${isNegated ? "!>" : "|>"} ${quote(value)}`);
  return query + lineTests.join("") + [...parsers].join("") + fields.map((filter) => ` | ${matcher(filter)}`).join("");
}

/** The stages that make a field of this source available as a label. */
export function parserStage(source: FieldSource): string {
  if (isFormat(source)) return formatStage(source);
  if (source === "json") return ` | json${IGNORE_ERRORS}`;
  return source === "logfmt" ? " | logfmt" : "";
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

/** Every word must occur, in any case. Quotes join words to a phrase, and `-` before a word or phrase excludes it. */
function lineFilters(words: string): string {
  const terms = words.matchAll(/(-(?=[\p{L}"]))?(?:"([^"]+)"(?!\S)|(\S+))/gu);
  const filters = [...terms].map(([, minus, phrase, word]) => {
    const term = phrase ?? word!;
    const hasCase = term.toLowerCase() !== term.toUpperCase();
    return ` ${minus ? "!" : "|"}${hasCase ? `~ ${quote(`(?i)${escapeRegex(term)}`)}` : `= ${quote(term)}`}`;
  });
  return filters.join("");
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
