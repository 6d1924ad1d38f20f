// The alerts that have fired, newest first and grouped by day. Each expands to a chart of its time.

import { toneOf } from "../../api/alert-summary";
import { alertText, valueText } from "../../api/alert-text";
import { get } from "../../api/client";
import { now } from "../../api/clock";
import type { AlertHistoryEntry } from "../../api/generated";
import { useQuery } from "../../api/query";
import { alertsLink } from "../../app/links";
import { currentQuery } from "../../app/router";
import { windowOf } from "../../app/time-window";
import { timeZone } from "../../app/time-zone";
import { duration, moment } from "../../ui/format";
import { Disclosure, FactList, ListCard } from "../../ui/list";
import { currentOffset, FilterBox, FilterChips, Pager } from "../../ui/list-controls";
import { POLLED_LIST, QueryView } from "../../ui/query-view";
import { EmptyState, Hint, Tag } from "../../ui/status";
import { joinFacts } from "../../ui/text";
import { type ExpandedRows, useExpanded } from "../../ui/use-expanded";
import { ChangesLink } from "./changes-link";
import { chartStart } from "./chart-window";
import { HostLink } from "./host-link";
import { narrowed, searchFields } from "./labels";
import { FILTER_LABEL, labelList, SeverityTag } from "./parts";
import { chartOf, RuleChart, useRule } from "./rules/chart";

const ENTRIES_PER_PAGE = 50;
/** A chart continues for this long after the alert is resolved, to show the recovery. */
const RECOVERY_MS = 4 * 60_000;

export function HistorySection() {
  const query = currentQuery();
  const fields = {
    ...searchFields(query.get("q")),
    host: query.get("host"),
    offset: currentOffset(),
    limit: ENTRIES_PER_PAGE,
  };
  const load = async (signal: AbortSignal) => ({
    ...(await get("/api/strobe/v1/alerts/history", fields, signal)),
    isFiltered: query.has("q") || query.has("host"),
  });
  const history = useQuery(load, [String(query)], POLLED_LIST);
  const expanded = useExpanded();

  return (
    <div class="column">
      <div class="controls">
        <Hint>Alerts that have fired, newest first, in the time zone {timeZone.value}.</Hint>
        <FilterBox label={FILTER_LABEL} />
      </div>
      <QueryView subject="the history" query={history}>
        {({ total, entries, isFiltered }) => (
          <>
            <FilterChips names={["host"]} />
            {[...new Set(entries.map(dayOf))].map((day) => (
              <ListCard key={day} title={moment(now()).startsWith(day) ? "Today" : day}>
                {entries
                  .filter((entry) => dayOf(entry) === day)
                  .map((entry) => (
                    <HistoryRow key={keyOf(entry)} entry={entry} listed={entries} expanded={expanded} />
                  ))}
              </ListCard>
            ))}
            {total === 0 && <NoHistory isFiltered={isFiltered} />}
            <Pager total={total} pageSize={ENTRIES_PER_PAGE} />
          </>
        )}
      </QueryView>
    </div>
  );
}

function NoHistory({ isFiltered }: { isFiltered: boolean }) {
  return isFiltered ? (
    <EmptyState title="No matching alerts">
      <a href={alertsLink("history")}>Show the full history</a>
    </EmptyState>
  ) : (
    <EmptyState title="No alert has fired yet">Alerts are listed here with their start time and duration.</EmptyState>
  );
}

interface HistoryRowProps {
  entry: AlertHistoryEntry;
  listed: AlertHistoryEntry[];
  expanded: ExpandedRows;
}

function HistoryRow({ entry, listed, expanded }: HistoryRowProps) {
  const isOpen = expanded.has(keyOf(entry));
  const words = alertText(entry, listed);
  const lasted = duration((entry.ends_ms ?? now()) - entry.starts_ms);
  return (
    <li class="entry" data-open={isOpen || undefined}>
      <time class="hint">{moment(entry.starts_ms).slice(11)}</time>
      <div class="entry-main">
        <div class="entry-title">
          <Disclosure isOpen={isOpen} onToggle={() => expanded.toggle(keyOf(entry))}>
            {joinFacts(entry.name, entry.host)}
          </Disclosure>
          <SeverityTag severity={entry.severity} />
        </div>
        {words && <p class="hint clamp">{words}</p>}
      </div>
      <div class="outcome">
        {entry.ends_ms === null ? (
          <a href={alertsLink("", { alert: entry.fingerprint })}>Firing for {lasted}</a>
        ) : (
          <Tag tone="quiet">Resolved after {lasted}</Tag>
        )}
      </div>
      {isOpen && <HistoryDetails entry={entry} />}
    </li>
  );
}

function HistoryDetails({ entry }: { entry: AlertHistoryEntry }) {
  const { starts_ms: startsMs, ends_ms: endsMs, labels } = entry;

  // The rule may have been deleted since. Its threshold is not drawn, because it may have been another one then.
  const rule = useRule(entry.rule_id);
  const chart = chartOf(
    rule ?? { chart: null, meaning: null, threshold: null, chart_expression: entry.chart_expression ?? "" },
    rule?.form,
  );
  const host = labels["instance"] ? [{ instance: labels["instance"] }] : [];

  const from = chartStart(startsMs, endsMs ?? now());
  const to = endsMs !== null && endsMs + RECOVERY_MS < now() ? endsMs + RECOVERY_MS : null;
  const facts = {
    Started: moment(startsMs),
    Resolved: endsMs !== null && moment(endsMs),
    "Last value": valueText(entry.value),
    Labels: labelList(labels),
  };
  return (
    <div class="entry-details">
      {chart && rule !== undefined && (
        <RuleChart
          chart={{ ...chart, expression: narrowed(chart.expression, host), threshold: null }}
          preferred={[labels]}
          window={{ from, to }}
          marks={[{ fromMs: startsMs, toMs: endsMs, tone: toneOf(entry.severity) }]}
        />
      )}
      <FactList facts={facts} />
      <p class="links">
        <ChangesLink alert={entry} rule={rule} />
        {entry.rule_id && <a href={alertsLink("rules", { rule: entry.rule_id })}>View rule</a>}
        <HostLink instance={entry.host} window={windowOf(from, to ?? now())} />
      </p>
    </div>
  );
}

function keyOf(entry: AlertHistoryEntry): string {
  return `${entry.fingerprint} ${entry.starts_ms}`;
}

function dayOf(entry: AlertHistoryEntry): string {
  return moment(entry.starts_ms).slice(0, 10);
}
