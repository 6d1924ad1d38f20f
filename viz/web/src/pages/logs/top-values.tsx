// The most frequent values of one label or field among the matching lines.

import type { VNode } from "preact";
import { useQuery } from "../../api/query";
import { Actions } from "../../ui/button";
import { SelectField } from "../../ui/field";
import { counted } from "../../ui/format";
import { printable } from "../../ui/logs/text";
import { Hint } from "../../ui/status";
import { FilterButton, LIVE_EVERY_MS } from "./facets";
import type { FeedOptions } from "./feed";
import { formatOfField } from "./formats";
import { loadFacets, loadTopValues } from "./requests";
import type { FieldName, LogFilter } from "./search";
import { LineShare, SummarySheet } from "./summary-sheet";

interface TopValuesProps {
  search: FeedOptions;
  /** Changes when the search does. */
  searchKey: string;
  /** The label or field. */
  name: string;
  onName(name: string): void;
  onFilter(filter: LogFilter): void;
}

const VALUES_MAX = 100;

export function TopValues({ search, searchKey, name, onName, onFilter }: TopValuesProps): VNode {
  const { query } = search;
  const facets = useQuery((signal) => loadFacets(query, search.window(), signal), [searchKey], {
    keepsData: true,
  }).data;

  // The broker finds a field without a parser, so a link may name one that the newest lines lack.
  const field: FieldName = { source: formatOfField(name) ?? "field", name };
  const { data, error } = useQuery(
    (signal) => loadTopValues(field, { query, window: search.window(), limit: VALUES_MAX }, signal),
    [searchKey, name],
    { everyMs: search.isLive ? LIVE_EVERY_MS : undefined },
  );

  const source = facets?.find((facet) => facet.name === name)?.source;
  const choices = Object.fromEntries((facets ?? []).map((facet) => [facet.name, facet.name]));
  const chooser = (
    <Actions end>
      <SelectField label="Label or field" choices={choices} value={name} onValue={onName} />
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
              {source && <FilterButton filter={{ source, name, value, isNegated: false }} onFilter={onFilter} />}
              {source && <FilterButton filter={{ source, name, value, isNegated: true }} onFilter={onFilter} />}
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
