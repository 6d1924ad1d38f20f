// The tables of a host's processes and control groups.

import type { VNode } from "preact";
import type { QueryResult } from "../../api/query";
import type { ChartSubject } from "../../app/log-links";
import { ApproximationMark } from "../../charts/approximation-mark";
import { Sparkline } from "../../charts/sparkline";
import { duration, format, percent } from "../../ui/format";
import { highest } from "../../ui/ranked/ranking";
import { type RankedColumn, RankedTable } from "../../ui/ranked/table";
import { withLimit } from "./columns";
import { CONSUMER_SERIES, type Consumer, type ConsumerKind, type Consumers, sumConsumers } from "./consumers";
import { describePartial } from "./coverage";
import { type UsageChart, UsageDetails } from "./usage-details";

interface ConsumerCardProps {
  kind: ConsumerKind;
  instance: string;
  hasAgent: boolean;
  /** Whether the host has any samples in the time range. If not, a missing table says nothing of its collectors. */
  hasSamples: boolean;
  query: QueryResult<Consumers | null>;
}

const WORDS = {
  process: {
    title: "Busiest processes",
    column: "Process",
    plural: "processes",
    subject: "Processes of one name are summed.",
  },
  cgroup: {
    title: "Busiest control groups",
    column: "Control group",
    plural: "control groups",
    subject: "Each is a service, a container or a session.",
  },
};
const FIGURES = "CPU, as a share of one core, and disk are averages over the time range; memory is at its end.";
const SHOWN_COUNT = 10;
/** So many of the largest are listed even if they are idle. */
const LARGEST_COUNT = 3;

export function ConsumerCard({ kind, instance, hasAgent, hasSamples, query }: ConsumerCardProps): VNode {
  const { data, error } = query;
  const { title, plural, subject } = WORDS[kind];
  const id = `busy-${kind}`;
  if (!data || error) {
    const advice = hasAgent ? `To enable them, add “${kind}” to agent.collectors.enable.` : "They need an agent.";
    const off = `This host reports no ${plural} in this time range. ${hasSamples ? advice : ""}`;
    return (
      <div class="collapsed-card">
        <h3 id={id}>{title}</h3>
        <p role="status">{error ? `Cannot load this table: ${error}` : data === null ? off : "Loading…"}</p>
      </div>
    );
  }

  const sumOthers = (hidden: Consumer[]) => {
    const rest = hidden.concat(data.others ?? []);
    return rest.length > 0 ? sumConsumers(rest) : null;
  };
  const details = (consumer: Consumer) => (
    <UsageDetails
      charts={chartsOf(kind, instance, consumer)}
      coverage={data.coverage}
      subject={logSubject(kind, instance, consumer)}
    >
      {kind === "cgroup" && <span class="hint">{consumer.name}</span>}
    </UsageDetails>
  );
  return (
    <RankedTable
      name={kind}
      labelledBy={id}
      plural={plural}
      columns={columnsOf(kind, data.named.concat(data.others ?? []))}
      defaultSort="cpu"
      rows={data.named}
      keyOf={({ name }) => name}
      searchText={({ name, pids }) => `${name} ${pids.join(" ")}`}
      shownCount={SHOWN_COUNT}
      pinned={[
        ...highest(data.named, LARGEST_COUNT, ({ memoryPeak }) => memoryPeak),
        ...highest(data.named, LARGEST_COUNT, ({ diskBytes }) => diskBytes ?? null),
      ]}
      sumOthers={sumOthers}
      details={details}
    >
      <div class="card-title">
        <h3 id={id}>{title}</h3>
        <ApproximationMark approximations={data.approximations} />
      </div>
      <p class="explain">{`${subject} ${FIGURES} ${describePartial(data.coverage)}`}</p>
    </RankedTable>
  );
}

/** A control group's name without its parents, or the name of processes with their id or number. */
export function consumerTitle(kind: ConsumerKind, { name, pids }: Consumer): string {
  if (kind === "cgroup") return name.split("/").at(-1) || name;
  return `${name} (${pids.length === 1 ? pids[0] : `${pids.length} processes`})`;
}

function columnsOf(kind: ConsumerKind, consumers: Consumer[]): RankedColumn<Consumer>[] {
  const cpuMax = consumers.reduce((most, { cpuTrend }) => Math.max(most, ...cpuTrend.map((cpu) => cpu ?? 0)), 0.01);
  const title = (consumer: Consumer) => {
    const parent = kind === "cgroup" && consumer.name.split("/").at(-2);
    return (
      <span title={consumer.name}>
        {parent && <span class="parent">{parent}/</span>}
        {consumerTitle(kind, consumer)}
      </span>
    );
  };
  const throttled: RankedColumn<Consumer> = {
    key: "throttled",
    title: "Throttled",
    hiddenOn: "phone",
    sortValue: (row) => row.throttled,
    cell: (row) => percent(row.throttled),
  };

  return [
    {
      key: "name",
      title: WORDS[kind].column,
      isAscending: true,
      sortValue: (row) => consumerTitle(kind, row),
      cell: title,
    },
    {
      key: "trend",
      title: "CPU over time",
      kind: "trend",
      hiddenOn: "tablet",
      cell: (row) => <Sparkline values={row.cpuTrend} max={cpuMax} />,
    },
    { key: "cpu", title: "CPU", sortValue: (row) => row.cpu, cell: cpuCell },
    ...(kind === "cgroup" ? [throttled] : []),
    {
      key: "memory",
      title: "Memory",
      sortValue: (row) => row.memory,
      cell: (row) => withLimit(format(row.memory, "bytes"), !!row.memoryLimit && format(row.memoryLimit, "bytes")),
    },
    {
      key: "peak",
      title: "Peak",
      hiddenOn: "phone",
      sortValue: (row) => row.memoryPeak,
      cell: (row) => format(row.memoryPeak, "bytes"),
    },
    {
      key: "disk",
      title: "Disk",
      hiddenOn: "phone",
      sortValue: (row) => row.disk,
      cell: diskCell,
    },
  ];
}

function cpuCell({ cpu, cpuSeconds }: Consumer): VNode | string {
  if (cpu !== null || cpuSeconds === undefined) return percent(cpu);
  return (
    <span title="Its CPU time since it started. With a single sample it has no average, and counts in All others.">
      {duration(cpuSeconds * 1000)} in total
    </span>
  );
}

function diskCell({ disk, diskBytes }: Consumer): VNode | string {
  if (!diskBytes) return format(disk, "bytes/s");
  return (
    <span title="Its disk I/O since it started. With a single sample it has no average, and counts in All others.">
      {format(diskBytes, "bytes")} in total
    </span>
  );
}

function chartsOf(kind: ConsumerKind, instance: string, { name }: Consumer): UsageChart[] {
  const { label, cpu, memory, read, written } = CONSUMER_SERIES[kind];
  const own = `{instance=${JSON.stringify(instance)},${label}=${JSON.stringify(name)}}`;
  const rate = (metric: string, range: string) => `rate(${metric}${own}${range})`;
  return [
    { title: "CPU", unit: "percent", lines: (range) => ({ Used: `sum by (pid) (${rate(cpu, range)})` }) },
    {
      title: "Memory",
      unit: "bytes",
      lines: (range) => ({
        Used: `max by (pid) (max_over_time(${memory}${own}${range}))`,
        Limit: `max(strobe_${kind}_memory_limit_bytes${own})`,
      }),
    },
    {
      title: "Disk",
      unit: "bytes/s",
      lines: (range) => ({ Read: `sum(${rate(read, range)})`, Written: `sum(${rate(written, range)})` }),
    },
  ];
}

/** The journal and syslog name a stream after its service or program. Without one, the search widens to the host. */
function logSubject(kind: ConsumerKind, instance: string, consumer: Consumer): ChartSubject {
  const service = kind === "cgroup" ? consumerTitle(kind, consumer).replace(/\.service$/, "") : consumer.name;
  return {
    labels: { instance: [instance] },
    logQuery: `{instance=${JSON.stringify(instance)}, service_name=${JSON.stringify(service)}}`,
  };
}
