// Evaluates several named PromQL expressions in one request, for the tables whose columns they are.

import { type QueryRange, queryRange, type Series } from "./promql";

export interface Figures<Name extends string> {
  /** The series of each expression, with their own labels. */
  series: Record<Name, Series[]>;
  approximations: string[];
}

/** Tells the results apart. No stored series is expected to have it. */
const FIGURE_LABEL = "strobe_figure";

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
  const result = await queryRange(marked.join(" or "), range, signal);

  const series = Object.fromEntries(names.map((name) => [name, [] as Series[]])) as Record<Name, Series[]>;
  for (const one of result.series) {
    const { [FIGURE_LABEL]: index, ...labels } = one.labels;
    series[names[Number(index)]!].push({ ...one, labels });
  }
  return { series, approximations: result.approximations };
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
