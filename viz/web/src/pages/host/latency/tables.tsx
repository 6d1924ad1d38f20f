// The tables of what each workload waited for, and of its disk requests.

import type { VNode } from "preact";
import { ApproximationMark } from "../../../charts/approximation-mark";
import { compact, format, percent, whole } from "../../../ui/format";
import { type RankedColumn, RankedTable } from "../../../ui/ranked/table";
import { describePartial } from "../coverage";
import type { Workload, WorkloadList, WorkloadRequests, WorkloadWait } from "./workloads";

interface WaitTableProps {
  list: WorkloadList;
  heatmapOf(workload: Workload): VNode;
}

const SHOWN_COUNT = { waits: 10, requests: 5, causesInRow: 2, causesInDetails: 12 };
/** A row names a further cause only if it has this share. */
const NOTABLE_SHARE = 0.1;

const NAME: RankedColumn<Workload> = {
  key: "name",
  title: "Workload",
  isAscending: true,
  sortValue: (row) => row.title,
  cell: (row) => <span title={row.matchers}>{row.title}</span>,
};
const WAIT_COLUMNS: RankedColumn<WorkloadWait>[] = [
  NAME,
  { key: "waited", title: "Waited", sortValue: (row) => row.waited, cell: (row) => `${latency(row.waited)} a second` },
  {
    key: "cause",
    title: "Cause",
    kind: "text",
    isAscending: true,
    sortValue: (row) => row.causes[0]?.text ?? null,
    cell: describeCauses,
  },
];
const REQUEST_COLUMNS: RankedColumn<WorkloadRequests>[] = [
  NAME,
  { key: "share", title: "Share", sortValue: (row) => row.share, cell: (row) => percent(row.share) },
  {
    key: "requests",
    title: "Requests",
    hiddenOn: "phone",
    sortValue: (row) => row.perSecond,
    cell: (row) => format(row.perSecond, "per second"),
  },
  {
    key: "latency",
    title: "Mean latency",
    sortValue: (row) => row.meanSeconds,
    cell: (row) => latency(row.meanSeconds),
  },
];

export function WaitTable({ list, heatmapOf }: WaitTableProps): VNode {
  const details = (row: WorkloadWait) => (
    <div class="usage-charts">
      <ul aria-label="Causes">
        {row.causes.slice(0, SHOWN_COUNT.causesInDetails).map(({ text, share }, rank) => (
          <li key={rank}>{`${percent(share)} ${text}`}</li>
        ))}
      </ul>
      {heatmapOf(row)}
    </div>
  );
  return (
    <RankedTable<WorkloadWait>
      name="wait"
      labelledBy="waiting-for"
      plural="workloads and causes"
      columns={WAIT_COLUMNS}
      defaultSort="waited"
      rows={list.waits}
      keyOf={(row) => row.matchers}
      searchText={({ title, causes }) => `${title} ${causes.map(({ text }) => text)}`}
      shownCount={SHOWN_COUNT.waits}
      details={details}
    >
      <h3 id="waiting-for">Waiting for</h3>
      <p class="explain">
        Time spent waiting for a CPU, summed over threads and averaged over the time range.{" "}
        {describePartial(list.coverage)}
      </p>
      <ApproximationMark approximations={list.approximations} />
    </RankedTable>
  );
}

export function RequestTable({ list }: { list: WorkloadList }): VNode {
  return (
    <RankedTable<WorkloadRequests>
      name="requests"
      labelledBy="disk-requests"
      plural="workloads"
      columns={REQUEST_COLUMNS}
      defaultSort="share"
      rows={list.requests}
      keyOf={(row) => row.matchers}
      searchText={(row) => row.title}
      shownCount={SHOWN_COUNT.requests}
    >
      <h3 id="disk-requests">Disk requests</h3>
      <p class="explain">Each workload's requests to all disks, without flushes. {describePartial(list.coverage)}</p>
      <ApproximationMark approximations={list.approximations} />
    </RankedTable>
  );
}

/** Such as `81 % of it behind backup, 12 % at its own CPU limit`. */
function describeCauses({ causes }: WorkloadWait): string {
  return causes
    .slice(0, SHOWN_COUNT.causesInRow)
    .filter(({ share }, rank) => rank === 0 || share >= NOTABLE_SHARE)
    .map(({ text, share }, rank) => `${whole(share)} ${rank === 0 ? "of it " : ""}${text}`)
    .join(", ");
}

function latency(seconds: number | null): string {
  if (seconds === null) return "–";
  const rounded = Number(seconds.toPrecision(3));
  if (rounded >= 1) return `${compact(rounded)} s`;
  return rounded >= 1e-3 ? `${compact(rounded * 1e3)} ms` : `${compact(rounded * 1e6)} µs`;
}
