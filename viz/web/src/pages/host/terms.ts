// A chart is a few terms and a finish. A term is evaluated twice, to the same numbers: by the broker
// over history (as PromQL) and here over the rows that come in live. The finish turns the keyed
// numbers of one moment into the lines of the chart.

import type { ChartHistory, ChartTerm } from "../../api/generated";
import { type DeviceChoice, filterTest, type LabelFilter } from "../../api/quantities";
import type { Reading } from "./rates";

export interface Term {
  /** Prefix of the keys this term gives: `key`, or `key|<label value>` when grouped. */
  key: string;
  metric: string;
  how: "rate" | "value";
  agg: "sum" | "avg" | "max";
  by?: string;
  where?: LabelFilter;
  /** Takes only the devices that make up the host's total. */
  total?: DeviceChoice;
  /** It is sampled less often than the rest of its chart, so a value also stands for later steps. Not with `by`. */
  isSlow?: boolean;
}

export type Moment = Map<string, number>;
export type Lines = Map<string, number | null>;
export type Finish = (moment: Moment) => Lines;

/** A value of a snapshot, which holds until the first live row with its metric. */
export interface StandIn {
  metric: string;
  key: string;
  value: number;
  untilMs: number;
}

/** Seconds since 1970, and for each line as many values. */
export interface Grid {
  times: number[];
  lines: Map<string, (number | null)[]>;
}

/** How far the value of a slow term reaches. It is the lookback of PromQL. */
const SLOW_REACH_MS = 300_000;
/** File systems are read every 5 s. */
const STAND_IN_MS = 7500;

/** As the broker takes it. */
export function historyTerm({ metric, how, agg, by, where, total }: Term): ChartTerm {
  return { metric: total ? `total:${metric}` : metric, how, agg, ...(by ? { by } : {}), ...(where ? { where } : {}) };
}

/** The terms over one live point's readings. */
export function evaluate(terms: readonly Term[], readings: ReadonlyMap<string, Reading[]>): Moment {
  const moment: Moment = new Map();
  for (const term of terms) {
    const counts = new Map<string, number>();
    for (const { labels, value } of selected(term, readings)) {
      if (value === null) continue;
      const key = keyOf(term, labels);
      const before = moment.get(key);
      const count = (counts.get(key) ?? 0) + 1;
      counts.set(key, count);
      moment.set(key, before === undefined ? value : fold(term.agg, before, value, count));
    }
  }
  return moment;
}

function selected({ metric, where, total }: Term, readings: ReadonlyMap<string, Reading[]>): Reading[] {
  const passes = where ? filterTest(where) : () => true;
  const all = (readings.get(metric) ?? []).filter(({ labels, value }) => value !== null && passes(labels));
  if (!total) return all;

  const marked = new Set(readings.get(total.marker)?.map(({ labels }) => labels["device"]));
  const tests = [(labels: Reading["labels"]) => marked.has(labels["device"]), ...total.filters.map(filterTest)];
  return tests.map((test) => all.filter(({ labels }) => test(labels))).find((chosen) => chosen.length > 0) ?? [];
}

export function keyOf(term: Term, labels: Record<string, string>): string {
  return term.by ? `${term.key}|${labels[term.by] ?? ""}` : term.key;
}

/** A chart's part of a snapshot, the lines of its terms in their order, finished. */
export function assemble(
  terms: readonly Term[],
  answer: readonly ChartHistory["terms"][number][],
  grid: Omit<ChartHistory, "terms">,
  finish: Finish,
): Grid {
  const times = Array.from({ length: grid.count }, (_, i) => (grid.from + i * grid.step) / 1000);
  const moments: Moment[] = times.map(() => new Map());
  terms.forEach((term, at) => {
    for (const [label, values] of Object.entries(answer[at] ?? {})) {
      const key = term.by ? `${term.key}|${label}` : term.key;
      const filled = term.isSlow ? fillGaps(values, Math.floor(SLOW_REACH_MS / grid.step)) : values;
      filled.forEach((value, i) => value !== null && moments[i]?.set(key, value));
    }
  });
  const lines: Grid["lines"] = new Map();
  moments.forEach((moment, i) => {
    if (moment.size === 0) return;
    for (const [name, value] of finish(moment)) {
      if (!lines.has(name)) lines.set(name, new Array<number | null>(grid.count).fill(null));
      lines.get(name)![i] = value;
    }
  });
  return { times, lines };
}

/** The newest values of the gauges in a chart's part of a snapshot, by their metric. */
export function lastGauges(
  terms: readonly Term[],
  answer: readonly ChartHistory["terms"][number][],
  nowMs: number,
): StandIn[] {
  return terms.flatMap((term, at) =>
    Object.entries(answer[at] ?? {}).flatMap(([label, values]) => {
      const value = (term.isSlow ? values : values.slice(-2)).filter((one) => one !== null).at(-1);
      const key = term.by ? `${term.key}|${label}` : term.key;
      const untilMs = nowMs + (term.isSlow ? SLOW_REACH_MS : STAND_IN_MS);
      return term.how === "value" && value !== undefined ? { metric: term.metric, key, value, untilMs } : [];
    }),
  );
}

/** Forgets the end of which nothing is known: live points belong there, whatever the clocks say. */
export function trimEnd(grid: Grid): void {
  const columns = [...grid.lines.values()];
  let count = grid.times.length;
  while (count > 0 && columns.every((values) => values[count - 1] === null)) count -= 1;
  if (columns.length === 0) count = 0;
  grid.times.length = count;
  for (const values of columns) values.length = count;
}

/** Puts a live point behind the grid, or in the place of an unfinished last one. */
export function append(grid: Grid, seconds: number, lines: Lines, replace: boolean): void {
  const last = grid.times.length - 1;
  const index = replace && last >= 0 ? last : last + 1;
  grid.times[index] = seconds;
  for (const [name, values] of grid.lines) values[index] = lines.get(name) ?? null;
  for (const [name, value] of lines) {
    if (grid.lines.has(name)) continue;
    const values = new Array<number | null>(index + 1).fill(null);
    values[index] = value;
    grid.lines.set(name, values);
  }
}

/** Forgets what lies before `seconds`. */
export function trim(grid: Grid, seconds: number): void {
  let count = 0;
  while (count < grid.times.length && grid.times[count]! < seconds) count += 1;
  if (count === 0) return;
  grid.times.splice(0, count);
  for (const values of grid.lines.values()) values.splice(0, count);
}

/** Repeats each value over the next `reach` steps without one, and the first value over the steps before it. */
function fillGaps(values: readonly (number | null)[], reach: number): (number | null)[] {
  let knownAt = values.findIndex((value) => value !== null);
  return values.map((value, at) => {
    if (value !== null) knownAt = at;
    return Math.abs(at - knownAt) <= reach ? (values[knownAt] ?? null) : null;
  });
}

function fold(agg: Term["agg"], before: number, value: number, count: number): number {
  if (agg === "max") return Math.max(before, value);
  return agg === "sum" ? before + value : before + (value - before) / count;
}
