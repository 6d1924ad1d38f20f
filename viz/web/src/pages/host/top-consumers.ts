// Names what used the most of each resource of a host. A process says the most, then a container, then a service.
//
// The agent names only some of each kind, and no process that lives for seconds. The top one of a kind is blamed only
// if the named ones together explain at least half of the use.

import { format, percent } from "../../ui/format";
import { highest } from "../../ui/ranked/ranking";
import { consumerTitle } from "./busiest";
import type { Consumer, ConsumerKind, Consumers } from "./consumers";
import { type ContainerUsage, containerKey } from "./container-usage";
import type { HostUsage } from "./use-usage";

export interface TopConsumer {
  title: string;
  amount: string;
  /** The name of its table, and the key of its row there. Absent if it has none, as for a device. */
  row?: { table: string; key: string };
}

type Resource = "cpu" | "memory" | "disk" | "network";

const KINDS = ["process", "cgroup"] as const;

/** `hostTraffic` is the mean of the host's bytes a second, in both directions. */
export function topConsumers(usage: HostUsage, hostTraffic = 0): Record<Resource, TopConsumer | undefined> {
  const topOf = (
    kind: ConsumerKind,
    read: (row: Consumer) => number | null,
    print: (value: number, row: Consumer) => string,
  ) => {
    const [top] = highest(usage[kind].data?.named ?? [], 1, read);
    return (
      top && { title: consumerTitle(kind, top), amount: print(read(top)!, top), row: { table: kind, key: top.name } }
    );
  };
  const topContainer = (read: (row: ContainerUsage) => number | null, print: (value: number) => string) => {
    const [top] = highest(usage.containers.data?.containers ?? [], 1, read);
    return top && { title: top.title, amount: print(read(top)!), row: { table: "container", key: containerKey(top) } };
  };

  const cpu = (row: Consumer | ContainerUsage) => row.cpu;
  const peak = (row: Consumer) => row.memoryPeak;
  const disk = (row: Consumer) => row.disk;
  const bytes = (value: number) => format(value, "bytes");
  const atPeak = (value: number) => `${bytes(value)} at its peak`;
  const rate = (value: number) => format(value, "bytes/s");

  // A process with a single sample competes with its total, spread over the window.
  const { from = 0, to = 0 } = usage.process.data?.coverage ?? {};
  const meanIo = (row: Consumer) => (row.diskBytes ? (row.diskBytes * 1000) / (to - from) : row.disk);

  // Control groups of version 1 have no remainder of I/O, so the total is taken from the kind that has seen more.
  const namedIo = (kind: ConsumerKind, read = disk) => sum(usage[kind].data?.named ?? [], read);
  const totalIo = Math.max(...KINDS.map((kind) => namedIo(kind) + (usage[kind].data?.others?.disk ?? 0)));
  const ioKind = KINDS.find((kind) => explains(namedIo(kind, meanIo), totalIo));
  const topIo = (kind: ConsumerKind) =>
    topOf(kind, meanIo, (value, { diskBytes }) => (diskBytes ? `${bytes(diskBytes)} in total` : rate(value)));
  const containerTraffic = sum(usage.containers.data?.containers ?? [], (row) => row.network);

  return {
    cpu:
      unnamedCpu(usage.process.data) ??
      topOf("process", cpu, cores) ??
      topContainer(cpu, cores) ??
      topOf("cgroup", cpu, cores),
    memory: topOf("process", peak, atPeak) ?? topContainer((row) => row.memory, bytes) ?? topOf("cgroup", peak, atPeak),
    disk: ioKind ? topIo(ioKind) : { title: "Unknown process", amount: rate(totalIo - namedIo("process")) },
    network: explains(containerTraffic, hostTraffic) ? topContainer((row) => row.network, rate) : undefined,
  };
}

function unnamedCpu(processes: Consumers | null | undefined): TopConsumer | undefined {
  const unnamed = processes?.others?.cpu ?? 0;
  const named = sum(processes?.named ?? [], ({ cpu }) => cpu);
  return explains(named, named + unnamed) ? undefined : { title: "Brief or small processes", amount: cores(unnamed) };
}

function explains(named: number, total: number): boolean {
  return named >= total / 2;
}

function sum<Row>(rows: readonly Row[], read: (row: Row) => number | null): number {
  return rows.reduce((total, row) => total + (read(row) ?? 0), 0);
}

function cores(value: number): string {
  return `${percent(value)} of a core`;
}
