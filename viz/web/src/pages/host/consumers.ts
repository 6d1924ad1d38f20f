// Loads what the processes or the control groups of a host used in a window. Processes of one name are summed.
//
// The agent reports a few dozen by name and sums the rest as "other", so together they add up to the host's total.
// One that was reported by name for only part of the window counts with that part.

import { queryFigures, queryFiguresAt, valuesAtSteps, valuesBy } from "../../api/figures";
import type { Series } from "../../api/promql";
import type { TimeWindow } from "../../app/time-window";
import { type Coverage, loadCoverage, stepRange, stepsOf, wholeRange } from "./coverage";

export type ConsumerKind = "process" | "cgroup";

export interface Consumer {
  /** The name of the processes, or the path of the control group. */
  name: string;
  pids: string[];
  /** The mean over the window, in cores. */
  cpu: number | null;
  /** All CPU time since it started. It is known from one sample, while the mean needs two. */
  cpuSeconds?: number | undefined;
  cpuTrend: (number | null)[];
  /** The share of its CPU quota's periods in which it was throttled. */
  throttled: number | null;
  /** At the end of the window. */
  memory: number | null;
  memoryPeak: number | null;
  memoryLimit: number | null;
  /** The mean of bytes read and written a second. */
  disk: number | null;
  /** All bytes read and written by processes that began in the window and have no mean. "other" includes them. */
  diskBytes?: number | undefined;
}

export interface Consumers {
  named: Consumer[];
  /** What the agent does not report by name. */
  others: Consumer | undefined;
  coverage: Coverage;
  approximations: string[];
}

/** The label that names a consumer, and its metrics. */
export const CONSUMER_SERIES = {
  process: {
    label: "comm",
    cpu: "strobe_process_cpu_seconds_total",
    memory: "strobe_process_resident_bytes",
    read: "strobe_process_read_bytes_total",
    written: "strobe_process_written_bytes_total",
  },
  cgroup: {
    label: "cgroup",
    cpu: "strobe_cgroup_cpu_seconds_total",
    memory: "strobe_cgroup_memory_bytes",
    read: "strobe_cgroup_io_read_bytes_total",
    written: "strobe_cgroup_io_written_bytes_total",
  },
};

const OTHERS = "other";
const TREND_POINTS = 44;
const PEAK_POINTS = 200;

/** Returns null if the host reported none of this kind in the window. */
export async function loadConsumers(
  kind: ConsumerKind,
  instance: string,
  window: TimeWindow,
  signal: AbortSignal,
): Promise<Consumers | null> {
  const { label, cpu } = CONSUMER_SERIES[kind];
  const host = `{instance=${JSON.stringify(instance)}}`;
  const coverage = await loadCoverage(cpu + host, window, signal);
  if (!coverage) return null;

  const steps = stepsOf(coverage, TREND_POINTS);
  const [{ series, approximations }, trends, briefIo] = await Promise.all([
    queryFiguresAt(figureQueries(kind, host, coverage), coverage.to, signal),
    queryFigures({ cpu: `sum by (${label}) (rate(${cpu}${host}${stepRange(coverage, steps)}))` }, steps, signal),
    // Its code is kept out of the page's first load.
    kind === "process" ? import("./brief-io").then((io) => io.loadBriefIo(instance, coverage, signal)) : undefined,
  ]);

  const nameOf = (labels: Series["labels"]) => labels[label] ?? "";
  const cpus = valuesBy(series.cpu, nameOf);
  const cpuSeconds = valuesBy(series.members, nameOf, (a, b) => a + b);
  const throttled = valuesBy(series.throttled, nameOf);
  const memories = valuesBy(series.memory, nameOf);
  const peaks = valuesBy([...series.memory, ...series.peakOfOne, ...series.peakOfSum], nameOf);
  const limits = valuesBy(series.memoryLimit, nameOf);
  const disks = valuesBy([...series.read, ...series.written], nameOf, (a, b) => a + b);
  const cpuTrends = new Map(trends.series.cpu.map((one) => [nameOf(one.labels), valuesAtSteps(one, steps)]));

  const all = [...pidsByName(series.members, nameOf)].map(([name, pids]) => ({
    name,
    pids,
    cpu: cpus.get(name) ?? null,
    cpuSeconds: cpuSeconds.get(name),
    cpuTrend: cpuTrends.get(name) ?? [],
    throttled: throttled.get(name) ?? null,
    memory: memories.get(name) ?? null,
    memoryPeak: peaks.get(name) ?? null,
    memoryLimit: limits.get(name) ?? null,
    disk: disks.get(name) ?? null,
    diskBytes: disks.has(name) ? undefined : briefIo?.get(name),
  }));
  const others = all.find(({ name }) => name === OTHERS);
  return { named: all.filter((one) => one !== others), others, coverage, approximations };
}

/** Adds consumers up. Their peaks were at different times, and their limits are their own, so the sum has neither. */
export function sumConsumers(consumers: readonly Consumer[]): Consumer {
  const sum = (read: (consumer: Consumer) => number | null | undefined) => {
    const known = consumers.flatMap((consumer) => read(consumer) ?? []);
    return known.length > 0 ? known.reduce((a, b) => a + b) : null;
  };
  const pointCount = consumers.reduce((most, { cpuTrend }) => Math.max(most, cpuTrend.length), 0);
  return {
    name: OTHERS,
    pids: [],
    cpu: sum(({ cpu }) => cpu),
    cpuTrend: Array.from({ length: pointCount }, (_, at) => sum(({ cpuTrend }) => cpuTrend[at])),
    throttled: null,
    memory: sum(({ memory }) => memory),
    memoryPeak: null,
    memoryLimit: null,
    disk: sum(({ disk }) => disk),
  };
}

function figureQueries(kind: ConsumerKind, host: string, coverage: Coverage) {
  const { label, cpu, memory, read, written } = CONSUMER_SERIES[kind];
  const range = wholeRange(coverage);
  const rate = (metric: string) => `sum by (${label}) (rate(${metric}${host}${range}))`;
  const memorySum = `sum by (${label}) (${memory}${host})`;
  const peakStepMs = Math.max(coverage.intervalMs, stepsOf(coverage, PEAK_POINTS).step * 1000);

  return {
    members: `max by (${label}, pid) (last_over_time(${cpu}${host}${range}))`,
    cpu: rate(cpu),
    memory: memorySum,
    read: rate(read),
    written: rate(written),

    // The peak of a sum is known only at steps, and one process may have been higher between them.
    peakOfSum: `max_over_time(${memorySum}[${coverage.to - coverage.from}ms:${peakStepMs}ms])`,
    peakOfOne: `max by (${label}) (max_over_time(${memory}${host}${range}))`,

    // Only control groups have these, so they are empty for processes.
    memoryLimit: `max by (${label}) (strobe_${kind}_memory_limit_bytes${host})`,
    throttled: `${rate(`strobe_${kind}_cpu_throttled_periods_total`)} / ${rate(`strobe_${kind}_cpu_periods_total`)}`,
  };
}

function pidsByName(members: Series[], nameOf: (labels: Series["labels"]) => string): Map<string, string[]> {
  const pids = new Map<string, string[]>();
  for (const { labels } of members) {
    if (!pids.has(nameOf(labels))) pids.set(nameOf(labels), []);
    if (labels["pid"]) pids.get(nameOf(labels))!.push(labels["pid"]);
  }
  return pids;
}
