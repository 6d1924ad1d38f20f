// The charts that compare hosts, with one line per host. Their figures are those of the fleet table.

import type { ChartHistory } from "../../api/generated";
import { BUSY_MODES, DISKS_SHOWN, FILESYSTEMS_SHOWN, LINKS } from "../../api/quantities";
import type { TimeWindow } from "../../app/time-window";
import type { ChartData } from "../../charts/data";
import type { CardSpec } from "../host/chart-card";
import { loadHistory } from "../host/history";
import { assemble, type Moment, type Term } from "../host/terms";
import { ARC_TERMS, reclaimableArc } from "../host/zfs-cache";

export interface ComparedHost {
  id: string;
  name: string;
}

interface ComparisonSpec extends CardSpec {
  terms: Term[];
  /** NaN if the host has no value at this moment. */
  figure(moment: Moment): number;
}

/** The broker returns up to 2 points for each. */
const PIXELS = 300;
/** The samples of the newest step may still be on their way. */
const LATE_STEPS = 1;
const MOUNTS = { by: "mountpoint", agg: "max", where: FILESYSTEMS_SHOWN } as const;

const rate = (key: string, metric: string, more: Partial<Term> = {}): Term => ({
  key,
  metric,
  how: "rate",
  agg: "sum",
  ...more,
});
const gauge = (key: string, metric: string, more: Partial<Term> = {}): Term => ({
  ...rate(key, metric, more),
  how: "value",
});
const read = (moment: Moment, key: string) => moment.get(key) ?? Number.NaN;
const highest = (moment: Moment) => Math.max(...moment.values());

export const COMPARISONS: readonly ComparisonSpec[] = [
  {
    id: "cpu",
    title: "CPU busy",
    description: "Share of CPU time that is neither idle nor I/O wait.",
    unit: "percent",
    atLeast: 1,
    terms: [rate("busy", "node_cpu_seconds_total", { where: BUSY_MODES }), rate("all", "node_cpu_seconds_total")],
    figure: (moment) => read(moment, "busy") / read(moment, "all"),
  },
  {
    id: "memory",
    title: "Memory used",
    description: "Share of memory that is not available to programs.",
    unit: "percent",
    atLeast: 1,
    terms: [
      gauge("available", "node_memory_MemAvailable_bytes"),
      gauge("total", "node_memory_MemTotal_bytes"),
      ...ARC_TERMS,
    ],
    figure: (moment) => Math.max(0, 1 - (read(moment, "available") + reclaimableArc(moment)) / read(moment, "total")),
  },
  {
    id: "load",
    title: "Load",
    description: "Tasks running or waiting, averaged over 1 minute.",
    unit: "number",
    atLeast: 1,
    terms: [gauge("load", "node_load1")],
    figure: highest,
  },
  {
    id: "pressure",
    title: "Pressure",
    description: "Share of time that tasks waited for CPU, memory or I/O, whichever is highest.",
    unit: "percent",
    atLeast: 0.1,
    terms: ["cpu", "memory", "io"].map((name) => rate(name, `node_pressure_${name}_waiting_seconds_total`)),
    figure: highest,
  },
  {
    id: "disk-busy",
    title: "Disk busy",
    description: "Share of time that the busiest disk had a request in flight.",
    unit: "percent",
    atLeast: 1,
    terms: [rate("busy", "node_disk_io_time_seconds_total", { agg: "max", where: DISKS_SHOWN })],
    figure: (moment) => Math.min(1, read(moment, "busy")),
  },
  {
    id: "disk-full",
    title: "Disk full",
    description: "Share of the fullest file system that is used.",
    unit: "percent",
    atLeast: 1,
    terms: ["size", "free", "avail"].map((name) => gauge(name, `node_filesystem_${name}_bytes`, MOUNTS)),
    figure: fullestFileSystem,
  },
  {
    id: "network-in",
    title: "Network in",
    description: "Bytes received by the network cards.",
    unit: "bytes/s",
    terms: [rate("in", "node_network_receive_bytes_total", { total: LINKS })],
    figure: highest,
  },
  {
    id: "network-out",
    title: "Network out",
    description: "Bytes sent by the network cards.",
    unit: "bytes/s",
    terms: [rate("out", "node_network_transmit_bytes_total", { total: LINKS })],
    figure: highest,
  },
];

/** Returns the data of each of `COMPARISONS`. `hosts` is not empty. */
export async function loadComparisons(
  hosts: ComparedHost[],
  window: TimeWindow,
  signal: AbortSignal,
): Promise<ChartData[]> {
  const terms = COMPARISONS.flatMap((spec) => spec.terms);
  const load = ({ id }: ComparedHost) => loadHistory({ hostId: id, window, pixels: PIXELS, terms }, signal);
  const loaded = await Promise.all(hosts.map(load));

  const histories = loaded.map(({ history }) => history);
  const approximations = [...new Set(loaded.flatMap((one) => one.approximations))];
  return combine(hosts, histories).map((chart) => ({ ...chart, approximations }));
}

/** Hosts may sample at different intervals, so their lines are put on the coarsest of their grids. */
export function combine(hosts: ComparedHost[], histories: ChartHistory[]): ChartData[] {
  const grid = histories.reduce((a, b) => (b.count > 0 && (b.step > a.step || a.count === 0) ? b : a));
  const timesMs = Array.from({ length: grid.count }, (_, i) => grid.from + i * grid.step);

  let firstTerm = 0;
  return COMPARISONS.map(({ terms, figure }) => {
    const lines = histories.map((history, i) => {
      const answer = history.terms.slice(firstTerm, firstTerm + terms.length);
      const own = assemble(terms, answer, history, (moment) => new Map([["", figure(moment)]])).lines.get("");
      const values = timesMs.map((ms) => own?.[Math.round((ms - history.from) / history.step)] ?? null);
      const line = { name: hosts[i]!.name, values: values.map((value) => (Number.isFinite(value) ? value : null)) };
      return hasEnded(own ?? [], history) ? { ...line, hasEnded: true } : line;
    });
    firstTerm += terms.length;
    return { times: timesMs.map((ms) => ms / 1000), lines };
  });
}

/** Whether the host was silent at the end of the window. One that ends in the future ends now. */
function hasEnded(values: (number | null)[], { from, step, count, now_ms }: ChartHistory): boolean {
  const newest = Math.min(count - 1, Math.floor((now_ms - from) / step));
  return values.slice(Math.max(0, newest - LATE_STEPS)).every((value) => !Number.isFinite(value));
}

function fullestFileSystem(moment: Moment): number {
  const mounts = [...moment.keys()].filter((key) => key.startsWith("size|")).map((key) => key.slice("size|".length));
  const shares = mounts.map((mount) => {
    const available = read(moment, `avail|${mount}`);
    const used = read(moment, `size|${mount}`) - (moment.get(`free|${mount}`) ?? available);
    return used / (used + available);
  });
  return Math.max(...shares.filter(Number.isFinite));
}
