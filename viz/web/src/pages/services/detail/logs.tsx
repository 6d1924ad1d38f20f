// The newest log lines of a service. Its streams have no `service` label, so the likely selectors are tried in turn.

import type { VNode } from "preact";
import { link } from "../../../app/links";
import { CONTAINER_NAME, containerQueries, matcher } from "../../../app/log-links";
import { type TimeSelection, timeFields } from "../../../app/time-selection";
import type { TimeWindow } from "../../../app/time-window";
import { LineRow } from "../../../ui/logs/line-row";
import { QueryView } from "../../../ui/query-view";
import { Hint } from "../../../ui/status";
import { useWindowQuery } from "../../host/use-usage";
import { type KeyedLine, loadPage } from "../../logs/requests";
import type { Service } from "../listing";

interface ServiceLogsProps {
  service: Service;
  /** The paths of the access logs that the agent counts. */
  accessLogs: string[];
  selection: TimeSelection;
}

interface FoundLines {
  query: string;
  lines: KeyedLine[];
}

const LINES_MAX = 20;

export function ServiceLogs({ service, accessLogs, selection }: ServiceLogsProps): VNode {
  const queries = logQueries(service, accessLogs);
  const query = useWindowQuery(queries.join(), selection, (window, signal) => findLines(queries, window, signal));
  const q = query.data?.query ?? `{${matcher("instance", [service.host])}}`;
  return (
    <section class="sheet padded column" aria-label="Logs">
      <div class="sheets-head">
        <h2>Recent logs</h2>
        <a href={link("/logs", { q, ...timeFields(selection) })}>{query.data ? "Open in Logs" : "Logs of the host"}</a>
      </div>
      <QueryView subject="the logs" query={query}>
        {(found) =>
          found ? (
            <div class="log-panel">
              {found.lines.map((line) => (
                <LineRow key={line.key} line={line} highlights={[]} />
              ))}
            </div>
          ) : (
            <Hint>
              No lines in this time range. An agent collects logs only if it is started with <code>--journal</code> for
              systemd units, or with <code>--logs '{accessLogs[0] ?? filePattern(service)}'</code> for files.
            </Hint>
          )
        }
      </QueryView>
    </section>
  );
}

function logQueries(service: Service, accessLogs: string[]): string[] {
  const { host, name, kind, unit, container, isExporter, memoryBytes } = service;
  const onHost = (label: string, values: string[]) =>
    values.some(Boolean) ? [`{${matcher("instance", [host])}, ${matcher(label, values)}}`] : [];
  const files = onHost("filename", accessLogs);
  if (container) return [...containerQueries({ instance: [host], [CONTAINER_NAME]: [container] }), ...files];

  // A file's `service_name` is its folder, such as /var/log/postgresql. That is not the log of a server elsewhere.
  const isLocal = isExporter || unit !== "" || memoryBytes !== null;
  const names = [name.replace(/:\d+$/, ""), isLocal ? kind : ""];
  return [...onHost("service_name", names), ...files, ...onHost("unit", [unit])];
}

/** Returns null if no query has lines. */
async function findLines(queries: string[], { from, to }: TimeWindow, signal: AbortSignal): Promise<FoundLines | null> {
  const window = { from: Math.round(from), to: Math.round(to) };
  for (const query of queries) {
    const { lines } = await loadPage({ query, window, isOldestFirst: false, limit: LINES_MAX }, signal);
    if (lines.length > 0) return { query, lines };
  }
  return null;
}

function filePattern({ container }: Service): string {
  return container ? "/var/lib/docker/containers/*/*.log" : "/var/log/**/*.log";
}
