// Loads the terms of a host's charts over a window, on one grid of times.

import { postJson } from "../../api/client";
import { now } from "../../api/clock";
import { queryFigures, queryFiguresAt, valuesAtSteps } from "../../api/figures";
import type { ChartHistory } from "../../api/generated";
import type { QueryRange } from "../../api/promql";
import { approximationsOf } from "../../api/promql-results";
import { instanceOfId } from "../../app/links";
import type { TimeWindow } from "../../app/time-window";
import { loadCoverage } from "./coverage";
import { HOST_METRIC } from "./scraped";
import { hostMatchers, type TermScope, termQuery } from "./term-query";
import { historyTerm, type Term } from "./terms";

export interface HistoryRequest {
  hostId: string;
  window: TimeWindow;
  /** The width of a chart. */
  pixels: number;
  terms: readonly Term[];
}

export interface LoadedHistory {
  history: ChartHistory;
  approximations: string[];
}

/** A sample stands until the next is overdue. A rate also needs the one before it. */
const LOOKBACK_INTERVALS = { value: 1.5, rate: 2.5 };

export async function loadHistory(request: HistoryRequest, signal: AbortSignal): Promise<LoadedHistory> {
  const { hostId, window, pixels, terms } = request;
  const instance = instanceOfId(hostId);
  if (instance !== null) return loadScrapedHistory(instance, request, signal);

  const time = { from_ms: Math.round(window.from), to_ms: Math.round(window.to) };
  const body = { host: hostId, ...time, pixels, terms: terms.map(historyTerm) };
  const response = await postJson("/api/strobe/v1/history", body, signal);
  return { history: response.data, approximations: approximationsOf(response) };
}

/** Evaluates terms at `steps`, with the result in the form of the history route. */
export async function queryTerms(
  terms: readonly Term[],
  scopeOf: (term: Term) => TermScope,
  steps: QueryRange,
  signal: AbortSignal,
): Promise<LoadedHistory> {
  const queries = Object.fromEntries(terms.map((term, index) => [index, termQuery(term, scopeOf(term))]));
  const { series, approximations } = await queryFigures(queries, steps, signal);
  const lines = terms.map(({ by = "" }, index) =>
    Object.fromEntries(series[index]!.map((one) => [one.labels[by] ?? "", valuesAtSteps(one, steps)])),
  );

  const step = steps.step * 1000;
  const count = Math.round((steps.end - steps.start) / steps.step) + 1;
  const history = { now_ms: now(), from: steps.start * 1000, step, count, interval_ms: step, terms: lines };
  return { history, approximations };
}

/** Steps of `stepMs` that end with the window, so that the newest samples count. */
export function stepsUpTo({ from, to }: TimeWindow, stepMs: number): QueryRange {
  const endMs = Math.round(Math.max(from, Math.min(to, now())));
  const startMs = endMs - Math.floor((endMs - from) / stepMs) * stepMs;
  return { start: startMs / 1000, end: endMs / 1000, step: stepMs / 1000 };
}

async function loadScrapedHistory(
  instance: string,
  { window, pixels, terms }: HistoryRequest,
  signal: AbortSignal,
): Promise<LoadedHistory> {
  const selector = `${HOST_METRIC}{instance=${JSON.stringify(instance)}}`;
  const coverage = await loadCoverage(selector, window, signal);
  if (!coverage) {
    const grid = { now_ms: now(), from: window.from, step: 1000, count: 0, interval_ms: 1000 };
    return { history: { ...grid, terms: terms.map(() => ({})) }, approximations: [] };
  }

  // If 2 jobs scrape the host, a sum over both would count everything twice.
  const jobs = `last_over_time(${selector}[${coverage.to - coverage.from}ms])`;
  const { series } = await queryFiguresAt({ jobs }, coverage.to, signal);
  const job = series.jobs.map(({ labels }) => labels["job"]).sort()[0];

  const { intervalMs } = coverage;
  const stepMs = Math.max(intervalMs, Math.ceil((window.to - window.from) / pixels / 1000) * 1000);
  const scopeOf = ({ how }: Term): TermScope => ({
    matchers: hostMatchers({ instance, job }),
    rangeFunction: rangeFunctionOf(how, stepMs === intervalMs),
    rangeMs: Math.max(stepMs, Math.round(LOOKBACK_INTERVALS[how] * intervalMs)),
  });
  const { history, approximations } = await queryTerms(terms, scopeOf, stepsUpTo(window, stepMs), signal);
  return { history: { ...history, interval_ms: intervalMs }, approximations };
}

function rangeFunctionOf(how: Term["how"], isStepOneSample: boolean): string {
  if (how === "rate") return isStepOneSample ? "irate" : "rate";
  return isStepOneSample ? "last_over_time" : "avg_over_time";
}
