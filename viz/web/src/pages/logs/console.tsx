// Log search: the search box, the histogram, the facets and the lines. The Logs page and the host page show it.
//
// Its state is in the URL: `q` is the text in the box, each `filter` a clicked value, and `order=oldest` the order.
// `show` replaces the lines by their `patterns`, or by the `top` values of `field`.

import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { newRuleLink } from "../../app/links";
import { currentQuery, link, replaceQuery, setQuery } from "../../app/router";
import { currentWindow, fixedAt, selectionKey, type TimeSelection, timeFields } from "../../app/time-selection";
import { selectTime, TimeControls, urlSelection } from "../../app/time-toolbar";
import { Button, LinkButton } from "../../ui/button";
import { RadioGroup } from "../../ui/field";
import { useIsPhone } from "../../ui/phone";
import { QueryEditor } from "../../ui/query-editor";
import { isLogQuery } from "../../ui/query-editor/tokens";
import { EmptyState } from "../../ui/status";
import { canChangeRules } from "../alerts/rights";
import { Facets } from "./facets";
import type { FeedOptions } from "./feed";
import { FilterChips } from "./filter-chips";
import { formatFilter, type LogFilter, parseFilter, withFilter, withToggledValue } from "./filters";
import { Patterns } from "./patterns";
import { Results } from "./results";
import { buildQuery, type SearchParts } from "./search";
import { TopValues } from "./top-values";
import { VolumeChart } from "./volume";
import { WidenedNotice, Widener } from "./widen";

interface LogConsoleProps {
  /** Labels that every line must have. */
  scope?: Record<string, string>;
  /** The page's heading, which shares a row with the time controls. */
  heading?: VNode;
}

const SOURCE_LABELS = ["instance", "service_name"];
const VIEWS = { lines: "Lines", patterns: "Patterns", top: "Top values" };

export function LogConsole({ scope = {}, heading }: LogConsoleProps): VNode {
  const [runCount, setRunCount] = useState(0);
  const [isUnfolded, setUnfolded] = useState(false);
  const isPhone = useIsPhone();
  const text = currentQuery().get("q") ?? "";
  const filters = urlFilters();
  const selection = urlSelection();

  const scoped = Object.entries(scope).map(
    ([name, value]): LogFilter => ({ source: "label", name, value, isNegated: false }),
  );
  const base = buildQuery(text, scoped);
  const query = buildQuery(base, filters);
  const exploreLink = link("/explore", { q: query, language: "logql", ...timeFields(selection) });
  const run = (typed: string) => {
    if (typed === text) setRunCount(runCount + 1);
    else setQuery({ q: typed || null }, "push");
  };

  return (
    <div class="column log-console" data-folded={(isPhone && !isUnfolded) || undefined}>
      <div class="log-head">
        {heading}
        <div class="actions log-filters">
          <FilterChips filters={filters} onChange={setFilters} />
          <span class="hint grow one-line foldable" title={query}>
            <code>{query}</code>
          </span>
        </div>
        <TimeControls selection={selection} />
      </div>
      <div class="log-controls">
        <SearchBox text={text} onRun={run} />
        {isPhone && (
          <Button aria-label="Options" aria-expanded={isUnfolded} onClick={() => setUnfolded(!isUnfolded)}>
            ⋯
          </Button>
        )}
        <ViewControls query={query} exploreLink={exploreLink} />
      </div>
      {isLogQuery(query) ? (
        <Search
          {...{ query, base, filters, selection, runCount }}
          sourceLabels={SOURCE_LABELS.filter((name) => !(name in scope))}
        />
      ) : (
        <EmptyState title="This query returns numbers, not lines">
          <a href={exploreLink}>Show it as a chart in Explore.</a>
        </EmptyState>
      )}
    </div>
  );
}

function ViewControls({ query, exploreLink }: { query: string; exploreLink: string }): VNode {
  return (
    <div class="actions foldable">
      <RadioGroup
        label="Show"
        choices={VIEWS}
        value={urlView()}
        onValue={(view) => setQuery({ show: view === "lines" ? null : view }, "push")}
      />
      <LinkButton variant="plain" href={exploreLink}>
        Open in Explore
      </LinkButton>
      {canChangeRules() && (
        <LinkButton variant="plain" href={newRuleLink(query, "logql")}>
          Create alert
        </LinkButton>
      )}
    </div>
  );
}

function SearchBox({ text, onRun }: { text: string; onRun(text: string): void }): VNode {
  const [typed, setTyped] = useState(text);
  const placeholder = useIsPhone() ? "Words or LogQL" : 'Words, "a phrase", -excluded, or LogQL';
  useLayoutEffect(() => setTyped(text), [text]);
  return (
    <search class="log-search">
      <QueryEditor
        language="logql"
        allowsWords
        label="Search logs"
        placeholder={placeholder}
        value={typed}
        onChange={setTyped}
        onRun={() => onRun(typed)}
      />
      <Button variant="primary" onClick={() => onRun(typed)}>
        Search
      </Button>
    </search>
  );
}

interface SearchProps extends SearchParts {
  query: string;
  selection: TimeSelection;
  runCount: number;
  sourceLabels: string[];
}

function Search({ query, base, filters, selection, runCount, sourceLabels }: SearchProps): VNode {
  const isOldestFirst = currentQuery().get("order") === "oldest";
  const isLive = selection.fixed === null && !isOldestFirst;
  const search: FeedOptions & SearchParts = {
    query,
    base,
    filters,
    window: () => currentWindow(selection),
    isOldestFirst,
    isLive,
  };
  const runKey = JSON.stringify([selectionKey(selection), runCount]);
  const searchKey = runKey + query;
  const view = urlView();
  if (currentQuery().has("widen")) return <Widener query={query} window={currentWindow(selection)} />;
  return (
    <>
      <WidenedNotice query={query} window={currentWindow(selection)} />
      <VolumeChart
        {...{ query, selection, searchKey }}
        onZoom={({ fromMs, toMs }) => selectTime(fixedAt(selection, { from: fromMs, to: toMs }), "push")}
      />
      <div class="log-body">
        <Facets search={search} runKey={runKey} onFilter={addFilter} onToggle={toggleValue} />
        {view === "lines" && (
          <Results
            key={`${searchKey}${isOldestFirst}`}
            search={search}
            sourceLabels={sourceLabels}
            onFilter={addFilter}
            onReverse={() => setQuery({ order: isOldestFirst ? null : "oldest" }, "push")}
          />
        )}
        {view === "patterns" && (
          <Patterns {...{ query, filters, selection, searchKey }} onFilter={addFilter} onOpen={showLines} />
        )}
        {view === "top" && (
          <TopValues
            {...{ search, searchKey }}
            name={urlField()}
            onName={(field) => setQuery({ field }, "push")}
            onFilter={addFilter}
          />
        )}
      </div>
    </>
  );
}

function urlView(): string {
  const view = currentQuery().get("show") ?? "";
  return Object.hasOwn(VIEWS, view) ? view : "lines";
}

/** As a parser would name it: `http.status` is `http_status`. */
function urlField(): string {
  return (currentQuery().get("field") || "service_name").replace(/\W/gu, "_").replace(/^\d/, "_$&");
}

function urlFilters(): LogFilter[] {
  return [...new Set(currentQuery().getAll("filter"))].flatMap((text) => parseFilter(text) ?? []);
}

/** Goes from a summary to its lines, in one step of the history. */
function showLines(filter: LogFilter): void {
  const query = queryWithFilters(withFilter(urlFilters(), filter));
  query.delete("show");
  replaceQuery(query, "push");
}

function addFilter(filter: LogFilter): void {
  setFilters(withFilter(urlFilters(), filter));
}

function toggleValue(filter: LogFilter): void {
  setFilters(withToggledValue(urlFilters(), filter));
}

function setFilters(filters: LogFilter[]): void {
  replaceQuery(queryWithFilters(filters), "push");
}

function queryWithFilters(filters: LogFilter[]): URLSearchParams {
  const query = new URLSearchParams(currentQuery());
  query.delete("filter");
  for (const filter of filters) query.append("filter", formatFilter(filter));
  return query;
}
