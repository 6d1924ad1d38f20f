// The table of file systems, for one host or for the fleet.

import type { VNode } from "preact";
import { ApproximationMark } from "../../charts/approximation-mark";
import { duration, format } from "../../ui/format";
import { type RankedColumn, RankedTable } from "../../ui/ranked/table";
import { type Severity, severity } from "../fleet/attention";
import { hostColumn, hostOnPhone } from "./columns";
import { dfPercent } from "./df-percent";
import { type FilesystemList, type FilesystemUsage, filesystemKey } from "./filesystem-usage";

interface FilesystemTableProps {
  list: FilesystemList;
  /** The id of its heading. */
  labelledBy: string;
  /** The fleet's table has more rows, and names the hosts. */
  isFleet?: boolean;
}

const SHOWN_COUNT = { host: 10, fleet: 50 };
const DAY_MS = 86_400_000;
const FULL_IN_MS = { alarm: DAY_MS, warn: 7 * DAY_MS };

const marked = (text: string, level: Severity) => (
  <span class="number" data-severity={level}>
    {text}
  </span>
);

const MOUNT: RankedColumn<FilesystemUsage> = {
  key: "name",
  title: "Mount point",
  isAscending: true,
  sortValue: (row) => row.mountpoint,
  cell: (row) => <span title={row.mountpoint}>{row.mountpoint}</span>,
};
const FIGURES: RankedColumn<FilesystemUsage>[] = [
  {
    key: "device",
    title: "Device",
    kind: "text",
    hiddenOn: "tablet",
    isAscending: true,
    sortValue: (row) => row.device,
    cell: (row) => <span title={row.device}>{`${row.device} (${row.type})`}</span>,
  },
  {
    key: "size",
    title: "Size",
    hiddenOn: "phone",
    sortValue: (row) => row.size,
    cell: (row) => format(row.size, "bytes"),
  },
  {
    key: "used",
    title: "Used",
    sortValue: (row) => row.usedShare,
    cell: (row) => marked(dfPercent(row.usedShare), severity(row.usedShare)),
  },
  {
    key: "free",
    title: "Free",
    isAscending: true,
    sortValue: (row) => row.available,
    cell: (row) => format(row.available, "bytes"),
  },
  {
    key: "inodes",
    title: "Inodes",
    hiddenOn: "phone",
    sortValue: (row) => row.inodeShare,
    cell: (row) => marked(dfPercent(row.inodeShare), severity(row.inodeShare)),
  },
  {
    key: "full",
    title: "Full in",
    isAscending: true,
    sortValue: (row) => row.fullInMs,
    cell: (row) => marked(row.fullInMs === null ? "–" : duration(row.fullInMs), fillingSeverity(row)),
  },
];

export function FilesystemTable({ list, labelledBy, isFleet = false }: FilesystemTableProps): VNode {
  return (
    <RankedTable<FilesystemUsage>
      name="filesystem"
      labelledBy={labelledBy}
      plural="file systems"
      columns={isFleet ? [MOUNT, { ...hostColumn(), hiddenOn: "phone" }, ...FIGURES] : [MOUNT, ...FIGURES]}
      noteOf={(row) => (isFleet ? hostOnPhone(row) : null)}
      defaultSort="used"
      rows={list.filesystems}
      keyOf={filesystemKey}
      searchText={({ mountpoint, device, type, instance }) =>
        `${mountpoint} ${device} ${type} ${isFleet ? instance : ""}`
      }
      shownCount={isFleet ? SHOWN_COUNT.fleet : SHOWN_COUNT.host}
      pinned={list.filesystems.filter((row) => fillingSeverity(row) === "alarm")}
    >
      {!isFleet && <h3 id={labelledBy}>Free space</h3>}
      <p class="explain">
        As in df{isFleet ? "" : ", at the end of the time range"}. “Full in” continues the trend of the hour before.
      </p>
      <ApproximationMark approximations={list.approximations} />
    </RankedTable>
  );
}

export function fillingSeverity({ fullInMs }: FilesystemUsage): Severity {
  if (fullInMs === null || fullInMs > FULL_IN_MS.warn) return "calm";
  return fullInMs > FULL_IN_MS.alarm ? "warn" : "alarm";
}
