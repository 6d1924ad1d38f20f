// The line that tells an alert from the others of its name: its summary, or else its labels and its value.

import type { FiringAlert } from "./generated";
import type { Labels } from "./types/prometheus";

/** An alert, or an entry of the history. */
export interface AlertFacts {
  labels: Labels;
  summary: string;
  /** In Prometheus' notation, such as `9.5e+01`. */
  value?: string | null | undefined;
  chart_expression?: string | null | undefined;
}

/** These are shown beside the line. */
const SHOWN_ELSEWHERE = ["__name__", "alertname", "severity", "instance"];
const SHARED_LABELS_MAX = 6;
/** A sum of log lines, as a keyword rule has it. Only LogQL has a filter right after a selector. */
const LINE_COUNT = /^sum.*count_over_time\(\{.*\} ?[|!].*\]\)\)$/s;

/** The one line that says what is wrong. Rule files differ in what they call it. */
export function summaryOf({ annotations }: FiringAlert): string {
  return annotations["summary"] || annotations["title"] || annotations["message"] || annotations["description"] || "";
}

export function factsOf(alert: FiringAlert): AlertFacts {
  return {
    labels: alert.labels,
    summary: summaryOf(alert),
    value: alert.rule?.value,
    chart_expression: alert.rule?.chart_expression,
  };
}

/** The summary, followed by labels and the value unless it alone tells the alert from the others that are `listed`. */
export function alertText(alert: AlertFacts, listed: AlertFacts[] = []): string {
  const { labels, summary } = alert;
  const twins = listed.filter(
    (other) => other.summary === summary && ["alertname", "instance"].every((it) => other.labels[it] === labels[it]),
  );
  const names = new Set([alert, ...twins].flatMap((one) => Object.keys(one.labels)));
  const differing = [...names].filter((name) => twins.some((other) => other.labels[name] !== labels[name]));
  if (differing.length > 0) return joined(alert, pairs(labels, differing));
  if (summary) return summary;

  // The job is mostly the same everywhere, so it is the first to be left out.
  const own = ownNames(labels).sort((a, b) => Number(a === "job") - Number(b === "job"));
  return joined(alert, [...pairs(labels, own.slice(0, SHARED_LABELS_MAX)), own.length > SHARED_LABELS_MAX ? "…" : ""]);
}

/** The summary, all labels and the value, for where an alert is shown without the others. */
export function fullAlertText(alert: AlertFacts): string {
  return joined(alert, pairs(alert.labels, ownNames(alert.labels)));
}

/** A value with the digits that people read; empty if there is none. */
export function valueText(value: AlertFacts["value"]): string {
  const number = Number(value);
  if (!value || !Number.isFinite(number)) return value ?? "";
  return String(Math.abs(number) < 1000 ? Number(number.toPrecision(4)) : Math.round(number));
}

function joined(alert: AlertFacts, labels: string[]): string {
  return [alert.summary, labels.filter(Boolean).join(", "), valueWords(alert)].filter(Boolean).join(" · ");
}

function valueWords({ value, chart_expression: expression }: AlertFacts): string {
  if (!value) return "";
  const isLineCount = LINE_COUNT.test(expression ?? "") && expression?.split("count_over_time(").length === 2;
  if (!isLineCount) return `value ${valueText(value)}`;
  return `${valueText(value)} matching log ${Number(value) === 1 ? "line" : "lines"}`;
}

function ownNames(labels: Labels): string[] {
  return Object.keys(labels).filter((name) => !SHOWN_ELSEWHERE.includes(name));
}

function pairs(labels: Labels, names: string[]): string[] {
  return names.map((name) => `${name}=${labels[name] ?? '""'}`);
}
