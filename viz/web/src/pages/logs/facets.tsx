// The labels and fields of a search. Each opens to its most frequent values, which a click turns into a filter.
// Its values are counted without its own chosen ones, so that more can be chosen.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { useQuery } from "../../api/query";
import { counted } from "../../ui/format";
import { printable } from "../../ui/logs/text";
import { Hint } from "../../ui/status";
import { sentence } from "../../ui/text";
import { useExpanded } from "../../ui/use-expanded";
import type { FeedOptions } from "./feed";
import { type Facet, loadFacets } from "./fields";
import { choosesValueOf, isChosen, type LogFilter } from "./filters";
import { isFormat, LOG_FORMATS } from "./formats";
import { loadTopValues } from "./requests";
import { LEVEL_FIELD, queryWithField, type SearchParts } from "./search";

interface FacetsProps {
  search: FeedOptions & SearchParts;
  /** Changes when the time does, or the same search is run again. */
  runKey: string;
  onFilter(filter: LogFilter): void;
  /** Chooses a value, or ends its choice. */
  onToggle(filter: LogFilter): void;
}

const NAMES_SHOWN = 15;
const VALUES_MAX = 10;
const VALUE_LENGTH_MAX = 200;
export const LIVE_EVERY_MS = 30_000;

export function Facets(props: FacetsProps): VNode {
  const { search, runKey } = props;
  const [isOpen, setOpen] = useState(() => matchMedia("(min-width: 901px)").matches);
  const { data, error } = useQuery(
    (signal) => loadFacets(search.query, search.window(), signal),
    [search.query, runKey],
    {
      isEnabled: isOpen,
      keepsData: true,
      everyMs: search.isLive ? LIVE_EVERY_MS : undefined,
    },
  );

  const facets = error === null ? (data ?? []) : [];
  return (
    <details class="sheet log-facets foldable" open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>Filters</summary>
      <FacetGroup title="Labels" facets={facets.filter(({ source }) => source === "label")} {...props} />
      {Object.entries(LOG_FORMATS).map(([format, { title }]) => (
        <FacetGroup key={format} title={title} facets={facets.filter(({ source }) => source === format)} {...props} />
      ))}
      <FacetGroup
        title="Fields"
        facets={facets.filter(({ source }) => source !== "label" && !isFormat(source))}
        {...props}
      />
      {error !== null && <Hint>Cannot load the labels and fields.</Hint>}
      {error === null && data?.length === 0 && <Hint>No labels or fields.</Hint>}
    </details>
  );
}

export function FilterButton({ filter, onFilter }: { filter: LogFilter } & Pick<FacetsProps, "onFilter">): VNode {
  const label = `${filter.isNegated ? "Hide" : "Show only"} lines with ${filter.name} = ${shorten(filter.value)}`;
  return (
    <button type="button" class="log-filter-button" title={label} aria-label={label} onClick={() => onFilter(filter)}>
      {filter.isNegated ? "−" : "+"}
    </button>
  );
}

function FacetGroup({ title, facets, ...props }: FacetsProps & { title: string; facets: Facet[] }): VNode | null {
  const [showsAll, setShowsAll] = useState(false);
  const expanded = useExpanded();
  if (facets.length === 0) return null;

  // The level is the most useful field, so it is never among the hidden ones.
  const sorted = facets.slice().sort((a, b) => Number(b.name === LEVEL_FIELD) - Number(a.name === LEVEL_FIELD));
  return (
    <div>
      <h2 class="log-facet-title">{title}</h2>
      {sorted.slice(0, showsAll ? undefined : NAMES_SHOWN).map((facet) => (
        <div key={facet.name}>
          <button
            type="button"
            class="log-facet-name"
            aria-expanded={expanded.has(facet.name)}
            onClick={() => expanded.toggle(facet.name)}
          >
            <span title={facet.name}>{facet.name}</span>
            <ValueCount facet={facet} filters={props.search.filters} />
          </button>
          {expanded.has(facet.name) && <FacetValues facet={facet} {...props} />}
        </div>
      ))}
      {facets.length > NAMES_SHOWN && (
        <button type="button" class="action plain" onClick={() => setShowsAll(!showsAll)}>
          {showsAll ? "Show fewer" : `Show ${facets.length - NAMES_SHOWN} more`}
        </button>
      )}
    </div>
  );
}

/** The matching lines have only the chosen values, so they do not tell how many there are to choose from. */
function ValueCount({ facet, filters }: { facet: Facet; filters: readonly LogFilter[] }): VNode {
  const chosenCount = filters.filter((filter) => choosesValueOf(filter, facet)).length;
  if (chosenCount > 0) return <span>{chosenCount} selected</span>;
  return <span title={counted(facet.cardinality, "value")}>{facet.cardinality.toLocaleString("en")}</span>;
}

function FacetValues({ facet, search, runKey, onFilter, onToggle }: FacetsProps & { facet: Facet }): VNode {
  const widened = { base: search.base, filters: search.filters.filter((filter) => !choosesValueOf(filter, facet)) };
  const { data, error } = useQuery(
    (signal) => loadTopValues(facet, { search: widened, window: search.window(), limit: VALUES_MAX }, signal),
    [queryWithField(widened, facet), runKey],
    { everyMs: search.isLive ? LIVE_EVERY_MS : undefined },
  );
  if (error !== null) return <Hint>{sentence(error)}</Hint>;
  if (!data?.values.length) return <Hint>{data ? "No matching line has it." : "Loading…"}</Hint>;

  const filterOf = (value: string, isNegated: boolean) => ({
    source: facet.source,
    name: facet.name,
    value,
    isNegated,
  });
  return (
    <ul aria-label={`Values of ${facet.name}`}>
      {data.values.map(({ value, lines, missed_lines_max }) => (
        <li key={value}>
          <button
            type="button"
            class="log-facet-value"
            aria-pressed={isChosen(search.filters, filterOf(value, false))}
            onClick={() => onToggle(filterOf(value, false))}
          >
            <span title={shorten(value)}>{shorten(value)}</span>
            <span>{atLeast(lines, missed_lines_max)}</span>
          </button>
          <FilterButton filter={filterOf(value, true)} onFilter={onFilter} />
        </li>
      ))}
      {data.unlisted_lines_max > 0 && <li class="hint">Only the {VALUES_MAX} most frequent.</li>}
    </ul>
  );
}

/** A number of lines, marked if more may have been missed. */
export function atLeast(lines: number, missedMax: number): string {
  return `${missedMax > 0 ? "≥ " : ""}${lines.toLocaleString("en")}`;
}

export function shorten(value: string): string {
  return printable(value.length > VALUE_LENGTH_MAX ? `${value.slice(0, VALUE_LENGTH_MAX)}…` : value);
}
