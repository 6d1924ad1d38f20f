// The Targets page: the scrape targets of prometheus.yml and of the agents. The broker filters and sorts them.

import type { VNode } from "preact";
import { get } from "../../api/client";
import type { ScrapeTargetList } from "../../api/generated";
import { useQuery } from "../../api/query";
import { currentQuery } from "../../app/router";
import { SelectField } from "../../ui/field";
import { counted } from "../../ui/format";
import { ListCard } from "../../ui/list";
import { FilterBox, setFilter } from "../../ui/list-controls";
import { Page } from "../../ui/page";
import { POLLED_LIST, QueryView } from "../../ui/query-view";
import { EmptyState, Hint, Notice } from "../../ui/status";
import { sentence } from "../../ui/text";
import { SettingsTabs } from "../settings/tabs";
import { AddTargetButton } from "./add-target";
import { JobCounts } from "./job-counts";
import { STATE_NAMES } from "./states";
import { TargetRow } from "./target-row";

/** Each poll carries all discovered labels of every listed target. */
const TARGETS_MAX = 200;

export default function TargetsPage(): VNode {
  const pool = currentQuery().get("job") || null;
  const state = currentQuery().get("state") || null;
  const search = currentQuery().get("q") || null;
  const query = useQuery(
    (signal) => get("/api/strobe/v1/targets", { pool, state, search, limit: TARGETS_MAX }, signal),
    [pool, state, search],
    POLLED_LIST,
  );

  return (
    <Page title="Targets" actions={<AddTargetButton />} class="column">
      <SettingsTabs path="/targets" />
      {(!query.data || hasJobs(query.data)) && <Filters jobs={Object.keys(query.data?.pools ?? {})} />}
      <QueryView subject="the targets" query={query}>
        {(list) =>
          hasJobs(list) ? <Overview list={list} isFiltered={Boolean(pool || state || search)} /> : <NotConfigured />
        }
      </QueryView>
    </Page>
  );
}

function hasJobs({ is_configured, pools }: ScrapeTargetList): boolean {
  return is_configured || Object.keys(pools).length > 0;
}

function Filters({ jobs }: { jobs: string[] }): VNode {
  const bind = (name: string) => ({
    value: currentQuery().get(name) ?? "",
    onValue: (value: string) => setFilter({ [name]: value || null }),
  });
  const jobChoices = Object.fromEntries(jobs.map((job) => [job, job]));
  return (
    <div class="controls target-filters">
      <FilterBox label="Filter by URL or label value" />
      <SelectField label="Job" choices={{ "": "All", ...jobChoices }} {...bind("job")} />
      <SelectField label="State" choices={{ "": "All", ...STATE_NAMES }} {...bind("state")} />
    </div>
  );
}

function NotConfigured(): VNode {
  return <EmptyState title="No targets">No agent or broker scrapes an exporter yet.</EmptyState>;
}

function Overview({ list, isFiltered }: { list: ScrapeTargetList; isFiltered: boolean }): VNode {
  return (
    <>
      <div role="alert" class="column">
        {list.problems.map((problem) => (
          <Notice key={problem} tone="alarm">
            {sentence(problem)}
          </Notice>
        ))}
      </div>
      {list.notes.length > 0 && (
        <details>
          <summary>{counted(list.notes.length, "note")} about the configuration</summary>
          {list.notes.map((note) => (
            <Hint key={note}>{sentence(note)}</Hint>
          ))}
        </details>
      )}
      <div class="target-overview">
        <JobCounts pools={list.pools} />
        {list.targets.length > 0 ? (
          <TargetList list={list} />
        ) : (
          <EmptyState title={isFiltered ? "No matching targets" : "No targets"}>
            {isFiltered ? "Change or clear the filters." : "No job has a target that your account may read."}
          </EmptyState>
        )}
      </div>
    </>
  );
}

function TargetList({ list }: { list: ScrapeTargetList }): VNode {
  const count = counted(list.targets.length, "target");
  return (
    <ListCard
      title={list.is_truncated ? `First ${count}` : count}
      extra={list.is_truncated && <Hint>More targets match. Use the filters to find them.</Hint>}
    >
      {list.targets.map((target) => (
        <TargetRow key={target.id} target={target} />
      ))}
    </ListCard>
  );
}
