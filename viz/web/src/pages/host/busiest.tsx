// The tables of the busiest processes and control groups.

import type { VNode } from "preact";
import { useQuery } from "../../api/query";
import { currentWindow, selectionKey, type TimeSelection } from "../../app/time-selection";
import { ApproximationMark } from "../../charts/approximation-mark";
import { Sparkline } from "../../charts/sparkline";
import { format, percent } from "../../ui/format";
import { type Consumer, type ConsumerKind, loadConsumers } from "./consumers";

interface TableSpec {
  kind: ConsumerKind;
  title: string;
  column: string;
  description: string;
  emptyText: string;
}

interface ConsumerTableProps {
  spec: TableSpec;
  consumers: Consumer[] | undefined;
  approximations: string[] | undefined;
  error: string | null;
}

const REFRESH_MS = 10_000;
const TABLES: readonly TableSpec[] = [
  {
    kind: "process",
    title: "Busiest processes",
    column: "Process",
    description: "Average CPU over the window as a share of one core, resident memory, and disk throughput.",
    emptyText: "This host reports no processes. To enable it, add “process” to agent.collectors.enable.",
  },
  {
    kind: "cgroup",
    title: "Busiest control groups",
    column: "Control group",
    description: "The same figures for each leaf control group: a service, a container or a session.",
    emptyText:
      "This host reports no control groups. To enable it, add “cgroup” to agent.collectors.enable. The kernel must support them.",
  },
];

export function Busiest({ instance, selection }: { instance: string | undefined; selection: TimeSelection }): VNode {
  const { data, error } = useQuery(
    (signal) => loadConsumers(instance!, currentWindow(selection), signal),
    [instance, selectionKey(selection)],
    {
      everyMs: selection.fixed ? undefined : REFRESH_MS,
      retryMs: REFRESH_MS,
      isEnabled: instance !== undefined,
      keepsData: true,
    },
  );

  return (
    <section class="busy" aria-labelledby="group-busy">
      <h2 id="group-busy">Busiest</h2>
      <div class="grid">
        {TABLES.map((spec) => (
          <ConsumerTable
            key={spec.kind}
            spec={spec}
            consumers={data?.[spec.kind]}
            approximations={data?.approximations}
            error={error}
          />
        ))}
      </div>
    </section>
  );
}

function ConsumerTable({ spec, consumers, approximations, error }: ConsumerTableProps): VNode {
  const id = `busy-${spec.kind}`;
  const rows = error ? [] : (consumers ?? []);
  const cpuMax = Math.max(0.01, ...rows.flatMap(({ cpuTrend }) => cpuTrend.map((value) => value ?? 0)));
  const note = error ? `Cannot load this table: ${error}` : consumers ? spec.emptyText : "Loading…";

  return (
    <article class="panel">
      <div class="card-title">
        <h3 id={id}>{spec.title}</h3>
        {rows.length > 0 && <ApproximationMark approximations={approximations} />}
      </div>
      <p class="explain">{spec.description}</p>
      <table aria-labelledby={id} hidden={rows.length === 0}>
        <thead>
          <tr>
            <th scope="col">{spec.column}</th>
            <th scope="col" class="line">
              <span class="sr">CPU over time</span>
            </th>
            <th scope="col">CPU</th>
            <th scope="col">Memory</th>
            <th scope="col" class="disk">
              Disk
            </th>
          </tr>
        </thead>
        <tbody>
          {rows.map((consumer) => (
            <ConsumerRow key={consumer.detail} consumer={consumer} cpuMax={cpuMax} />
          ))}
        </tbody>
      </table>
      <p class="note" role="status" hidden={rows.length > 0}>
        {rows.length === 0 && note}
      </p>
    </article>
  );
}

function ConsumerRow({ consumer, cpuMax }: { consumer: Consumer; cpuMax: number }): VNode {
  return (
    <tr data-others={consumer.isOthers || undefined}>
      <th scope="row" title={consumer.detail}>
        <span class="who">
          {consumer.parent && <span class="parent">{consumer.parent}/</span>}
          {consumer.name}
        </span>
      </th>
      <td class="line">
        <Sparkline values={consumer.cpuTrend} max={cpuMax} />
      </td>
      <td>{percent(consumer.cpu)}</td>
      <td>{format(consumer.memory, "bytes")}</td>
      <td class="disk">{format(consumer.disk, "bytes/s")}</td>
    </tr>
  );
}
