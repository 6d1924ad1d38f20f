// The charts of the host page: the terms of each, and how they become lines.

import { BUSY_MODES, type DeviceChoice, DISKS, DISKS_SHOWN, FILESYSTEMS_SHOWN, LINKS } from "../../api/quantities";
import type { CardSpec } from "./chart-card";
import type { Finish, Lines, Moment, Term } from "./terms";
import { ARC_TERMS, reclaimableArc } from "./zfs-cache";

export interface ChartSpec extends CardSpec {
  terms: Term[];
  finish: Finish;
}

export interface ChartGroup {
  title: string;
  charts: ChartSpec[];
}

/** A host may have hundreds of containers' links, so they get no line of their own. */
const NOT_LINK = "lo|veth.*|cali.*|docker_gwbridge";

const rate = (key: string, metric: string, more: Partial<Term> = {}): Term => ({
  key,
  metric,
  how: "rate",
  agg: "sum",
  ...more,
});
const value = (key: string, metric: string, more: Partial<Term> = {}): Term => ({
  key,
  metric,
  how: "value",
  agg: "sum",
  ...more,
});

/** Each key under the name a person knows it by; what is absent stays absent. */
const named =
  (names: [key: string, name: string][]): Finish =>
  (moment) => {
    const lines: Lines = new Map();
    for (const [key, name] of names) if (moment.has(key)) lines.set(name, moment.get(key)!);
    return lines;
  };

/** The value part of every key `prefix|…`. */
const grouped = (moment: Moment, prefix: string): [string, number][] =>
  [...moment].filter(([key]) => key.startsWith(`${prefix}|`)).map(([key, v]) => [key.slice(prefix.length + 1), v]);

/** In above zero, out below: `<device> <in>` and `<device> <out>`, after the total unless one line is just that. */
const mirrored =
  (into: string, out: string): Finish =>
  (moment) => {
    const lines: Lines = new Map();
    const put = (name: string, inKey: string, outKey: string) => {
      const other = moment.get(outKey);
      lines.set(`${name} ${into}`, moment.get(inKey) ?? null);
      lines.set(`${name} ${out}`, other === undefined ? null : -other);
    };
    const devices = grouped(moment, "in").sort(byName);
    if (moment.has("total-in") && devices.length !== 1) put("Total", "total-in", "total-out");
    for (const [device] of devices) put(device, `in|${device}`, `out|${device}`);
    return lines;
  };

type Direction = [metric: string, word: string];

/** What goes in and out, by device and in total. */
const flow = (devices: Partial<Term>, total: DeviceChoice, into: Direction, out: Direction) => ({
  legendRows: 2 as const,
  mode: "mirrored" as const,
  terms: [
    rate("in", into[0], devices),
    rate("out", out[0], devices),
    rate("total-in", into[0], { total }),
    rate("total-out", out[0], { total }),
  ],
  finish: mirrored(into[1], out[1]),
});

const byName = (a: [string, number], b: [string, number]) => a[0].localeCompare(b[0], "en", { numeric: true });

const MODES: [string, string][] = [
  ["system", "System"],
  ["user", "User"],
  ["nice", "Nice"],
  ["irq", "IRQ"],
  ["softirq", "Soft IRQ"],
  ["steal", "Steal"],
  ["iowait", "I/O wait"],
];

const cores: Finish = (moment) => {
  const lines: Lines = new Map();
  for (const [cpu, busy] of grouped(moment, "busy").sort(byName)) lines.set(`Core ${cpu}`, Math.min(1, busy));
  return lines;
};

const memory: Finish = (moment) => {
  const total = moment.get("total");
  if (total === undefined) return new Map();
  const of = (key: string) => moment.get(key) ?? 0;

  // Kernels before 3.14 do not say what is available. The kernel's reserve is free, but not available.
  const kernelAvailable = moment.get("available") ?? of("free") + of("cached") + of("slab") + of("buffers");

  // The ARC is sampled less often, so the sum can be too high just after it has shrunk.
  const available = Math.min(total, kernelAvailable + reclaimableArc(moment));
  const free = Math.min(of("free"), available);
  return new Map([
    ["Used", total - available],
    ["Cache", available - free],
    ["Free", free],
  ]);
};

const swap: Finish = (moment) => {
  const total = moment.get("total");
  if (!total) return new Map();
  const free = moment.get("free") ?? 0;
  return new Map([
    ["Used", total - free],
    ["Free", free],
  ]);
};

const filesystems: Finish = (moment) => {
  const lines: Lines = new Map();
  for (const [mount, size] of grouped(moment, "size").sort(byName)) {
    const available = moment.get(`available|${mount}`);
    if (available === undefined) continue;
    const used = size - (moment.get(`free|${mount}`) ?? available);
    if (used + available > 0) lines.set(mount, used / (used + available));
  }
  return lines;
};

const NO_CPU = "This host reports no CPU times.";
const NO_DISK = "This host reports no disks.";
const NO_LINK = "This host has no network interface besides loopback.";

const disk = { by: "device", where: DISKS_SHOWN };
const link = { by: "device", where: { label: "device", not: true, pattern: NOT_LINK } };
const mount = { by: "mountpoint", agg: "max" as const, where: FILESYSTEMS_SHOWN };

export const GROUPS: readonly ChartGroup[] = [
  {
    title: "Processor",
    charts: [
      {
        id: "cpu",
        legendRows: 3,
        title: "CPU by mode",
        unit: "percent",
        mode: "stacked",
        atLeast: 1,
        emptyText: NO_CPU,
        description: "Share of total CPU time spent in each mode; the empty part is idle.",
        terms: [rate("mode", "node_cpu_seconds_total", { agg: "avg", by: "mode" })],
        finish: named(MODES.map(([mode, name]) => [`mode|${mode}`, name])),
      },
      {
        id: "cores",
        legendRows: 3,
        title: "CPU per core",
        unit: "percent",
        mode: "heat",
        atLeast: 1,
        emptyText: NO_CPU,
        description:
          "Utilisation of each core; one saturated core among idle ones suggests a single-threaded bottleneck.",
        terms: [
          rate("busy", "node_cpu_seconds_total", {
            by: "cpu",
            where: BUSY_MODES,
          }),
        ],
        finish: cores,
      },
      {
        id: "load",
        legendRows: 1,
        title: "Load",
        unit: "number",
        atLeast: 1,
        emptyText: "This host reports no load.",
        description:
          "Tasks running or waiting, averaged over 1, 5 and 15 minutes; compare it with the number of cores.",
        terms: [value("1", "node_load1"), value("5", "node_load5"), value("15", "node_load15")],
        finish: named([
          ["1", "1 minute"],
          ["5", "5 minutes"],
          ["15", "15 minutes"],
        ]),
      },
      {
        id: "pressure",
        legendRows: 1,
        title: "Pressure",
        unit: "percent",
        atLeast: 0.1,
        emptyText: "This kernel does not report pressure. It needs Linux 4.20 or later with PSI enabled.",
        description: "Share of time that tasks waited for CPU, memory or I/O; more than a few percent is noticeable.",
        terms: [
          rate("cpu", "node_pressure_cpu_waiting_seconds_total"),
          rate("memory", "node_pressure_memory_waiting_seconds_total"),
          rate("io", "node_pressure_io_waiting_seconds_total"),
        ],
        finish: named([
          ["cpu", "CPU"],
          ["memory", "Memory"],
          ["io", "I/O"],
        ]),
      },
    ],
  },
  {
    title: "Memory",
    charts: [
      {
        id: "memory",
        legendRows: 1,
        title: "Memory",
        unit: "bytes",
        mode: "stacked",
        emptyText: "This host reports no memory usage.",
        description: "Used memory is not available to programs; cache is reclaimed when they need it.",
        terms: [
          value("total", "node_memory_MemTotal_bytes"),
          value("free", "node_memory_MemFree_bytes"),
          value("available", "node_memory_MemAvailable_bytes"),
          value("buffers", "node_memory_Buffers_bytes"),
          value("cached", "node_memory_Cached_bytes"),
          value("slab", "node_memory_SReclaimable_bytes"),
          ...ARC_TERMS,
        ],
        finish: memory,
      },
      {
        id: "swap",
        legendRows: 1,
        title: "Swap",
        unit: "bytes",
        mode: "stacked",
        emptyText: "This host has no swap.",
        description: "Memory swapped out to disk; growing usage slows a host down, while a steady level does not.",
        terms: [value("total", "node_memory_SwapTotal_bytes"), value("free", "node_memory_SwapFree_bytes")],
        finish: swap,
      },
    ],
  },
  {
    title: "Disk",
    charts: [
      {
        id: "disk-throughput",
        title: "Disk throughput",
        unit: "bytes/s",
        emptyText: NO_DISK,
        description: "Bytes read (above zero) and written (below) by each device; the total covers physical disks.",
        ...flow(disk, DISKS, ["node_disk_read_bytes_total", "read"], ["node_disk_written_bytes_total", "written"]),
      },
      {
        id: "disk-iops",
        title: "Disk operations",
        unit: "per second",
        emptyText: NO_DISK,
        description: "Reads (above zero) and writes (below) of each device; the total covers physical disks.",
        ...flow(
          disk,
          DISKS,
          ["node_disk_reads_completed_total", "reads"],
          ["node_disk_writes_completed_total", "writes"],
        ),
      },
      {
        id: "disk-busy",
        legendRows: 2,
        title: "Disk busy",
        unit: "percent",
        atLeast: 1,
        emptyText: NO_DISK,
        description:
          "Share of time with at least one request in flight; disks that serve requests in parallel can do more at 100 %.",
        terms: [rate("busy", "node_disk_io_time_seconds_total", disk)],
        finish: (moment) =>
          new Map(
            grouped(moment, "busy")
              .sort(byName)
              .map(([name, v]) => [name, Math.min(1, v)]),
          ),
      },
      {
        id: "filesystems",
        legendRows: 2,
        title: "File systems",
        unit: "percent",
        atLeast: 1,
        emptyText: "This host reports no file systems.",
        description:
          "Usage of each mounted file system, as in df: blocks reserved for root count as neither used nor free.",
        terms: [
          value("size", "node_filesystem_size_bytes", mount),
          value("free", "node_filesystem_free_bytes", mount),
          value("available", "node_filesystem_avail_bytes", mount),
        ],
        finish: filesystems,
      },
    ],
  },
  {
    title: "Network",
    charts: [
      {
        id: "network",
        title: "Network throughput",
        unit: "bytes/s",
        emptyText: NO_LINK,
        description: "Bytes received (above zero) and sent (below) by each interface; the total counts each byte once.",
        ...flow(link, LINKS, ["node_network_receive_bytes_total", "in"], ["node_network_transmit_bytes_total", "out"]),
      },
      {
        id: "network-faults",
        legendRows: 2,
        title: "Network errors and drops",
        unit: "packets/s",
        atLeast: 1,
        emptyText: NO_LINK,
        description:
          "Packets lost to errors or full queues on the interfaces in the total; investigate anything above zero.",
        terms: [
          rate("re", "node_network_receive_errs_total", { total: LINKS }),
          rate("te", "node_network_transmit_errs_total", { total: LINKS }),
          rate("rd", "node_network_receive_drop_total", { total: LINKS }),
          rate("td", "node_network_transmit_drop_total", { total: LINKS }),
        ],
        finish: named([
          ["re", "Errors in"],
          ["te", "Errors out"],
          ["rd", "Drops in"],
          ["td", "Drops out"],
        ]),
      },
    ],
  },
  {
    title: "Kernel",
    charts: [
      {
        id: "switches",
        legendRows: 1,
        title: "Context switches and interrupts",
        unit: "per second",
        emptyText: "This host reports no context switches.",
        description: "Task switches and interrupts per second; a jump without more work suggests contention.",
        terms: [rate("switches", "node_context_switches_total"), rate("interrupts", "node_intr_total")],
        finish: named([
          ["switches", "Switches"],
          ["interrupts", "Interrupts"],
        ]),
      },
      {
        id: "processes",
        legendRows: 1,
        title: "Processes",
        unit: "number",
        atLeast: 2,
        emptyText: "This host reports no task counts.",
        description: "Tasks that are running or runnable, and tasks blocked on I/O.",
        terms: [value("running", "node_procs_running"), value("blocked", "node_procs_blocked")],
        finish: named([
          ["running", "Running"],
          ["blocked", "Blocked on I/O"],
        ]),
      },
    ],
  },
];

/** All terms of the host page, chart by chart. */
export const TERMS: readonly Term[] = GROUPS.flatMap((group) => group.charts.flatMap((chart) => chart.terms));

/** Every metric the host page watches. */
export const METRICS: readonly string[] = [
  ...new Set(TERMS.flatMap(({ metric, total }) => (total ? [metric, total.marker] : metric))),
];
