// Narrows a series selector to one label value.

import { matchersOf, selectorsOf } from "../../dashboards/queries/selectors";

export const METRIC_LABEL = "__name__";

/** Adds `label="value"` to a selector that is valid or empty. Returns null if the selector already requires that. */
export function narrowed(selector: string, label: string, value: string): string | null {
  const [{ name, matchers } = { name: selector, matchers: "" }] = selectorsOf(selector, "promql");
  const added = `${/^[a-z_]\w*$/i.test(label) ? label : JSON.stringify(label)}=${JSON.stringify(value)}`;

  // PromQL rejects a metric name that is given both before and inside the braces.
  if (name && label === METRIC_LABEL) return null;
  if (matchersOf({ matchers }).some(({ text }) => text === added)) return null;

  const existing = matchers.slice(1, -1).replace(/,?\s*$/, "");
  return `${name}{${existing && `${existing}, `}${added}}`;
}

/** Splits `label=value`. The API quotes neither part and both may contain `=`, so a known label decides. */
export function splitPair(pair: string, labels: ReadonlySet<string>): [label: string, value: string] {
  const at = [...pair.matchAll(/=/g)].find(({ index }) => labels.has(pair.slice(0, index)))?.index ?? pair.indexOf("=");
  return [pair.slice(0, at), pair.slice(at + 1)];
}
