// Loads what each container of a host uses, from the agent's series or those of a scraped cAdvisor.

import { queryRange, type Series } from "../../api/promql";
import type { Labels } from "../../api/types/prometheus";

export interface ContainerUsage {
  /** The container's name, or NAMESPACE/POD/CONTAINER. */
  title: string;
  /** The labels that identify it across restarts. */
  labels: Labels;
  image: string;
  isRunning: boolean;
  /** In cores. */
  cpu: number | null;
  memory: number | null;
  memoryLimit: number | null;
  /** Bytes a second in both directions. The containers of a pod all have the pod's. */
  network: number | null;
  restarts: number | null;
}

export type UsageKey = "cpu" | "memory" | "network" | "restarts";

export interface HostContainers {
  containers: ContainerUsage[];
  approximations: string[];
}

type UsageSeries = Record<UsageKey | "running" | "memoryLimit", readonly Series[]>;

/** A rate needs 2 samples, and cAdvisor may be scraped only once a minute. */
const RATE_WINDOW = "2m";
const IDENTITY = "name, namespace, pod, container";

export async function loadContainers(instance: string, atMs: number, signal: AbortSignal): Promise<HostContainers> {
  const approximations: string[] = [];
  const host = `instance=${JSON.stringify(instance)}`;
  const named = `{${host},name!=""}`;
  const rate = (metric: string) => `sum without (cpu, interface) (rate(container_${metric}${named}[${RATE_WINDOW}]))`;

  // `max` counts a container once if both the agent and cAdvisor report it.
  const load = async (query: string, by = IDENTITY) => {
    const time = atMs / 1000;
    const result = await queryRange(`max by (${by}) (${query})`, { start: time, end: time, step: 1 }, signal);
    approximations.push(...result.approximations);
    return result.series;
  };

  const [running, restarts] = await Promise.all([
    load(`container_last_seen${named}`, `${IDENTITY}, image`),
    load(`strobe_container_restarts_total{${host}}`),
  ]);
  if (running.length + restarts.length === 0) return { containers: [], approximations };

  const [cpu, memory, memoryLimit, network] = await Promise.all([
    load(rate("cpu_usage_seconds_total")),
    load(`container_memory_working_set_bytes${named}`),
    load(`container_spec_memory_limit_bytes${named} > 0`),
    load(`${rate("network_receive_bytes_total")} + ${rate("network_transmit_bytes_total")}`),
  ]);
  return { containers: joinUsage({ running, restarts, cpu, memory, memoryLimit, network }), approximations };
}

/** A container that fails at once has only its restarts, and is listed for them. A pod's sandbox is not listed. */
export function joinUsage(series: UsageSeries): ContainerUsage[] {
  const running = new Map(series.running.map(({ labels }) => [titleOf(labels), labels]));
  const listed = new Map([...series.restarts.map(({ labels }) => [titleOf(labels), labels] as const), ...running]);
  const cpu = valuesBy(series.cpu, titleOf);
  const memory = valuesBy(series.memory, titleOf);
  const memoryLimit = valuesBy(series.memoryLimit, titleOf);
  const network = valuesBy(series.network, networkOwnerOf);
  const restarts = valuesBy(series.restarts, titleOf);

  return [...listed]
    .filter(([, labels]) => !isSandbox(labels))
    .map(([title, { image = "", name = "", ...workload }]) => ({
      title,
      labels: workload["pod"] ? workload : { name },
      image,
      isRunning: running.has(title),
      cpu: cpu.get(title) ?? null,
      memory: memory.get(title) ?? null,
      memoryLimit: memoryLimit.get(title) ?? null,
      network: network.get(networkOwnerOf({ name, ...workload })) ?? null,
      restarts: restarts.get(title) ?? null,
    }));
}

/** Those whose title or image has every word of `filter`, with the highest `key` first. */
export function rankContainers(containers: readonly ContainerUsage[], key: UsageKey, filter: string): ContainerUsage[] {
  const words = filter.toLowerCase().split(/\s+/);
  return containers
    .filter(({ title, image }) => words.every((word) => `${title} ${image}`.toLowerCase().includes(word)))
    .sort((a, b) => (b[key] ?? -1) - (a[key] ?? -1) || a.title.localeCompare(b.title, "en"));
}

/** After a restart in a pod, the old container's series overlap with the new one's, so this takes the highest. */
function valuesBy(series: readonly Series[], keyOf: (labels: Labels) => string): Map<string, number> {
  const found = new Map<string, number>();
  for (const { labels, values } of series) found.set(keyOf(labels), Math.max(found.get(keyOf(labels)) ?? 0, ...values));
  return found;
}

function titleOf({ name = "", namespace, pod, container = "" }: Labels): string {
  return pod ? `${namespace}/${pod}/${container}` : name;
}

function networkOwnerOf(labels: Labels): string {
  return titleOf({ ...labels, container: "" });
}

function isSandbox({ pod, container = "POD" }: Labels): boolean {
  return pod !== undefined && container === "POD";
}
