// The file systems of the whole fleet, fullest first.

import type { VNode } from "preact";
import { now } from "../../api/clock";
import { EmptyState } from "../../ui/status";
import { FleetTablePage } from "../fleet/table-page";
import { filesystemSeries, loadFilesystems } from "../host/filesystem-usage";
import { FilesystemTable } from "../host/filesystems";

/** Each refresh reads an hour of every file system for its trend. */
const REFRESH_MS = 60_000;

export default function FilesystemsPage(): VNode {
  const load = (hosts: string, signal: AbortSignal) => loadFilesystems(hosts, Math.round(now()), signal);
  return (
    <FleetTablePage
      path="/filesystems"
      title="File systems"
      refreshMs={REFRESH_MS}
      rowSeries={filesystemSeries}
      load={load}
    >
      {(list, labelledBy) =>
        list.filesystems.length > 0 ? (
          <FilesystemTable list={list} labelledBy={labelledBy} isFleet />
        ) : (
          <EmptyState title="No file systems">No host has reported any in the last 5 minutes.</EmptyState>
        )
      }
    </FleetTablePage>
  );
}
