// Replaces `$name`, `${name}`, `${name:format}` and `[[name]]` in a text. Unknown variables stay as they are, so
// that `$1` in `label_replace` survives. Inserted values are not searched for variables again.

import { wallClock } from "../../app/time-zone";
import { lookUp } from "../json";
import { compactAlternation, escapeRegex } from "./alternation";
import { escapeIfInvalid, escapeString, quoteFinder } from "./quoting";
import { ALL_VALUE, type VariableScope, type VariableValue } from "./scope";

const REFERENCE = /\$(\w+)|\[\[(\w+)(?::(\w+))?\]\]|\$\{(\w+(?:\.[^:}$]{1,200})?)(?::([^}]{1,100}))?\}/g;

/** Many references to a variable with many values could otherwise fill the memory. */
const INSERTED_LENGTH_MAX = 4_000_000;

/** Up to this many values stay readable in a query. */
const PLAIN_VALUES_MAX = 100;

const FORMATS: Record<string, (values: readonly string[], argument: string) => string> = {
  raw: (values) => values.join(","),
  csv: (values) => values.join(","),
  pipe: (values) => values.join("|"),
  join: (values, separator) => values.join(separator || ","),
  glob,
  regex: (values) => alternatives(values.map(escapeRegex)),
  json: (values) => JSON.stringify(values.length === 1 ? values[0] : values),
  doublequote: (values) => values.map((value) => `"${value.replaceAll('"', '\\"')}"`).join(","),
  singlequote: (values) => values.map((value) => `'${value.replaceAll("'", "\\'")}'`).join(","),
  sqlstring: (values) => values.map((value) => `'${value.replaceAll("'", "''")}'`).join(","),
  lucene: (values) => {
    const escaped = values.map((value) => value.replace(/[!*+\-=<>\s&|()[\]{}^~?:\\/"]/g, "\\$&"));
    return escaped.length === 1 ? escaped[0]! : `("${escaped.join('" OR "')}")`;
  },
  percentencode: (values) => percentEncode(glob(values)),
  uriencode: (values) => encodeURI(wellFormed(glob(values))),
  html: (values) => values.join(", ").replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`),
  date: ([value], style) => formatDate(Number(value), style),
};

/**
 * `format` applies to references that name none. Besides Grafana's formats, there are `promql` and `logql` for
 * queries, and `link` for URLs. Titles use `text`.
 */
export function interpolate(text: string, scope: VariableScope, format = "glob"): string {
  const quoteAt = quoteFinder(format === "promql" || format === "logql" ? text : "");
  let insertedLength = 0;
  return text.replace(REFERENCE, (whole, plain, old, oldFormat, braced, bracedFormat, offset: number) => {
    const name: string = plain ?? old ?? braced;
    const variable = scope.values.get(name);
    if (insertedLength > INSERTED_LENGTH_MAX) return whole;
    if (!variable) return name === "__all_variables" ? allVariables(scope) : whole;

    const chosen: string = oldFormat ?? bracedFormat ?? format;
    const inserted =
      chosen === "promql" || chosen === "logql"
        ? formatForQuery(variable, chosen, {
            before: text.slice(Math.max(0, offset - 8), offset),
            quote: quoteAt(offset),
          })
        : chosen === "link"
          ? formatForLink(name, variable, offset === 0)
          : escapeIfInvalid(formatValue(name, variable, chosen), chosen === "raw" ? "" : quoteAt(offset));
    insertedLength += inserted.length;
    return inserted;
  });
}

export function referencedNames(text: string): string[] {
  return [...text.matchAll(REFERENCE)].map((match) => (match[1] ?? match[2] ?? match[4])!);
}

/** `replace` gets each reference as it is written, and the name of its variable. */
export function replaceReferences(text: string, replace: (reference: string, name: string) => string): string {
  return text.replace(REFERENCE, (reference, plain, old, _format, braced) =>
    replace(reference, (plain ?? old ?? braced).split(".")[0]),
  );
}

function formatValue(name: string, variable: VariableValue, format: string): string {
  const [style = "", ...rest] = format.split(":");
  if (style === "text") return variable.isAll ? "All" : variable.texts.join(" + ");
  if (style === "queryparam") return queryParameters(name, variable);
  if (variable.isVerbatim && style !== "percentencode") return variable.values.join("");
  return (lookUp(FORMATS, style) ?? glob)(variable.values, rest.join(":"));
}

/** A value at the start may be a whole URL. Elsewhere it is one component, which may be `host:port`. */
function formatForLink(name: string, { values }: VariableValue, isAtStart: boolean): string {
  if (isAtStart || name === "__url_time_range") return glob(values);
  return percentEncode(glob(values)).replaceAll("%3A", ":");
}

/** `before` is the text just before the reference, and `quote` that of the string that it is in. */
function formatForQuery(variable: VariableValue, language: string, place: { before: string; quote: string }): string {
  const { values, isMulti, isVerbatim } = variable;
  const { before } = place;
  if (isVerbatim) return values.join("");
  const quote = (value: string): string => escapeString(value, place.quote || '"');

  if (!isMulti && values.length <= 1) {
    // A text box may hold whole matchers or stages, or a pattern with escapes of its own.
    const value = values[0] ?? "";
    const isLabelValue = language === "promql" && place.quote !== "" && /[=~]\s*["']$/.test(before);
    return isLabelValue ? quote(value) : escapeIfInvalid(value, place.quote);
  }

  // A regular expression's escapes would keep `label="$name"` from ever matching.
  if (values.length === 1 && /=\s*["'`]$/.test(before)) return quote(values[0]!);
  if (values.length > PLAIN_VALUES_MAX) {
    const pattern = quote(compactAlternation(values));
    return language === "logql" ? pattern : `(${pattern})`;
  }
  const escaped = values.map((value) => quote(escapeRegex(value)));
  return language === "logql" ? escaped.join("|") : alternatives(escaped);
}

function alternatives(patterns: string[]): string {
  return patterns.length === 1 ? patterns[0]! : `(${patterns.join("|")})`;
}

function glob(values: readonly string[]): string {
  return values.length > 1 ? `{${values.join(",")}}` : (values[0] ?? "");
}

function queryParameters(name: string, { values, isAll }: VariableValue): string {
  return (isAll ? [ALL_VALUE] : values).map((value) => `var-${percentEncode(name)}=${percentEncode(value)}`).join("&");
}

function allVariables({ values }: VariableScope): string {
  const own = [...values].filter(([name]) => !name.startsWith("__"));
  return own.map(([name, variable]) => queryParameters(name, variable)).join("&");
}

function percentEncode(text: string): string {
  const encode = (character: string): string => `%${character.charCodeAt(0).toString(16).toUpperCase()}`;
  return encodeURIComponent(wellFormed(text)).replace(/[!'()*]/g, encode);
}

/** The URI functions throw on half a surrogate pair. */
function wellFormed(text: string): string {
  return text.replace(/\p{Surrogate}/gu, "\ufffd");
}

function formatDate(ms: number, style: string): string {
  const date = wallClock(ms);
  if (Number.isNaN(date.getTime())) return "";
  if (style === "" || style === "iso") return new Date(ms).toISOString();
  if (style === "ms") return String(ms);
  if (style === "seconds") return String(Math.round(ms / 1000));

  const parts: Record<string, number> = {
    YYYY: date.getUTCFullYear(),
    MM: date.getUTCMonth() + 1,
    DD: date.getUTCDate(),
    HH: date.getUTCHours(),
    mm: date.getUTCMinutes(),
    ss: date.getUTCSeconds(),
  };
  return style.replace(/YYYY|MM|DD|HH|mm|ss/g, (token) => String(parts[token]).padStart(2, "0"));
}
