// The most frequent values of one label or field among the matching lines.

import type { VNode } from "preact";
import type { LogTopList } from "../../api/generated";
import { useQuery } from "../../api/query";
import { Actions, Button } from "../../ui/button";
import { BYTE_ORDER_MARK, download, toCsv } from "../../ui/download";
import { SelectField } from "../../ui/field";
import { counted } from "../../ui/format";
import { printable } from "../../ui/logs/text";
import { Hint } from "../../ui/status";
import { FilterButton, LIVE_EVERY_MS } from "./facets";
import type { FeedOptions } from "./feed";
import { loadFacets } from "./fields";
import type { FieldName, LogFilter } from "./filters";
import { formatOfField } from "./formats";
import { PanelLink } from "./panel-link";
import { topPanel } from "./panels";
import { loadTopValues } from "./requests";
import type { SearchParts } from "./search";
import { LineShare, SummarySheet } from "./summary-sheet";

interface TopValuesProps {
  search: FeedOptions & SearchParts;
  /** Changes when the search does. */
  searchKey: string;
  /** The label or field. */
  name: string;
  onName(name: string): void;
  onFilter(filter: LogFilter): void;
}

const VALUES_MAX = 100;

export function TopValues({ search, searchKey, name, onName, onFilter }: TopValuesProps): VNode {
  const facets = useQuery((signal) => loadFacets(search.query, search.window(), signal), [searchKey], {
    keepsData: true,
  });

  // A link may name a field that the newest lines lack. The source `parsed` finds any, though not the fastest.
  const source = facets.data?.find((facet) => facet.name === name)?.source ?? formatOfField(name) ?? "parsed";
  const field: FieldName = { source, name };
  const { data, error } = useQuery(
    (signal) => loadTopValues(field, { search, window: search.window(), limit: VALUES_MAX }, signal),
    [searchKey, source, name],
    { isEnabled: !facets.isLoading, everyMs: search.isLive ? LIVE_EVERY_MS : undefined },
  );

  const choices = Object.fromEntries((facets.data ?? []).map((facet) => [facet.name, facet.name]));
  const chooser = (
    <Actions end>
      <SelectField label="Label or field" choices={choices} value={name} onValue={onName} />
      <Button disabled={!data?.values.length} onClick={() => data && downloadValues(name, data)}>
        Download CSV
      </Button>
      <PanelLink subject="list" panel={topPanel(search, field)} />
    </Actions>
  );
  const title = data?.value_count == null ? undefined : counted(data.value_count, "value");
  return (
    <SummarySheet
      label="Top values"
      controls={chooser}
      emptyTitle="No matching line has it"
      {...{ title, data, error }}
    >
      <ol>
        {data?.values.map(({ value, lines, missed_lines_max }) => (
          <li key={value} class="log-top-value">
            <LineShare lines={lines} total={data.lines} missedMax={missed_lines_max} />
            <svg viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden="true">
              <rect width={Math.max(0.01, lines / data.values[0]!.lines)} height="1" />
            </svg>
            <code>{printable(value)}</code>
            <span>
              <FilterButton filter={{ ...field, value, isNegated: false }} onFilter={onFilter} />
              <FilterButton filter={{ ...field, value, isNegated: true }} onFilter={onFilter} />
            </span>
          </li>
        ))}
      </ol>
      {data && data.unlisted_lines_max > 0 && (
        <Hint>
          {data.value_count === null && "There are too many values to count them all exactly. "}
          No other value has more than {counted(data.unlisted_lines_max, "line")}.
        </Hint>
      )}
    </SummarySheet>
  );
}

/** A third column says how many lines each count may lack, unless all are exact. */
function downloadValues(name: string, { values }: LogTopList): void {
  const columnCount = values.some(({ missed_lines_max }) => missed_lines_max > 0) ? 3 : 2;
  const rows = values.map(({ value, lines, missed_lines_max }) => [printable(value), lines, missed_lines_max]);
  const table = [[name, "lines", "missed_lines_max"], ...rows].map((row) => row.slice(0, columnCount));
  download(`top-${name}.csv`, new Blob([BYTE_ORDER_MARK, toCsv(table)]));
}
