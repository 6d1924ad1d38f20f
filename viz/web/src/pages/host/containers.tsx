// The table of a host's containers. A host without any has no table.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { useQuery } from "../../api/query";
import { logsLink, subjectOfLabels } from "../../app/log-links";
import { currentWindow, selectionKey, type TimeSelection } from "../../app/time-selection";
import { ApproximationMark } from "../../charts/approximation-mark";
import { counted, format, percent } from "../../ui/format";
import { type ContainerUsage, loadContainers, rankContainers, type UsageKey } from "./container-usage";

interface HostProps {
  instance: string;
  selection: TimeSelection;
}

const REFRESH_MS = 15_000;
const SHOWN_MAX = 15;
const COLUMNS: readonly { key: UsageKey; title: string }[] = [
  { key: "cpu", title: "CPU" },
  { key: "memory", title: "Memory" },
  { key: "network", title: "Network" },
  { key: "restarts", title: "Restarts" },
];

export function Containers({ instance, selection }: HostProps): VNode | null {
  const [sortKey, setSortKey] = useState<UsageKey>("cpu");
  const [filter, setFilter] = useState("");
  const { data, error } = useQuery(
    (signal) => loadContainers(instance, currentWindow(selection).to, signal),
    [instance, selectionKey(selection)],
    { everyMs: selection.fixed ? undefined : REFRESH_MS, retryMs: REFRESH_MS, keepsData: true },
  );
  if (!data?.containers.length) return null;

  const matching = error ? [] : rankContainers(data.containers, sortKey, filter);
  const rows = matching.slice(0, SHOWN_MAX);
  return (
    <section class="busy containers" aria-labelledby="group-containers">
      <h2 id="group-containers">Containers</h2>
      <article class="panel">
        <div class="card-title">
          <p class="explain">
            At the end of the window: CPU as a share of one core, working set and limit, network traffic of the
            container or its pod, and restarts since the agent started.
          </p>
          <ApproximationMark approximations={data.approximations} />
          <div class="filter">
            <input
              type="search"
              placeholder="Filter by name or image"
              aria-label="Filter containers"
              autocapitalize="off"
              spellcheck={false}
              value={filter}
              onInput={(event) => setFilter(event.currentTarget.value)}
            />
          </div>
        </div>
        <table aria-labelledby="group-containers" hidden={rows.length === 0}>
          <TableHead sortKey={sortKey} onSort={setSortKey} />
          <tbody>
            {rows.map((usage) => (
              <ContainerRow key={usage.title} usage={usage} instance={instance} selection={selection} />
            ))}
          </tbody>
        </table>
        <p class="note" role="status">
          {error ? `Cannot load this table: ${error}` : describeCount(matching.length)}
        </p>
      </article>
    </section>
  );
}

function TableHead({ sortKey, onSort }: { sortKey: UsageKey; onSort(key: UsageKey): void }): VNode {
  return (
    <thead>
      <tr>
        <th scope="col">Container</th>
        <th scope="col" class="image">
          Image
        </th>
        {COLUMNS.map(({ key, title }) => (
          <th key={key} scope="col" data-column={key} aria-sort={key === sortKey ? "descending" : undefined}>
            <button type="button" onClick={() => onSort(key)}>
              {title}
            </button>
          </th>
        ))}
        <th scope="col" data-column="logs">
          <span class="sr">Logs</span>
        </th>
      </tr>
    </thead>
  );
}

function ContainerRow({ usage, instance, selection }: HostProps & { usage: ContainerUsage }): VNode {
  const logs = logsLink(subjectOfLabels({ ...usage.labels, instance }, true), currentWindow(selection));
  return (
    <tr>
      <th scope="row" title={usage.title}>
        <span class="who">{usage.title}</span>
      </th>
      <td class="image" title={usage.image}>
        <span class="who">{usage.isRunning ? usage.image : "Not running"}</span>
      </td>
      <td>{percent(usage.cpu)}</td>
      <td>
        {format(usage.memory, "bytes")}
        {usage.memoryLimit !== null && <span class="limit"> of {format(usage.memoryLimit, "bytes")}</span>}
      </td>
      <td data-column="network">{format(usage.network, "bytes/s")}</td>
      <td data-column="restarts">{usage.restarts ?? "–"}</td>
      <td>
        <a href={logs} aria-label={`Logs of ${usage.title}`}>
          Logs
        </a>
      </td>
    </tr>
  );
}

function describeCount(count: number): string {
  if (count === 0) return "No container matches the filter.";
  return `${count > SHOWN_MAX ? `The top ${SHOWN_MAX} of ` : ""}${counted(count, "container")}.`;
}
