// The queries of Explore, and their place in the URL: one `q` and one `language` for each.

import { isLogQuery, isLogql, type QueryLanguage } from "../../ui/query-editor/tokens";

export interface ExploreQuery {
  language: QueryLanguage;
  text: string;
}

export const QUERIES_MAX = 10;

/** There is always at least one query, which may be empty. */
export function queriesOf(params: URLSearchParams): ExploreQuery[] {
  const texts = params.has("q") ? params.getAll("q").slice(0, QUERIES_MAX) : [""];
  const languages = params.getAll("language");
  return texts.map((text, i) => ({ text, language: languageOf(languages[i], text) }));
}

export function withQueries(params: URLSearchParams, queries: readonly ExploreQuery[]): URLSearchParams {
  const changed = new URLSearchParams([...params].filter(([name]) => name !== "q" && name !== "language"));
  for (const { text, language } of queries) {
    changed.append("q", text);
    changed.append("language", language);
  }
  return changed;
}

export function viewOf(params: URLSearchParams): "chart" | "table" {
  return params.get("view") === "table" ? "table" : "chart";
}

export function returnsLines({ language, text }: ExploreQuery): boolean {
  return language === "logql" && isLogQuery(text);
}

/** A, B, C and so on. */
export function queryName(index: number): string {
  return String.fromCharCode(65 + index);
}

/** A bare selector is valid in both languages, so only a pipeline shows that an unnamed language is LogQL. */
function languageOf(named: string | undefined, text: string): QueryLanguage {
  if (named === "promql" || named === "logql") return named;
  return isLogql(text) && /\}\s*\|/.test(text) ? "logql" : "promql";
}
