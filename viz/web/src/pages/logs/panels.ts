// The dashboard panels that show a search's count and its top values.

import { codeTokens, quote, unquote } from "../../ui/query-editor/tokens";
import type { PanelOffer } from "../dashboards/add-link";
import type { FieldName } from "./filters";
import { lineCount, queryWithField, type SearchParts } from "./search";

const PANEL_VALUES_MAX = 10;

export function countPanel(query: string): PanelOffer {
  // Without a line there is no series, and the panel would show no number.
  const text = `sum(${panelCount(query)}) or vector(0)`;
  return { type: "stat", title: "Matching log lines", queries: [{ language: "logql", text, legend: "Lines" }] };
}

export function topPanel(search: SearchParts, field: FieldName): PanelOffer {
  const { name } = field;
  const text = `sort_desc(topk(${PANEL_VALUES_MAX}, sum by (${name}) (${panelCount(queryWithField(search, field))})))`;
  const title = `Log lines by ${name}`;
  return { type: "bargauge", title, queries: [{ language: "logql", text, legend: `{{${name}}}` }] };
}

function panelCount(query: string): string {
  return lineCount(withoutVariables(query), "$__auto");
}

/** A dashboard would read `$host` or `[[host]]` in a string as its variable, so their first character is escaped. */
function withoutVariables(query: string): string {
  const reference = /\$(?=[\w{])|\[(?=\[\w)/g;
  const hexEscape = (character: string) => `\\x${character.charCodeAt(0).toString(16)}`;
  return codeTokens(query).reduceRight((escaped, { kind, text, from, to }) => {
    if (kind !== "string" || text.search(reference) < 0) return escaped;
    const literal = text.startsWith("`") ? quote(unquote(text) ?? "") : text;
    return escaped.slice(0, from) + literal.replace(reference, hexEscape) + escaped.slice(to);
  }, query);
}
