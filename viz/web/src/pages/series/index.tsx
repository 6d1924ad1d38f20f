// The Series page: which metrics and labels account for the active series, and what takes the disk.

import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { get } from "../../api/client";
import { useQuery } from "../../api/query";
import type { NamedCount, TsdbStatus } from "../../api/types/prometheus";
import { currentQuery, link, setQuery } from "../../app/router";
import { Button } from "../../ui/button";
import { SelectField, TextField } from "../../ui/field";
import { percent } from "../../ui/format";
import { Page } from "../../ui/page";
import { EmptyState, Hint, Loading, Notice } from "../../ui/status";
import { type Column, Table } from "../../ui/table";
import { sentence } from "../../ui/text";
import { DiskSpace } from "./disk-space";
import { METRIC_LABEL, narrowed, splitPair } from "./selector";

const DEFAULT_LIMIT = "10";
const LIMITS = { 10: "10", 50: "50", 200: "200", 1000: "1,000", 10000: "10,000" };

export default function SeriesPage(): VNode {
  const selector = currentQuery().get("match")?.trim() ?? "";
  const limit = currentQuery().get("limit") || DEFAULT_LIMIT;

  // Counting a million series takes about a second, so the page neither polls nor retries.
  const [refreshes, setRefreshes] = useState(0);
  const { data, error, isLoading } = useQuery(
    (signal) => get("/api/v1/status/tsdb", { limit, "match[]": selector || null }, signal),
    [selector, limit, refreshes],
  );

  // Disk space is also shown beside a rejected selector, which cannot be narrowed. Its links then start a new one.
  const validSelector = error === null ? selector : "";
  const metricLink = (name: string) => selectorLink(name, narrowed(validSelector, METRIC_LABEL, name), limit);

  return (
    <Page title="Series" class="column">
      <Controls selector={selector} limit={limit} onRefresh={() => setRefreshes(refreshes + 1)} />
      <div role="alert">
        {error !== null && (
          <Notice tone="alarm">
            <b>Cannot count the series.</b> {sentence(error)}
          </Notice>
        )}
      </div>
      {isLoading && <Loading />}
      {data?.warnings?.map((warning) => (
        <Notice key={warning} tone="warn">
          {sentence(warning)}
        </Notice>
      ))}
      {data && <Counts counts={data.data} selector={selector} limit={limit} />}
      <DiskSpace limit={limit} refreshes={refreshes} metricLink={metricLink} />
    </Page>
  );
}

function Controls({ selector, limit, onRefresh }: { selector: string; limit: string; onRefresh(): void }): VNode {
  const [draft, setDraft] = useState(selector);
  useLayoutEffect(() => setDraft(selector), [selector]);

  const isEdited = draft.trim() !== selector;
  function submit(event: Event): void {
    event.preventDefault();
    if (isEdited) setQuery({ match: draft.trim() || null }, "push");
    else onRefresh();
  }

  return (
    <form class="field-row wide series-form" onSubmit={submit}>
      <TextField label="Selector" code placeholder='{job="node"}' value={draft} onValue={setDraft} />
      <SelectField label="Limit" choices={LIMITS} value={limit} onValue={(value) => setQuery({ limit: value })} />
      <Button type="submit" variant="primary">
        {isEdited ? "Apply" : "Refresh"}
      </Button>
    </form>
  );
}

function Counts({ counts, selector, limit }: { counts: TsdbStatus["data"]; selector: string; limit: string }): VNode {
  const total = counts.headStats.numSeries;
  if (total === 0) {
    return (
      <EmptyState title={selector ? "No matching series" : "No active series"}>
        Only series with samples in the last 20 minutes are counted.
      </EmptyState>
    );
  }

  const labels = new Set(counts.labelValueCountByLabelName.map(({ name }) => name));
  const narrowingLink = (text: string, label: string, value: string) =>
    selectorLink(text, narrowed(selector, label, value), limit);
  const count = (title: string): Column<NamedCount> => ({
    title,
    isNumeric: true,
    cell: ({ value }) => value.toLocaleString("en"),
  });
  const share: Column<NamedCount> = { title: "Share", isNumeric: true, cell: ({ value }) => percent(value / total) };

  return (
    <>
      <div>
        <h2>{total.toLocaleString("en")} active series</h2>
        <Hint>Series with samples in the last 20 minutes. Click a metric or a label pair to narrow the selector.</Hint>
      </div>
      <div class="series-tables">
        <CountTable
          title="Metrics"
          rows={counts.seriesCountByMetricName}
          columns={[
            { title: "Metric", cell: ({ name }) => narrowingLink(name, METRIC_LABEL, name) },
            count("Series"),
            share,
          ]}
        />
        <CountTable
          title="Labels"
          rows={counts.labelValueCountByLabelName}
          columns={[{ title: "Label", cell: ({ name }) => name }, count("Distinct values")]}
        />
        <CountTable
          title="Label pairs"
          rows={counts.seriesCountByLabelValuePair}
          columns={[
            { title: "Pair", cell: ({ name }) => narrowingLink(name, ...splitPair(name, labels)) },
            count("Series"),
            share,
          ]}
        />
      </div>
    </>
  );
}

function CountTable({ title, ...table }: { title: string; rows: NamedCount[]; columns: Column<NamedCount>[] }): VNode {
  return (
    <section class="sheet padded">
      <h2>{title}</h2>
      <Table caption={title} {...table} />
    </section>
  );
}

/** Links to this page with the selector `match`. Without one, the text stays plain. */
function selectorLink(text: string, match: string | null, limit: string): VNode | string {
  return match === null ? text : <a href={link("/series", { match, limit })}>{text}</a>;
}
