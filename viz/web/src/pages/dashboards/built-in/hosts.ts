// The built-in dashboard of hosts, for the agent's series and those of node_exporter.
//
// Its figures are those of the fleet table, as api/quantities.ts defines them.

import {
  availableMemory,
  BUSY_MODES,
  type DeviceChoice,
  DISKS,
  FILESYSTEMS_SHOWN,
  filterMatcher,
  LINKS,
} from "../../../api/quantities";
import type { Dashboard } from "../../../dashboards/model";
import { chart, dashboardOf, labelVariable, stat } from "./panels";

const CHOSEN = 'instance=~"$instance"';
const TOP_COUNT = 10;
const RED_FROM = 0.9;

export function hostsDashboard(): Dashboard {
  const busy = rate("node_cpu_seconds_total", filterMatcher(BUSY_MODES));
  const cpu = `sum by (instance) (${busy}) / sum by (instance) (${rate("node_cpu_seconds_total")})`;
  const memory = `max by (instance) (1 - (${availableMemory(`{${CHOSEN}}`)}) / node_memory_MemTotal_bytes)`;

  // As in df, blocks that are reserved for root are neither used nor available. Some senders drop the free bytes.
  const bytes = (name: string) => `node_filesystem_${name}_bytes{${CHOSEN}, ${filterMatcher(FILESYSTEMS_SHOWN)}}`;
  const usable = `${bytes("size")} - ${bytes("free")} + ${bytes("avail")} or ${bytes("size")}`;
  const filesystem = `max by (instance) (1 - ${bytes("avail")} / (${usable}))`;

  const highest = (title: string, query: string) =>
    stat({ title, unit: "percentunit", queries: { [title]: `max(${query})` } }, RED_FROM);
  const top = (title: string, unit: string, query: string) =>
    chart({
      title,
      unit,
      description: `The ${TOP_COUNT} hosts with the highest values.`,
      queries: { "{{instance}}": `topk(${TOP_COUNT}, ${query})` },
    });

  const hostCount = `count(count by (instance) (node_memory_MemTotal_bytes{${CHOSEN}}))`;
  return dashboardOf(
    "Hosts",
    [labelVariable("instance", "node_memory_MemTotal_bytes")],
    [
      [
        stat({ title: "Hosts reporting", unit: "none", queries: { Hosts: hostCount } }),
        highest("Busiest CPU", cpu),
        highest("Most memory used", memory),
        highest("Fullest file system", filesystem),
      ],
      [top("CPU busy", "percentunit", cpu), top("Memory used", "percentunit", memory)],
      [
        top("Network in", "binBps", total("node_network_receive_bytes_total", LINKS)),
        top("Network out", "binBps", total("node_network_transmit_bytes_total", LINKS)),
      ],
      [
        top("File system used", "percentunit", filesystem),
        top("Disk reads", "binBps", total("node_disk_read_bytes_total", DISKS)),
        top("Disk writes", "binBps", total("node_disk_written_bytes_total", DISKS)),
      ],
    ],
  );
}

function rate(metric: string, ...matchers: string[]): string {
  return `rate(${metric}{${[CHOSEN, ...matchers].join(", ")}}[$__rate_interval])`;
}

function total(metric: string, { marker, filters }: DeviceChoice): string {
  const choices = [`${rate(metric)} and ${marker}`, ...filters.map((filter) => rate(metric, filterMatcher(filter)))];
  return choices.map((choice) => `sum by (instance) (${choice})`).join(" or ");
}
