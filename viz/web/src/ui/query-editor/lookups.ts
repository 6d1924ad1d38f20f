// The names and values that completion, the query builder and the facets offer.

import { get, post, type RequestFields } from "../../api/client";
import { now } from "../../api/clock";
import { isPublicLabel } from "../../api/promql-results";
import type { QueryLanguage } from "./tokens";

export interface MetricHelp {
  type: string;
  help: string;
}

export interface DetectedField {
  label: string;
  cardinality: number;
  /** Null for structured metadata. */
  parsers: string[] | null;
}

/** The most names or values in a list. */
export const CHOICES_MAX = 10_000;

const API_ROOTS = { promql: "/api/v1", logql: "/loki/api/v1" };
const LOOKBACK_S = 12 * 3600;
const CACHE_MS = 30_000;

/** Completion asks again after every key. */
const cache = new Map<string, Promise<unknown>>();

/** Posts a form to a route of Prometheus' or Loki's API, for which no types are generated. */
export function postCompatible<T>(path: string, fields: RequestFields, signal?: AbortSignal): Promise<T> {
  return post(path as never, fields as never, signal);
}

/** Throws the broker's error if the query is invalid. */
export async function checkSyntax(language: QueryLanguage, query: string): Promise<void> {
  await postCompatible(`${API_ROOTS[language]}/format_query`, { query });
}

export async function labelNames(language: QueryLanguage, selector: string | null): Promise<string[]> {
  return (await list(language, "labels", selector)).filter(isPublicLabel);
}

export function labelValues(language: QueryLanguage, name: string, selector: string | null): Promise<string[]> {
  return list(language, `label/${encodeURIComponent(name)}/values`, selector);
}

export async function metricHelp(): Promise<Record<string, MetricHelp[]>> {
  return (await cachedGet<{ data: Record<string, MetricHelp[]> }>("/api/v1/metadata", {})).data;
}

/** The fields of the newest lines of a log query. */
export async function fieldNames(query: string): Promise<string[]> {
  const { fields } = await cachedGet<{ fields?: DetectedField[] }>("/loki/api/v1/detected_fields", { query });
  return (fields ?? []).map(({ label }) => label);
}

export async function fieldValues(name: string, query: string): Promise<string[]> {
  const path = `/loki/api/v1/detected_field/${encodeURIComponent(name)}/values`;
  return (await cachedGet<{ values?: string[] }>(path, { query })).values ?? [];
}

async function list(language: QueryLanguage, route: string, selector: string | null): Promise<string[]> {
  // The start is rounded, or no two requests would be equal.
  const start = Math.floor(now() / 3_600_000) * 3600 - LOOKBACK_S;
  const fields: RequestFields =
    language === "promql" ? { "match[]": selector, start, limit: CHOICES_MAX } : { query: selector, start };
  const { data } = await cachedGet<{ data?: string[] }>(`${API_ROOTS[language]}/${route}`, fields);
  return (data ?? []).slice(0, CHOICES_MAX);
}

function cachedGet<T>(path: string, fields: RequestFields): Promise<T> {
  const key = JSON.stringify([path, fields]);
  if (!cache.has(key)) {
    cache.set(key, get(path as never, fields as never));
    setTimeout(() => cache.delete(key), CACHE_MS);
  }
  return cache.get(key) as Promise<T>;
}
