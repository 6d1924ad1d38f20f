// Loads what each container used in a window, from the agent's series or those of a scraped cAdvisor.

import { type Figures, queryFiguresAt, valuesBy } from "../../api/figures";
import type { Labels } from "../../api/types/prometheus";
import type { TimeWindow } from "../../app/time-window";
import { assumedCoverage, type Coverage, loadCoverage, wholeRange } from "./coverage";

export interface ContainerUsage {
  instance: string;
  /** The container's name, or NAMESPACE/POD/CONTAINER. */
  title: string;
  /** The labels that identify it on its host across restarts. */
  labels: Labels;
  image: string;
  isRunning: boolean;
  /** The mean over the window, in cores. */
  cpu: number | null;
  cpuLimit: number | null;
  /** The share of its CPU quota's periods in which it was throttled. */
  throttled: number | null;
  /** The working set at the end of the window. */
  memory: number | null;
  memoryLimit: number | null;
  /** The mean of bytes a second in both directions. The containers of a pod all have the pod's. */
  network: number | null;
  restarts: number | null;
}

export interface ContainerList {
  containers: ContainerUsage[];
  coverage: Coverage;
  approximations: string[];
}

type UsageSeries = Figures<keyof ReturnType<typeof figureQueries>>["series"];

const IDENTITY = "instance, name, namespace, pod, container";

/** Has a series for each running container of the hosts that a label matcher selects. */
export function runningContainers(hosts: string): string {
  return `container_last_seen{${hosts},name!=""}`;
}

export async function loadContainers(hosts: string, window: TimeWindow, signal: AbortSignal): Promise<ContainerList> {
  // A container that fails at once has nothing but its restarts.
  const coverage = (await loadCoverage(runningContainers(hosts), window, signal)) ?? assumedCoverage(window);
  const { series, approximations } = await queryFiguresAt(figureQueries(hosts, coverage), coverage.to, signal);
  return { containers: joinUsage(series), coverage, approximations };
}

/** Unique in the fleet. */
export function containerKey({ instance, title }: Pick<ContainerUsage, "instance" | "title">): string {
  return `${title} ${instance}`;
}

function figureQueries(hosts: string, coverage: Coverage) {
  const named = `{${hosts},name!=""}`;

  // `max` counts a container once if both the agent and cAdvisor report it.
  const each = (query: string) => `max by (${IDENTITY}) (${query})`;
  const rate = (metric: string) =>
    `sum by (${IDENTITY}, job) (rate(container_${metric}_total${named}${wholeRange(coverage)}))`;
  return {
    running: `max by (${IDENTITY}, image) (${runningContainers(hosts)})`,
    restarts: each(`strobe_container_restarts_total{${hosts}}`),
    cpu: each(rate("cpu_usage_seconds")),
    cpuLimit: each(`(container_spec_cpu_quota${named} > 0) / container_spec_cpu_period${named}`),
    throttled: each(`${rate("cpu_cfs_throttled_periods")} / (${rate("cpu_cfs_periods")} > 0)`),
    memory: each(`container_memory_working_set_bytes${named}`),
    memoryLimit: each(`container_spec_memory_limit_bytes${named} > 0`),
    network: each(`${rate("network_receive_bytes")} + ${rate("network_transmit_bytes")}`),
  };
}

/** A container that has ended is listed for the CPU that it used, or for its restarts. A pod's sandbox is not listed. */
function joinUsage(series: UsageSeries): ContainerUsage[] {
  const running = new Set(series.running.map(({ labels }) => keyOf(labels)));
  const listed = new Map(
    [...series.restarts, ...series.cpu, ...series.running].map(({ labels }) => [keyOf(labels), labels]),
  );

  // Each restart in a pod begins new series. Their shares of the window add up, while their gauges overlap.
  const cpu = valuesBy(series.cpu, keyOf, (a, b) => a + b);
  const cpuLimit = valuesBy(series.cpuLimit, keyOf);
  const throttled = valuesBy(series.throttled, keyOf);
  const memory = valuesBy(series.memory, keyOf);
  const memoryLimit = valuesBy(series.memoryLimit, keyOf);
  const network = valuesBy(series.network, networkOwnerOf);
  const restarts = valuesBy(series.restarts, keyOf);

  return [...listed]
    .filter(([, labels]) => !isSandbox(labels))
    .map(([key, labels]) => {
      const { instance = "", image = "", name = "", ...workload } = labels;
      return {
        instance,
        title: titleOf(labels),
        labels: workload["pod"] ? workload : { name },
        image,
        isRunning: running.has(key),
        cpu: cpu.get(key) ?? null,
        cpuLimit: cpuLimit.get(key) ?? null,
        throttled: throttled.get(key) ?? null,
        memory: memory.get(key) ?? null,
        memoryLimit: memoryLimit.get(key) ?? null,
        network: network.get(networkOwnerOf(labels)) ?? null,
        restarts: restarts.get(key) ?? null,
      };
    });
}

function keyOf(labels: Labels): string {
  return containerKey({ instance: labels["instance"] ?? "", title: titleOf(labels) });
}

function titleOf({ name = "", namespace, pod, container = "" }: Labels): string {
  return pod ? `${namespace}/${pod}/${container}` : name;
}

function networkOwnerOf(labels: Labels): string {
  return keyOf({ ...labels, container: "" });
}

function isSandbox({ pod, container = "POD" }: Labels): boolean {
  return pod !== undefined && container === "POD";
}
