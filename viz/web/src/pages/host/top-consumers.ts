// Names what used the most of each resource of a host. A process says the most, then a container, then a service.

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

export function topConsumers(usage: HostUsage): Record<"cpu" | "memory" | "disk" | "network", TopConsumer | undefined> {
  const topOf = (kind: ConsumerKind, read: (row: Consumer) => number | null, print: (value: number) => string) => {
    const [top] = highest(usage[kind].data?.named ?? [], 1, read);
    return top && { title: consumerTitle(kind, top), amount: print(read(top)!), row: { table: kind, key: top.name } };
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
  return {
    cpu:
      unnamedCpu(usage.process.data) ??
      topOf("process", cpu, cores) ??
      topContainer(cpu, cores) ??
      topOf("cgroup", cpu, cores),
    memory: topOf("process", peak, atPeak) ?? topContainer((row) => row.memory, bytes) ?? topOf("cgroup", peak, atPeak),
    disk: topOf("process", disk, rate) ?? topOf("cgroup", disk, rate),
    network: topContainer((row) => row.network, rate),
  };
}

/** The agent names no process that lives only for seconds, as in a build. Then the top one by name is not to blame. */
function unnamedCpu(processes: Consumers | null | undefined): TopConsumer | undefined {
  const unnamed = processes?.others?.cpu ?? 0;
  const named = processes?.named.reduce((sum, { cpu }) => sum + (cpu ?? 0), 0) ?? 0;
  return unnamed > named ? { title: "Brief or small processes", amount: cores(unnamed) } : undefined;
}

function cores(value: number): string {
  return `${percent(value)} of a core`;
}
