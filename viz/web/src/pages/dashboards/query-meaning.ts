// Guesses what a query measures, from the conventions for the names of metrics: its unit, and a title.

import { withoutStrings } from "../../dashboards/queries/data-sources";
import { matchersOf, replaceSelectors, selectorsOf } from "../../dashboards/queries/selectors";
import type { PanelQuery } from "./add-link";

const UNITS_BY_SUFFIX: [RegExp, string][] = [
  [/_bytes(_total|_sum)?$/, "bytes"],
  // These are points in time.
  [/(timestamp|_(boot|start|node)_time|^node_time|_created|_expiry)_seconds$/, ""],
  [/_seconds(_total|_sum)?$/, "s"],
  [/_milliseconds(_total|_sum)?$/, "ms"],
  [/_ratio$/, "percentunit"],
  [/_celsius$/, "celsius"],
  [/_hertz$/, "hertz"],
  [/_watts?$/, "watt"],
  [/_volts$/, "volt"],
];
const PER_SECOND = /\b(i?rate|deriv|bytes_rate)\s*\(/;
const QUANTILE = /\bhistogram_quantile\s*\(\s*([\d.]*)/;
const LABEL_LIST = /\b(by|without|on|ignoring|group_left|group_right)\s*\([^()]*\)/g;
/** The functions and operators whose result has the unit of their argument, apart from "per second". */
const KEEPS_UNIT =
  /^((sum|avg|min|max|last|quantile)(_over_time)?|topk|bottomk|sort(_desc)?|abs|clamp(_min|_max)?|i?rate|deriv|increase|i?delta|predict_linear|label_(replace|join)|histogram_quantile|or|offset)$/;
const AGGREGATIONS: Record<string, string> = { avg: "average", min: "minimum", max: "maximum", count: "number of" };
const TITLE_LENGTH_MAX = 80;

/** One of Grafana's units, or "" unless it is certain. A wrong unit is worse than none. */
export function guessUnit({ language, text }: PanelQuery): string {
  const code = withoutStrings(text);
  const isRate = PER_SECOND.test(code);
  if (language === "logql") {
    const countsBytes = /\bbytes_(rate|over_time)\b/.test(code) && !/[*/%^]|\bcount|\bbool\b/.test(code);
    return countsBytes ? (isRate ? "binBps" : "bytes") : "";
  }

  const outline = withoutStrings(replaceSelectors(text, language, () => "")).replace(LABEL_LIST, "");
  const words = outline.replace(/\[[^\]]*\]/g, "").match(/\b[a-z_]\w*/gi) ?? [];
  if (/[*/%^]/.test(outline) || !words.every((word) => KEEPS_UNIT.test(word))) return "";

  // A sum or a difference has one unit throughout, so one metric that names it is enough.
  const isQuantile = QUANTILE.test(code);
  const units = metricNames(text).map((name) => unitOfMetric(isQuantile ? name.replace(/_bucket$/, "") : name));
  const [unit = "", ...others] = new Set(units.filter(Boolean));
  if (others.length > 0) return "";
  if (isQuantile || !isRate) return unit;
  return unit === "bytes" ? "binBps" : "";
}

/** Such as "Network receive bytes per second by device". */
export function proposeTitle(queries: readonly PanelQuery[]): string {
  const subjects = queries.map((query) => (query.language === "logql" ? logSubject : metricSubject)(query.text));
  const title = [...new Set(subjects.filter(Boolean))].join(", ") || "new panel";
  const short = title.length > TITLE_LENGTH_MAX ? `${title.slice(0, TITLE_LENGTH_MAX).replace(/,? \S*$/, "")}…` : title;
  return short.charAt(0).toUpperCase() + short.slice(1);
}

function metricSubject(text: string): string {
  const [name] = metricNames(text);
  if (!name) return "";

  const code = withoutStrings(text);
  const words = name
    .replace(/^node_|_(total|bucket)$/g, "")
    .replace(/[_:.]+/g, " ")
    .replace(/\bcpu\b/, "CPU");
  const quantile = Number(QUANTILE.exec(code)?.[1]);
  if (quantile) return `${words} p${Number((100 * quantile).toFixed(3))}${grouping(code)}`;

  const aggregation = /^\s*(avg|min|max|count)\b/.exec(code)?.[1];
  const subject = aggregation ? `${AGGREGATIONS[aggregation]} ${words}` : words;
  return subject + (PER_SECOND.test(code) ? " per second" : "") + grouping(code);
}

function logSubject(text: string): string {
  const code = withoutStrings(text);
  const [selector] = selectorsOf(text, "logql");
  const source = selector && matchersOf(selector).find(({ operator }) => operator === "=");
  const measure = /\bbytes_(rate|over_time)\b/.test(code) ? "log bytes" : "log lines";
  return (
    measure + (source ? ` of ${source.value}` : "") + (PER_SECOND.test(code) ? " per second" : "") + grouping(code)
  );
}

function grouping(code: string): string {
  const labels = (/\bby\s*\(([^()]*)\)/.exec(code)?.[1]?.match(/\w+/g) ?? []).filter((label) => label !== "le");
  return labels.length > 0 ? ` by ${labels.join(" and ")}` : "";
}

function metricNames(text: string): string[] {
  return selectorsOf(text, "promql").flatMap((selector) => {
    const named = matchersOf(selector).find(({ label, operator }) => label === "__name__" && operator === "=");
    return selector.name || (named?.value ?? []);
  });
}

function unitOfMetric(name: string): string {
  return UNITS_BY_SUFFIX.find(([suffix]) => suffix.test(name))?.[1] ?? "";
}
