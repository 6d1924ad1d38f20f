// Adds the matchers of ad hoc filters to every selector of a query.

import type { ScopedFilter } from "../variables/scope";
import type { Language } from "./data-sources";
import { replaceSelectors } from "./selectors";

export const FILTER_OPERATORS = ["=", "!=", "=~", "!~"];

export function addFilters(expr: string, language: Language, filters: readonly ScopedFilter[]): string {
  const added = filters
    .filter((filter) => filter.language === language)
    .map(({ key, operator, value }) => `${key}${operator}${JSON.stringify(value)}`)
    .join(",");
  if (!added) return expr;

  return replaceSelectors(expr, language, ({ text, matchers }) => {
    const name = text.slice(0, text.length - matchers.length);
    return /^(\{\s*\})?$/.test(matchers) ? `${name}{${added}}` : `${name}{${added},${matchers.slice(1)}`;
  });
}
