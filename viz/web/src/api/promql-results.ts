// How all views treat native histograms and warnings in the results of the Prometheus API.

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
