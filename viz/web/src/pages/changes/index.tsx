// "What changed?": the series and log streams that differ most between a time range and the time before it.

import { useMemo, useState } from "preact/hooks";
import { get } from "../../api/client";
import type { ChangeList, ChangeReport } from "../../api/generated";
import { useQuery } from "../../api/query";
import { hostLink, namedHostId } from "../../app/links";
import { link, type PageProps } from "../../app/router";
import { currentWindow, parseTimeSelection, selectionKey, timeFields } from "../../app/time-selection";
import { TimeControls } from "../../app/time-toolbar";
import { Button, LinkButton } from "../../ui/button";
import { counted, duration, moment } from "../../ui/format";
import { Page } from "../../ui/page";
import { Hint, Notice } from "../../ui/status";
import { sentence } from "../../ui/text";
import { rankChanges } from "./ranking";
import { ChangeRow } from "./rows";

const CHANGES_SHOWN = 12;

export default function ChangesPage({ query }: PageProps) {
  const instance = query.get("instance") || null;
  const selection = parseTimeSelection(query);

  // Choosing the same range again makes a new `query`, and so compares up to the present.
  const window = useMemo(() => currentWindow(selection), [query, selectionKey(selection)]);
  const params = { from_ms: Math.round(window.from), to_ms: Math.round(window.to), instance };
  const { data, error, refresh } = useQuery(
    (signal) => get("/api/strobe/v1/changes", params, signal),
    Object.values(params),
  );
  const actions = (
    <div class="actions">
      {instance && (
        <LinkButton href={hostLink(namedHostId(instance), timeFields(selection))}>Open {instance}</LinkButton>
      )}
      <TimeControls selection={selection} shown={() => window} canPause={false} />
    </div>
  );

  return (
    <Page title="What changed?" class="changes" actions={actions}>
      <div role="alert">
        {error !== null && (
          <Notice tone="alarm">
            <b>Cannot compare this range.</b> {sentence(error)} <Button onClick={refresh}>Try again</Button>
          </Notice>
        )}
      </div>
      {data && <Report report={data} instance={instance} />}
      {!data && error === null && <p class="note loading">Comparing…</p>}
    </Page>
  );
}

function Report({ report, instance }: { report: ChangeReport; instance: string | null }) {
  const { from_ms: from, to_ms: to } = report;
  const isOneDay = moment(from).slice(0, 10) === moment(to).slice(0, 10);
  const hasOthers = report.fleet.host_count > 0 || report.fleet.logs.length + report.fleet.patterns.length > 0;
  return (
    <>
      <Hint>
        <b>
          {moment(from)} to {moment(to).slice(isOneDay ? 11 : 0)}
        </b>{" "}
        (shaded in the charts), compared with the {duration(from - report.start_ms + report.step_ms)} before.
      </Hint>
      {report.warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          {sentence(warning)}
        </Notice>
      ))}
      {report.host && <Section title={`On ${instance}`} list={report.host} report={report} />}
      {(!report.host || hasOthers) && (
        <Section
          title={report.host ? "On other hosts" : "Across the fleet"}
          list={report.fleet}
          report={report}
          isFleet
        />
      )}
      {report.host && !hasOthers && <Hint>No other host has data to compare.</Hint>}
      {report.host && hasOthers && (
        <div class="actions">
          <LinkButton href={link("/changes", { from, to })}>Rank all hosts together</LinkButton>
        </div>
      )}
    </>
  );
}

interface SectionProps {
  title: string;
  list: ChangeList;
  report: ChangeReport;
  isFleet?: boolean;
}

function Section({ title, list, report, isFleet = false }: SectionProps) {
  const [isExpanded, setExpanded] = useState(false);
  const ranked = rankChanges(list);
  const shown = isExpanded ? ranked : ranked.slice(0, CHANGES_SHOWN);
  const hosts = isFleet ? ` of ${counted(list.host_count, "host")}` : "";

  return (
    <section class="sheet change-section" aria-label={title}>
      <header>
        <h2>{title}</h2>
        <span class="hint">
          {list.series_count.toLocaleString("en")} series{hosts} compared
        </span>
      </header>
      {shown.length > 0 && (
        <ol>
          {shown.map((change) => (
            <ChangeRow key={change.query} change={change} report={report} showsHost={isFleet} />
          ))}
        </ol>
      )}
      <footer>
        <span class="hint">{summary(list, shown.length === ranked.length)}</span>
        {ranked.length > CHANGES_SHOWN && (
          <Button variant="plain" aria-expanded={isExpanded} onClick={() => setExpanded(!isExpanded)}>
            {isExpanded ? "Show fewer" : `Show ${ranked.length - CHANGES_SHOWN} more`}
          </Button>
        )}
      </footer>
    </section>
  );
}

function summary({ series, logs, patterns, series_count, unlisted_count }: ChangeList, isWhole: boolean): string {
  const sentences = [
    series_count === 0 && "No series has data in this range and before it.",
    series_count > 0 && series.length === 0 && "No series stands out.",
    logs.length + patterns.length === 0 && "No log stream stands out.",
    isWhole && unlisted_count > 0 && `${counted(unlisted_count, "smaller change")} not listed.`,
  ];
  return sentences.filter(Boolean).join(" ");
}
