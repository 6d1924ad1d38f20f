// Finds the processes and control groups that used the most CPU in a window.
//
// The agent reports a few dozen by name and sums the rest as "other", so together they add up to the host's total.
// One that was reported by name for only part of the window counts with that part.

import { hostSelector, queryRange, type Series } from "../../api/promql";
import type { TimeWindow } from "../../app/time-window";

export type ConsumerKind = "process" | "cgroup";

export interface Consumer {
  name: string;
  /** The parent control group, shown where there is room. */
  parent: string;
  /** The full name, for a tooltip. */
  detail: string;
  /** The mean over the window, in cores. */
  cpu: number | null;
  cpuTrend: (number | null)[];
  memory: number | null;
  disk: number | null;
  /** The sum of all that are not reported by name. */
  isOthers: boolean;
}

export interface Consumers extends Record<ConsumerKind, Consumer[]> {
  approximations: string[];
}

interface Usage {
  cpu: readonly Series[];
  memory: readonly Series[];
  disk: readonly Series[];
}

const SHOWN_MAX = 10;
const POINTS = 44;
/** A rate needs 2 samples, and the agent may report these only every 15 s. */
const RATE_SECONDS_MIN = 60;

export async function loadConsumers(
  instance: string,
  { from, to }: TimeWindow,
  signal: AbortSignal,
): Promise<Consumers> {
  const seconds = (to - from) / 1000;
  const step = Math.max(1, Math.ceil(seconds / POINTS));
  const load = (query: string) => queryRange(query, { start: from / 1000, end: to / 1000, step }, signal);
  const rate = (metric: string) => `rate(${hostSelector(metric, instance)}[${Math.max(RATE_SECONDS_MIN, 2 * step)}s])`;

  const [cpu, memory, read, written] = await Promise.all([
    load(rate("strobe_(process|cgroup)_cpu_seconds_total")),
    load(hostSelector("strobe_process_resident_bytes|strobe_cgroup_memory_bytes", instance)),
    load(rate("strobe_process_read_bytes_total|strobe_cgroup_io_read_bytes_total")),
    load(rate("strobe_process_written_bytes_total|strobe_cgroup_io_written_bytes_total")),
  ]);
  const times = Array.from({ length: Math.floor(seconds / step) + 1 }, (_, i) => from / 1000 + i * step);
  const usage = { cpu: cpu.series, memory: memory.series, disk: [...read.series, ...written.series] };
  return {
    process: topConsumers("process", times, usage),
    cgroup: topConsumers("cgroup", times, usage),
    approximations: [cpu, memory, read, written].flatMap((result) => result.approximations),
  };
}

/** The top consumers by CPU and then by memory, followed by the sum of the others. */
export function topConsumers(kind: ConsumerKind, times: readonly number[], usage: Usage): Consumer[] {
  const consumers = new Map<string, Consumer>();
  const forEachOf = (series: readonly Series[], apply: (consumer: Consumer, one: Series) => void) => {
    for (const one of series) {
      const name = one.labels[kind === "cgroup" ? "cgroup" : "comm"];
      if (name === undefined) continue;
      const key = JSON.stringify([name, one.labels["pid"]]);
      if (!consumers.has(key)) consumers.set(key, newConsumer(name, one.labels["pid"], times));
      apply(consumers.get(key)!, one);
    }
  };

  forEachOf(usage.cpu, (consumer, series) => {
    consumer.cpuTrend = valuesAt(times, series);
  });
  forEachOf(usage.memory, (consumer, { values }) => {
    consumer.memory = values.at(-1) ?? null;
  });
  forEachOf(usage.disk, (consumer, { values }) => {
    consumer.disk = (consumer.disk ?? 0) + (values.at(-1) ?? 0);
  });

  // The mean is over the time that has any samples: a host that was added a moment ago was not idle before.
  const all = [...consumers.values()];
  const coveredCount = times.filter((_, i) => all.some(({ cpuTrend }) => cpuTrend[i] !== null)).length;
  for (const consumer of all) {
    const known = consumer.cpuTrend.filter((value) => value !== null);
    if (known.length > 0) consumer.cpu = known.reduce((a, b) => a + b) / coveredCount;
  }

  const named = all.filter(({ isOthers }) => !isOthers).sort(byUsage);
  const others = all.filter(({ isOthers }) => isOthers);
  if (named.length === 0 && others.every(({ cpu }) => cpu === null)) return [];
  return [...named.slice(0, SHOWN_MAX), ...others];
}

function newConsumer(name: string, pid: string | undefined, times: readonly number[]): Consumer {
  const blank = { parent: "", cpu: null, cpuTrend: times.map(() => null), memory: null, disk: null, isOthers: false };
  if (pid !== undefined) return { ...blank, name: `${name} (${pid})`, detail: `${name}, process ${pid}` };
  if (name === "other") return { ...blank, name: "All others", detail: "", isOthers: true };

  const path = name.split("/").filter(Boolean);
  return { ...blank, name: path.at(-1) ?? name, parent: path.at(-2) ?? "", detail: name };
}

function byUsage(a: Consumer, b: Consumer): number {
  return (b.cpu ?? 0) - (a.cpu ?? 0) || (b.memory ?? 0) - (a.memory ?? 0) || a.name.localeCompare(b.name, "en");
}

function valuesAt(times: readonly number[], series: Series): (number | null)[] {
  const byMs = new Map(series.times.map((time, i) => [Math.round(time * 1000), series.values[i]!]));
  return times.map((time) => byMs.get(Math.round(time * 1000)) ?? null);
}
