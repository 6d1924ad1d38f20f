// The table of containers, for one host or for the fleet.

import type { VNode } from "preact";
import type { Labels } from "../../api/types/prometheus";
import { subjectOfLabels } from "../../app/log-links";
import { ApproximationMark } from "../../charts/approximation-mark";
import { format, percent, whole } from "../../ui/format";
import { type RankedColumn, RankedTable } from "../../ui/ranked/table";
import { hostColumn, hostOnPhone, withLimit } from "./columns";
import { type ContainerList, type ContainerUsage, containerKey } from "./container-usage";
import { type Coverage, describePartial } from "./coverage";
import { type UsageChart, UsageDetails } from "./usage-details";

interface ContainerTableProps {
  list: ContainerList;
  /** The id of its heading. */
  labelledBy: string;
  /** Given for the fleet, whose table has more rows and names the hosts: the time that a row's charts show. */
  fleetCharts?: Coverage;
}

const SHOWN_COUNT = { host: 15, fleet: 50 };

const NAME: RankedColumn<ContainerUsage> = {
  key: "name",
  title: "Container",
  isAscending: true,
  sortValue: (row) => row.title,
  cell: (row) => <span title={row.title}>{row.title}</span>,
};
const HOST = hostColumn<ContainerUsage>();
const FIGURES: RankedColumn<ContainerUsage>[] = [
  {
    key: "image",
    title: "Image",
    kind: "text",
    hiddenOn: "tablet",
    isAscending: true,
    sortValue: (row) => row.image,
    cell: (row) => <span title={row.image}>{row.isRunning ? row.image : "Not running"}</span>,
  },
  {
    key: "cpu",
    title: "CPU",
    sortValue: (row) => row.cpu,
    cell: (row) => withLimit(percent(row.cpu), row.cpuLimit !== null && whole(row.cpuLimit)),
  },
  {
    key: "throttled",
    title: "Throttled",
    hiddenOn: "phone",
    sortValue: (row) => row.throttled,
    cell: (row) => percent(row.throttled),
  },
  {
    key: "memory",
    title: "Memory",
    sortValue: (row) => row.memory,
    cell: (row) => withLimit(format(row.memory, "bytes"), row.memoryLimit !== null && format(row.memoryLimit, "bytes")),
  },
  {
    key: "network",
    title: "Network",
    hiddenOn: "tablet",
    sortValue: (row) => row.network,
    cell: (row) => format(row.network, "bytes/s"),
  },
  {
    key: "restarts",
    title: "Restarts",
    hiddenOn: "phone",
    sortValue: (row) => row.restarts,
    cell: (row) => row.restarts ?? "–",
  },
];

export function ContainerTable({ list, labelledBy, fleetCharts }: ContainerTableProps): VNode {
  const details = (usage: ContainerUsage) => (
    <UsageDetails
      charts={chartsOf(usage)}
      coverage={fleetCharts ?? list.coverage}
      subject={subjectOfLabels({ ...usage.labels, instance: usage.instance }, true)}
    >
      {fleetCharts && usage.instance !== "" && HOST.cell(usage)}
      <span class="hint">{usage.isRunning ? usage.image : "Not running"}</span>
    </UsageDetails>
  );
  const time = fleetCharts ? "the last 5 minutes" : "the time range";
  const hasStatus = list.containers.some(({ status }) => status);
  return (
    <RankedTable<ContainerUsage>
      name="container"
      labelledBy={labelledBy}
      plural="containers"
      columns={fleetCharts ? [NAME, { ...HOST, hiddenOn: "phone" }, ...FIGURES] : [NAME, ...FIGURES]}
      defaultSort="cpu"
      isUrgent={({ status }) => status?.isTrouble === true}
      noteOf={(row) => (
        <>
          {fleetCharts && hostOnPhone(row)}
          {statusNote(row)}
        </>
      )}
      rows={list.containers}
      keyOf={containerKey}
      searchText={(row) => `${row.title} ${row.image} ${row.status?.text ?? ""} ${fleetCharts ? row.instance : ""}`}
      shownCount={fleetCharts ? SHOWN_COUNT.fleet : SHOWN_COUNT.host}
      details={details}
    >
      <p class="explain">
        CPU, as a share of one core, throttling and network are averages over {time}. Memory is the working set.
        Restarts count since {hasStatus && "the pod was created, or else since "}the agent started.{" "}
        {describePartial(list.coverage)}
      </p>
      <ApproximationMark approximations={list.approximations} />
    </RankedTable>
  );
}

function statusNote({ status }: ContainerUsage): VNode | null {
  return (
    status && (
      <p class="row-note" data-tone={status.isTrouble ? "warn" : "quiet"}>
        {status.text}
      </p>
    )
  );
}

function chartsOf({ instance, labels }: ContainerUsage): UsageChart[] {
  const selector = (all: Labels) => {
    const matchers = Object.entries({ instance, ...all }).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
    return `{${matchers.join()}}`;
  };
  const own = selector(labels);

  // The network is the pod's, and is reported on its sandbox.
  const { container, ...networkOwner } = labels;
  const rate = (metric: string, range: string, series = own) =>
    `max(sum by (job) (rate(container_${metric}_total${series}${range})))`;
  const traffic = (direction: string, range: string) =>
    `max(sum by (job, id) (rate(container_network_${direction}_bytes_total${selector(networkOwner)}${range})))`;

  return [
    {
      title: "CPU",
      unit: "percent",
      lines: (range) => ({
        Used: rate("cpu_usage_seconds", range),
        Limit: `max((container_spec_cpu_quota${own} > 0) / container_spec_cpu_period${own})`,
        Throttled: `${rate("cpu_cfs_throttled_periods", range)} / ${rate("cpu_cfs_periods", range)}`,
      }),
    },
    {
      title: "Memory",
      unit: "bytes",
      lines: (range) => ({
        Used: `max(max_over_time(container_memory_working_set_bytes${own}${range}))`,
        Limit: `max(container_spec_memory_limit_bytes${own} > 0)`,
      }),
    },
    {
      title: "Network",
      unit: "bytes/s",
      lines: (range) => ({ In: traffic("receive", range), Out: traffic("transmit", range) }),
    },
  ];
}
