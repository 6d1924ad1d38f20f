// Loads what each container used in a window, from the agent's series or those of a scraped cAdvisor.

import { type Figures, queryFiguresAt, valuesBy } from "../../api/figures";
import type { Labels } from "../../api/types/prometheus";
import type { TimeWindow } from "../../app/time-window";
import { assumedCoverage, type Coverage, loadCoverage, wholeRange } from "./coverage";
import { type ContainerStatus, loadPodStates, type PodState, podsOn } from "./pod-states";

export interface ContainerUsage {
  /** Empty for a pod that has no node yet. */
  instance: string;
  /** The container's name, NAMESPACE/POD/CONTAINER, or NAMESPACE/POD for a pending pod. */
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
  /** Null unless Kubernetes reports a restart or trouble. */
  status: ContainerStatus | null;
}

export interface ContainerList {
  containers: ContainerUsage[];
  coverage: Coverage;
  approximations: string[];
}

type UsageSeries = Figures<keyof ReturnType<typeof figureQueries>>["series"];

const IDENTITY = "instance, name, namespace, pod, container";
/** A series has ended if it is this many intervals behind the others of its source. */
const ENDED_INTERVALS = 1.5;
const ENDED_MS_MIN = 20_000;
const NO_FIGURES = { cpu: null, cpuLimit: null, throttled: null, memory: null, memoryLimit: null, network: null };

/** Has a series for each running container of the hosts that a label matcher selects. */
export function runningContainers(hosts: string): string {
  return `container_last_seen{${hosts},name!=""}`;
}

export async function loadContainers(hosts: string, window: TimeWindow, signal: AbortSignal): Promise<ContainerList> {
  // A container that fails at once has nothing but its restarts.
  const coverage = (await loadCoverage(runningContainers(hosts), window, signal)) ?? assumedCoverage(window);
  const { series, approximations } = await queryFiguresAt(figureQueries(hosts, coverage), coverage.to, signal);
  const states = series.podCount.length > 0 ? await loadPodStates(hosts, coverage.to, signal) : [];
  return { containers: withPodStates(joinUsage(series), states, series), coverage, approximations };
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

  // cAdvisor dates its samples itself, so by default those of a deleted container stay visible for 5 minutes.
  const seen = `timestamp(${runningContainers(hosts)})`;
  const lagSeconds = Math.max(ENDED_MS_MIN, ENDED_INTERVALS * coverage.intervalMs) / 1000;
  const ended = `${seen} + ${lagSeconds} < on (instance, job) group_left () max by (instance, job) (${seen})`;
  const current = (selector: string) => `${selector} unless on (instance, job, name) ${ended}`;
  return {
    running: `max by (${IDENTITY}, image, node) (${current(runningContainers(hosts))})`,
    podCount: `count(${podsOn(hosts)})`,
    restarts: each(`strobe_container_restarts_total{${hosts}}`),
    cpu: each(rate("cpu_usage_seconds")),
    cpuLimit: each(`(container_spec_cpu_quota${named} > 0) / container_spec_cpu_period${named}`),
    throttled: each(`${rate("cpu_cfs_throttled_periods")} / (${rate("cpu_cfs_periods")} > 0)`),
    memory: each(current(`container_memory_working_set_bytes${named}`)),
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
      const { instance = "", image = "", name = "", node, ...workload } = labels;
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
        status: null,
      };
    });
}

/** Kubernetes knows better whether a container runs and how often it has restarted, and knows those that never ran. */
function withPodStates(containers: ContainerUsage[], states: PodState[], { running }: UsageSeries): ContainerUsage[] {
  // A scraped cAdvisor may be named by its address.
  const instanceOfNode = new Map(running.map(({ labels }) => [labels["node"], labels["instance"]]));
  const rows = new Map(containers.map((row) => [containerKey(row), row]));

  for (const { labels, node, isDown, restarts, status } of states) {
    const place = { instance: instanceOfNode.get(node) ?? node, title: titleOf(labels) };
    const known = rows.get(containerKey(place));

    // An init container that has finished after a restart is of no interest.
    if (!known && !status.isTrouble) continue;
    const row = known ?? { ...place, labels, image: "", isRunning: true, ...NO_FIGURES };
    const down = isDown && { isRunning: false, memory: null };
    rows.set(containerKey(place), { ...row, ...down, restarts, status });
  }
  return [...rows.values()];
}

function keyOf(labels: Labels): string {
  return containerKey({ instance: labels["instance"] ?? "", title: titleOf(labels) });
}

function titleOf({ name = "", namespace, pod, container }: Labels): string {
  return pod ? [namespace, pod, container].filter(Boolean).join("/") : name;
}

function networkOwnerOf(labels: Labels): string {
  return keyOf({ ...labels, container: "" });
}

function isSandbox({ pod, container = "POD" }: Labels): boolean {
  return pod !== undefined && container === "POD";
}
