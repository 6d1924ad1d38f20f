// One page of checks. On a narrow screen, the style sheet turns each row into a card.

import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { now } from "../../api/clock";
import type { ListedCheck } from "../../api/generated";
import { type QueryResult, useQuery } from "../../api/query";
import { counted, duration, moment } from "../../ui/format";
import { Hint, Notice } from "../../ui/status";
import { type Column, Table } from "../../ui/table";
import { joinFacts, sentence } from "../../ui/text";
import { canOfferHostChanges } from "../host/retire";
import { CheckActions, PinButton } from "./actions";
import { checkText } from "./job-name";
import { checkKey, checkLink, expiresSoon, labelTexts, latencyText, settingsText, uptimeText } from "./listing";
import { loadRecent, type RecentResults } from "./recent";
import { Address, CheckState, ResultBar, TimeLeft } from "./status";

const RECENT_POLLING = { everyMs: 15_000, keepsData: true };

export function CheckTable({ shown, checks }: { shown: ListedCheck[]; checks: ListedCheck[] }): VNode {
  // A change of state reloads at once, so that the bar agrees with the state beside it.
  const states = shown.map((check) => checkKey(check) + check.state).join();
  const recent: QueryResult<Map<string, RecentResults>> = useQuery(
    (signal) => loadRecent(shown, recent.data, signal),
    [states],
    RECENT_POLLING,
  );
  const resultsOf = (check: ListedCheck) => recent.data?.get(checkKey(check));

  const columns: Column<ListedCheck>[] = [
    { title: "Check", cell: definitionCell },
    { title: "State", cell: stateCell },
    { title: "Recent results", cell: (check) => <RecentBar results={resultsOf(check)} /> },
    { title: "Uptime, 24 h", isNumeric: true, cell: (check) => uptimeCell(resultsOf(check)) },
    { title: "Latency", isNumeric: true, cell: latencyCell },
    { title: "Certificate", isNumeric: true, cell: certificateCell },
  ];
  if (canOfferHostChanges()) {
    const cell = (check: ListedCheck) => <CheckActions check={check} checks={checks} place="list" />;
    columns.push({ title: "Actions", isNumeric: true, cell });
  }

  return (
    <>
      {recent.error !== null && (
        <Notice tone="warn">Cannot load the recent results. {sentence(recent.error)} Retrying.</Notice>
      )}
      <div class="sheet checks" hidden={shown.length === 0}>
        <Table caption="Checks" columns={columns} rows={shown} rowKey={checkKey} />
      </div>
    </>
  );
}

function definitionCell(check: ListedCheck): VNode {
  return (
    <>
      <a class="check-name" href={checkLink(check)}>
        <b>
          <Address text={check.instance} />
        </b>{" "}
        <code class="clamp" title={check.check}>
          <Address text={checkText(check)} />
        </code>
      </a>
      <Hint>{joinFacts(settingsText(check), ...labelTexts(check)) || null}</Hint>
    </>
  );
}

function stateCell(check: ListedCheck): VNode {
  return (
    <>
      <CheckState check={check} />
      <PinButton check={check} />
    </>
  );
}

function RecentBar({ results }: { results: RecentResults | undefined }): VNode | null {
  // The list is polled more often than the results, and a page has 1,500 cells.
  return useMemo(() => {
    if (!results?.cells.length) return null;
    const step = duration(results.stepMs);
    const cells = results.cells.map(({ startMs, share }) => ({ period: `${step} from ${moment(startMs)}`, share }));
    const failedCount = cells.filter(({ share }) => share < 1).length;
    return (
      <ResultBar
        cells={cells}
        summary={`${counted(cells.length, "period")} of ${step}, ${failedCount} with failures`}
      />
    );
  }, [results]);
}

function uptimeCell(results: RecentResults | undefined): VNode | undefined {
  return results && <span data-label="Uptime, 24 h">{uptimeText(results.dayShare)}</span>;
}

function latencyCell({ duration_s, job }: ListedCheck): VNode | null {
  if (typeof duration_s !== "number") return null;
  return <span data-label={job ? "Duration" : "Latency"}>{latencyText(duration_s)}</span>;
}

function certificateCell(check: ListedCheck): VNode | null {
  if (typeof check.certificate_expires_s !== "number") return null;
  return (
    <span data-label="Certificate">
      <TimeLeft expiresMs={check.certificate_expires_s * 1000} isSoon={expiresSoon(check, now())} />
    </span>
  );
}
