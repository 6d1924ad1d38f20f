// Evaluates several named PromQL expressions in few requests, for the tables whose columns they are.

import { type QueryRange, queryRange, type Series } from "./promql";

export interface Figures<Name extends string> {
  /** The series of each expression, with their own labels. */
  series: Record<Name, Series[]>;
  approximations: string[];
}

/** Tells the results apart. No stored series is expected to have it. */
const FIGURE_LABEL = "strobe_figure";
/** The broker allows a query 250 brackets and operators, and 64 KiB. */
const OPERATORS_MAX = 220;
const QUERY_LENGTH_MAX = 20_000;

/** Each of the series has one value. */
export function queryFiguresAt<Name extends string>(
  queries: Record<Name, string>,
  atMs: number,
  signal: AbortSignal,
): Promise<Figures<Name>> {
  return queryFigures(queries, { start: atMs / 1000, end: atMs / 1000, step: 1 }, signal);
}

export async function queryFigures<Name extends string>(
  queries: Record<Name, string>,
  range: QueryRange,
  signal: AbortSignal,
): Promise<Figures<Name>> {
  const names = Object.keys(queries) as Name[];
  const marked = names.map((name, index) => `label_replace(${queries[name]}, "${FIGURE_LABEL}", "${index}", "", "")`);
  const results = await Promise.all(joinQueries(marked).map((query) => queryRange(query, range, signal)));

  const series = Object.fromEntries(names.map((name) => [name, [] as Series[]])) as Record<Name, Series[]>;
  for (const one of results.flatMap((result) => result.series)) {
    const { [FIGURE_LABEL]: index, ...labels } = one.labels;
    series[names[Number(index)]!].push({ ...one, labels });
  }
  return { series, approximations: [...new Set(results.flatMap((result) => result.approximations))] };
}

/** The first value of each series by a key, without those that are not finite. Values of one key are combined. */
export function valuesBy(
  series: readonly Series[],
  keyOf: (labels: Series["labels"]) => string,
  combine: (a: number, b: number) => number = Math.max,
): Map<string, number> {
  const found = new Map<string, number>();
  for (const { labels, values } of series) {
    const value = values[0]!;
    if (!Number.isFinite(value)) continue;
    const before = found.get(keyOf(labels));
    found.set(keyOf(labels), before === undefined ? value : combine(before, value));
  }
  return found;
}

/** The values of a series at each step of `range`; null is a gap. */
export function valuesAtSteps({ times, values }: Series, { start, end, step }: QueryRange): (number | null)[] {
  const indexOf = (time: number) => Math.round((time - start) / step);
  const all = new Array<number | null>(indexOf(end) + 1).fill(null);
  values.forEach((value, at) => {
    if (Number.isFinite(value)) all[indexOf(times[at]!)] = value;
  });
  return all;
}

/** Joins the queries by `or`, into as few as the broker's limits allow. */
function joinQueries(queries: string[]): string[] {
  const joined: string[] = [];
  for (const query of queries) {
    const longer = `${joined.at(-1)} or ${query}`;
    if (joined.length > 0 && isWithinLimits(longer)) joined[joined.length - 1] = longer;
    else joined.push(query);
  }
  return joined;
}

/** It counts as crates/metrics/promql/src/parse.rs does. */
function isWithinLimits(query: string): boolean {
  const operators = query.replace(/"(\\.|[^"\\])*"/g, "").match(/[-([+*/%^<>=!@]|\b(or|and|unless|offset)\b/g) ?? [];
  return query.length <= QUERY_LENGTH_MAX && operators.length <= OPERATORS_MAX;
}
