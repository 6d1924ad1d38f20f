// What a host's metrics say about the machine: uptime, cores, memory, operating system and addresses.

import { now } from "../../api/clock";
import type { ListedMachine } from "../../api/generated";
import { hostSelector, queryRange, type Series } from "../../api/promql";

export interface HostFacts {
  uptimeMs: number | undefined;
  cores: number | undefined;
  memoryBytes: number | undefined;
  os: string | undefined;
  /** The agent reports none, but a node_exporter that it scrapes may. */
  ipAddresses: string[];
  /** Those of the network cards. */
  macAddresses: string[];
}

const METRICS = [
  "node_time_seconds",
  "node_boot_time_seconds",
  "node_memory_MemTotal_bytes",
  "node_os_info",
  "node_network_info",
  "node_network_address_info",
  "strobe_network_counted",
];

/** The series of a silent host have ended, so they are read at its last report. */
export async function loadFacts(host: ListedMachine, signal: AbortSignal): Promise<HostFacts> {
  const { instance, state, last_seen_ms } = host;
  const seconds = (state === "fresh" ? now() : (last_seen_ms ?? now())) / 1000;
  const cores = `count(count by (cpu) (${hostSelector("node_cpu_seconds_total", instance)}))`;
  const query = `${hostSelector(METRICS.join("|"), instance)} or ${cores}`;
  const { series } = await queryRange(query, { start: seconds, end: seconds, step: 1 }, signal);
  return factsOf(series);
}

export function factsOf(series: Series[]): HostFacts {
  const labelsOf = (name: string) => series.filter(({ metric }) => metric === name).map(({ labels }) => labels);
  const numberOf = (name: string) => series.find(({ metric }) => metric === name)?.values[0];
  const addressesOf = (sets: Series["labels"][]) => [...new Set(sets.flatMap((labels) => labels["address"] || []))];

  // Both times are by the host's clock, which may be wrong.
  const uptime = (numberOf("node_time_seconds") ?? Number.NaN) - (numberOf("node_boot_time_seconds") ?? Number.NaN);
  const cards = new Set(labelsOf("strobe_network_counted").map((labels) => labels["device"]));
  const [os] = labelsOf("node_os_info");
  return {
    uptimeMs: uptime >= 0 ? uptime * 1000 : undefined,
    cores: numberOf(""),
    memoryBytes: numberOf("node_memory_MemTotal_bytes"),
    os: os?.["pretty_name"] ?? os?.["name"],
    ipAddresses: addressesOf(labelsOf("node_network_address_info").filter((labels) => labels["scope"] === "global")),
    macAddresses: addressesOf(labelsOf("node_network_info").filter((labels) => cards.has(labels["device"]))),
  };
}
