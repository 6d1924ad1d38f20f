// How many targets each job has in each state, regardless of the filters. A count links to its targets.

import type { VNode } from "preact";
import type { ScrapePoolCounts, ScrapeTarget, ScrapeTargetList } from "../../api/generated";
import { link } from "../../app/router";
import { Tag } from "../../ui/status";
import { type Column, Table } from "../../ui/table";
import { STATE_NAMES, STATE_TONES } from "./states";

interface JobRow extends ScrapePoolCounts {
  job: string;
}

export function JobCounts({ pools }: Pick<ScrapeTargetList, "pools">): VNode | null {
  const rows = Object.entries(pools).map(([job, counts]) => ({ job, ...counts }));
  if (rows.length === 0) return null;

  const states = Object.keys(STATE_NAMES) as ScrapeTarget["state"][];
  const columns = [{ title: "Job", cell: jobCell }, ...states.map(countColumn)];
  return (
    <section class="sheet padded target-jobs">
      <Table caption="Targets per job" columns={columns} rows={rows} rowKey={({ job }) => job} />
    </section>
  );
}

function jobCell({ job, incomplete }: JobRow): VNode {
  return (
    <span class="entry-title">
      <a href={link("/targets", { job })}>{job}</a>
      {incomplete > 0 && <Tag tone="warn">{incomplete.toLocaleString("en")} incomplete</Tag>}
    </span>
  );
}

function countColumn(state: ScrapeTarget["state"]): Column<JobRow> {
  const cell = ({ job, [state]: count }: JobRow) =>
    count === 0 ? (
      <span class="tag">0</span>
    ) : (
      <a class="tag" data-tone={STATE_TONES[state]} href={link("/targets", { job, state })}>
        {count.toLocaleString("en")}
      </a>
    );
  return { title: STATE_NAMES[state], isNumeric: true, cell };
}
