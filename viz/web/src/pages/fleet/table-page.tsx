// The frame of the pages that list all containers or file systems of the fleet.
//
// The browser sorts and filters them, so it needs them all. Of a fleet with too many, it loads those of the hosts
// whose name has the text in the URL's `hosts`.

import type { ComponentChildren, VNode } from "preact";
import { now } from "../../api/clock";
import { queryFiguresAt } from "../../api/figures";
import { useQuery } from "../../api/query";
import { currentQuery, setQuery } from "../../app/router";
import { TextField } from "../../ui/field";
import { escapeRegex } from "../../ui/logs/highlight";
import { QueryView } from "../../ui/query-view";
import { EmptyState } from "../../ui/status";
import { useDebounced } from "../../ui/use-debounced";
import { LostHostsNote } from "./lost-hosts-note";
import { FleetHeading } from "./tabs";

interface FleetTablePageProps<List> {
  path: string;
  /** Such as "Containers". */
  title: string;
  refreshMs: number;
  /** Selects one series for each row. `hosts` is a label matcher. */
  rowSeries(hosts: string): string;
  load(hosts: string, signal: AbortSignal): Promise<List>;
  /** `labelledBy` is the id of the heading. */
  children(list: List, labelledBy: string): ComponentChildren;
}

/** With a series for each figure of a row, this fits the broker's default limit of 15 MiB for a response. */
const ROWS_MAX = 8000;
const TYPING_MS = 400;
const HEADING_ID = "fleet-table-title";

export function FleetTablePage<List>(props: FleetTablePageProps<List>): VNode {
  const { path, title, refreshMs, rowSeries, load, children } = props;
  const typed = currentQuery().get("hosts") ?? "";
  const part = useDebounced(typed.trim(), TYPING_MS);

  const loadUnlessTooMany = async (signal: AbortSignal) => {
    const hosts = part ? `instance=~${JSON.stringify(`.*${escapeRegex(part)}.*`)}` : 'instance!=""';
    const { series } = await queryFiguresAt({ rows: `count(${rowSeries(hosts)})` }, Math.round(now()), signal);
    const count = series.rows[0]?.values[0] ?? 0;
    return { count, list: count > ROWS_MAX ? null : await load(hosts, signal) };
  };
  const query = useQuery(loadUnlessTooMany, [part], { everyMs: refreshMs, keepsData: true });
  const plural = title.toLowerCase();

  return (
    <div class="page fleet-page fleet-list">
      <div class="fleet-head">
        <FleetHeading path={path} />
      </div>
      <h2 id={HEADING_ID} class="sr">
        {title}
      </h2>
      {(typed !== "" || part !== "" || query.data?.list === null) && (
        <div class="controls">
          <TextField label="Host name contains" value={typed} onValue={(hosts) => setQuery({ hosts: hosts || null })} />
        </div>
      )}
      <LostHostsNote plural={plural} />
      <QueryView subject={`the ${plural}`} query={query}>
        {({ count, list }) =>
          list === null ? (
            <EmptyState title={`${count.toLocaleString("en")} ${plural} are too many to list`}>
              Enter a part of a host name to list those of some hosts.
            </EmptyState>
          ) : (
            children(list, HEADING_ID)
          )
        }
      </QueryView>
    </div>
  );
}
