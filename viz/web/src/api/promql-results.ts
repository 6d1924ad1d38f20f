// How all views treat native histograms, warnings and infos in the results of the Prometheus API.

import type { ResultNotes } from "./types/prometheus";

/** The units of the rollups' resolutions, coarsest first. */
const ROLLUP_UNITS = ["hour", "minute"] as const;
export type RollupUnit = (typeof ROLLUP_UNITS)[number];

/** For every view that needs numbers. */
export const NATIVE_HISTOGRAM_ERROR =
  "The query returns native histograms, which only a heatmap can show. Apply histogram_quantile() or histogram_count().";

/** The broker stores a native histogram as one series for each value of `__bucket__`. */
export function isPublicLabel(name: string): boolean {
  return name !== "__bucket__";
}

/** Whether a warning of the API is about the query itself. All others mean that the result is incomplete. */
export function isRemark(warning: string): boolean {
  return /^PromQL (warning|info)\b/.test(warning);
}

/** Returns the infos which say that the results come from rollups, each once. */
export function approximationsOf(...responses: ResultNotes[]): string[] {
  const infos = responses.flatMap((response) => response.infos ?? []);
  return [...new Set(infos.filter((info) => coarsestRollup([info])))];
}

/** Returns the coarsest resolution that `infos` name, or undefined if the result is exact. */
export function coarsestRollup(infos: readonly string[]): RollupUnit | undefined {
  return ROLLUP_UNITS.find((unit) => infos.some((info) => info.startsWith(`approximated from 1-${unit} rollups`)));
}
