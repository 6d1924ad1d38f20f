// The link that offers queries as a new panel, and how the page "Add to a dashboard" reads it.

import { link } from "../../app/links";
import type { Language } from "../../dashboards/queries/data-sources";

export interface PanelQuery {
  language: Language;
  text: string;
  /** Names the series, such as `{{level}}`. */
  legend?: string;
}

export interface PanelOffer {
  queries: readonly PanelQuery[];
  /** Such as `timeseries`, `stat`, `bargauge`, `table` or `logs`. By default, a chart or the lines of a log query. */
  type?: string;
  /** By default, it is derived from the queries. */
  title?: string;
}

const QUERIES_MAX = 26;

/** A query should use `$__auto` or `$__range` as its window, so that it follows the dashboard's time range. */
export function addPanelLink({ queries, type, title }: PanelOffer): string {
  const params = new URLSearchParams({ ...(type && { type }), ...(title && { title }) });
  const hasLegends = queries.some(({ legend }) => legend);
  for (const { text, language, legend = "" } of queries) {
    params.append("expr", text);
    params.append("language", language);
    if (hasLegends) params.append("legend", legend);
  }
  return link("/dashboards/add", params);
}

/** Queries without a language of their own have that of the first. */
export function offerOf(params: URLSearchParams): Required<PanelOffer> {
  const languages = params.getAll("language");
  const legends = params.getAll("legend");
  const queries = params.getAll("expr").map(
    (text, index): PanelQuery => ({
      text,
      language: (languages[index] ?? languages[0]) === "logql" ? "logql" : "promql",
      legend: legends[index] ?? "",
    }),
  );
  return {
    queries: queries.filter(({ text }) => text.trim()).slice(0, QUERIES_MAX),
    type: params.get("type") ?? "",
    title: params.get("title") ?? "",
  };
}
