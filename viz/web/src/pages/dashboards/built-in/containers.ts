// The built-in dashboard of containers, for the agent's series and those of cAdvisor.

import type { Dashboard } from "../../../dashboards/model";
import { chart, dashboardOf, labelVariable, stat } from "./panels";

const CHOSEN = 'instance=~"$instance", namespace=~"$namespace"';
/** A pod as a whole has no name, and its sandbox does no work. */
const CONTAINERS = `{${CHOSEN}, name!="", container!="POD"}`;
const TOP_COUNT = 10;
const LEGEND = "{{title}} on {{instance}}";

export function containersDashboard(): Dashboard {
  const rate = (metric: string) => `rate(container_${metric}_total${CONTAINERS}[$__rate_interval])`;
  const cpu = perContainer(rate("cpu_usage_seconds"));
  const memory = perContainer(`container_memory_working_set_bytes${CONTAINERS}`);
  const throttled = perContainer(`${rate("cpu_cfs_throttled_periods")} / (${rate("cpu_cfs_periods")} > 0)`);
  const memoryLimit = perContainer(`container_spec_memory_limit_bytes${CONTAINERS} > 0`);
  const disk = perContainer(`sum without (device) (${rate("fs_reads_bytes")} + ${rate("fs_writes_bytes")})`);

  // A pod's network is reported on its sandbox.
  const traffic = (direction: string) =>
    `rate(container_network_${direction}_bytes_total{${CHOSEN}, name!=""}[$__rate_interval])`;
  const network = perContainer(`sum without (interface) (${traffic("receive")} + ${traffic("transmit")})`);

  // The series appears with the first restart, which an increase would miss.
  const restarts = perContainer(`strobe_container_restarts_total{${CHOSEN}}`);
  const top = (title: string, unit: string, query: string, description: string) =>
    chart({ title, unit, description, queries: { [LEGEND]: `topk(${TOP_COUNT}, ${query})` } });

  const variables = [
    labelVariable("instance", "container_last_seen"),
    labelVariable("namespace", 'container_last_seen{instance=~"$instance"}'),
  ];
  const running = perContainer(`container_last_seen${CONTAINERS} unless container_last_seen{pod!="", container=""}`);
  return dashboardOf("Containers", variables, [
    [
      stat({ title: "Running", unit: "none", queries: { Running: `count(${running})` } }),
      stat({ title: "Cores in use", unit: "short", queries: { Cores: `sum(${cpu})` } }),
      stat({ title: "Memory in use", unit: "bytes", queries: { Memory: `sum(${memory})` } }),
      stat(
        { title: "Throttled over 25 %", unit: "none", queries: { Count: `count(${throttled} > 0.25) or vector(0)` } },
        1,
      ),
    ],
    [
      top("CPU", "percentunit", cpu, "100 % is one core."),
      top("CPU throttling", "percentunit", throttled, "The share of the quota's periods in which it ran out."),
    ],
    [
      top("Memory", "bytes", memory, "The working set."),
      top(
        "Memory as a share of its limit",
        "percentunit",
        `${memory} / ${memoryLimit}`,
        "At 100 %, a process is killed.",
      ),
    ],
    [
      top("Network", "binBps", network, "Received and sent."),
      top("Disk", "binBps", disk, "Read and written."),
      top("Restarts", "none", restarts, "Since the agent started."),
    ],
  ]);
}

/**
 * One series for each container, with the label `title`. In a pod, `name` is an id that changes with each restart.
 * `max` counts a container once if both the agent and cAdvisor report it.
 */
function perContainer(query: string): string {
  const joined = `label_join(${query}, "title", "/", "namespace", "pod", "container", "name")`;
  const inPod = `label_replace(${joined}, "title", "$1/$2/$3", "title", "([^/]+)/([^/]+)/([^/]*)/.*")`;
  return `max by (instance, title) (label_replace(${inPod}, "title", "$1", "title", "/+(.*)"))`;
}
