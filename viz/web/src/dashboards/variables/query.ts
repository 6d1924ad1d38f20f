// Runs the queries of variables: `label_values`, `label_names`, `metrics`, `query_result` and series selectors.

import { isPublicLabel, NATIVE_HISTOGRAM_ERROR } from "../../api/promql-results";
import type { TimeRange } from "../frame";
import { asObject, asText, lookUp } from "../json";
import type { Variable } from "../model";
import { type Language, sourceType } from "../queries/data-sources";
import { type ApiResponse, fetchApi, type Labels, toNanoseconds, toSeconds } from "../queries/requests";
import { scrapeIntervalOf } from "../queries/scrape-interval";
import { fetchInstant, untilNow } from "../queries/series";
import { compileRegex } from "../regex";
import { interpolate } from "./interpolate";
import { extendScope, intervalVariables, SCRAPE_INTERVAL_MS, type VariableScope } from "./scope";

export interface ValueList {
  values: string[];
  warnings: string[];
}

export interface Lookup {
  language: Language;
  range: TimeRange;
  signal: AbortSignal;
}

/** More than a variable may have, since its regular expression usually removes most. */
const FETCHED_VALUES_MAX = 50_000;
/** Proxies commonly allow 8 kB, and encoding may triple the length. */
const URL_SELECTOR_LENGTH_MAX = 2500;

/** Returns the query as text, whichever editor saved it. */
export function queryText({ query, definition }: Variable): string {
  if (typeof query === "string") return query;
  const stored = asObject(query);
  if (stored["type"] === 0 && !stored["query"]) return "label_names()";
  if (stored["type"] !== 1 || stored["query"]) return asText(stored["query"] ?? stored["expr"] ?? definition);
  return `label_values(${[stored["stream"], stored["label"]].map(asText).filter(Boolean).join(", ")})`;
}

export async function runVariableQuery(
  variable: Variable,
  scope: VariableScope,
  { range, signal }: Omit<Lookup, "language">,
): Promise<ValueList> {
  const type = "stream" in asObject(variable["query"]) ? "loki" : sourceType([variable["datasource"]], scope);
  if (type !== "prometheus" && type !== "loki") throw new Error(`The data source "${type}" is not supported.`);
  const lookup: Lookup = { language: type === "loki" ? "logql" : "promql", range, signal };
  const text = (await expandQuery(queryText(variable), scope, lookup)).trim();
  if (!text) return { values: [], warnings: [] };

  const [, name, inner = ""] = /^(label_values|label_names|metrics|query_result)\s*\((.*)\)$/s.exec(text) ?? [];
  const argument = inner.trim();
  if (name === "label_values") {
    const comma = argument.lastIndexOf(",");
    return labelValues(argument.slice(comma + 1).trim(), argument.slice(0, Math.max(0, comma)).trim(), lookup);
  }
  if (name === "label_names") {
    const isSelector = !argument || argument.includes("{");
    return labelNames(isSelector ? argument : `{__name__=~${JSON.stringify(`.*${argument}.*`)}}`, lookup);
  }
  if (name === "metrics") {
    const pattern = compileRegex(`/${argument}/`);
    const { values, warnings } = await labelValues("__name__", "", lookup);
    return { values: values.filter(pattern.test), warnings };
  }
  if (name === "query_result") {
    const { toMs } = queryText(variable).includes("__range") ? range : untilNow(range);
    const { series, histograms, warnings } = await fetchInstant(
      { language: lookup.language, expr: argument },
      toMs,
      signal,
    );
    if (histograms.length > 0) throw new Error(NATIVE_HISTOGRAM_ERROR);
    const values = series.map(({ labels, times, values }) =>
      labels ? `${seriesText(labels, ", ")} ${values[0]} ${times[0]}` : String(values[0]),
    );
    return { values, warnings };
  }

  const { items, warnings } = await fetchList<Labels>("series", text, lookup);
  return { values: items.map((labels) => seriesText(labels, ",")), warnings };
}

export async function labelNames(selector: string, lookup: Lookup): Promise<ValueList> {
  const { items, warnings } = await fetchList<string>("labels", selector, lookup);
  return { values: items.filter(isPublicLabel), warnings };
}

export async function labelValues(label: string, selector: string, lookup: Lookup): Promise<ValueList> {
  if (!/^[a-zA-Z_]\w*$/.test(label)) throw new Error(`"${label.slice(0, 80)}" is not a label name.`);

  // The route for values has no POST, and a selector with thousands of values does not fit a URL.
  if (lookup.language === "promql" && selector.length > URL_SELECTOR_LENGTH_MAX) {
    const { items, warnings } = await fetchList<Labels>("series", selector, lookup);
    return { values: [...new Set(items.flatMap((labels) => lookUp(labels, label) ?? []))].sort(), warnings };
  }

  const { items, warnings } = await fetchList<string>(`label/${label}/values`, selector, lookup);
  return { values: items, warnings };
}

export async function hasSeries(selector: string, lookup: Lookup): Promise<boolean> {
  return (await fetchList("series", selector, lookup, 1)).items.length > 0;
}

async function expandQuery(template: string, scope: VariableScope, { language, range }: Lookup): Promise<string> {
  const assumed = interpolate(template, scope, language);
  if (language !== "promql" || !template.includes("__rate_interval")) return assumed;

  const scrapeMs = Math.max(SCRAPE_INTERVAL_MS, await scrapeIntervalOf(assumed, range));
  const intervalMs = Number(scope.values.get("__interval_ms")?.values[0] ?? scrapeMs);
  return interpolate(template, extendScope(scope, intervalVariables(intervalMs, scrapeMs)), language);
}

async function fetchList<T>(
  route: string,
  selector: string,
  lookup: Lookup,
  limit = FETCHED_VALUES_MAX + 1,
): Promise<{ items: T[]; warnings: string[] }> {
  const { language, range, signal } = lookup;
  const isLoki = language === "logql";
  const toTime = isLoki ? toNanoseconds : toSeconds;
  const fields = {
    [isLoki && route !== "series" ? "query" : "match[]"]: selector && selector !== "{}" ? selector : null,
    start: toTime(range.fromMs),
    end: toTime(range.toMs),
    limit: isLoki ? null : limit,
  };
  const response = await fetchApi<ApiResponse<T[]>>(`${isLoki ? "/loki" : ""}/api/v1/${route}`, fields, signal);

  const items = response.data ?? [];
  if (items.length <= FETCHED_VALUES_MAX) return { items, warnings: response.warnings ?? [] };
  const warning = `Only the first ${FETCHED_VALUES_MAX.toLocaleString("en")} results of the query were read.`;
  return { items: items.slice(0, FETCHED_VALUES_MAX), warnings: [warning] };
}

function seriesText({ __name__: name = "", ...labels }: Labels, separator: string): string {
  const pairs = Object.entries(labels).map(([label, value]) => `${label}="${value}"`);
  return `${name}{${pairs.join(separator)}}`;
}
