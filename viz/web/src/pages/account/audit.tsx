// The audit log of all brokers, newest first. The filters and the position are in the URL.

import { useState } from "preact/hooks";
import { get, getBlob } from "../../api/client";
import type { AuditListing } from "../../api/generated";
import { useQuery } from "../../api/query";
import type { Params } from "../../api/route-types";
import { currentQuery } from "../../app/router";
import { parseZoned } from "../../app/time-zone";
import { Button } from "../../ui/button";
import { download } from "../../ui/download";
import { TextField } from "../../ui/field";
import { ListCard } from "../../ui/list";
import { FilterBox, FilterChips, setFilter } from "../../ui/list-controls";
import { QueryView } from "../../ui/query-view";
import { EmptyState, Hint, Notice } from "../../ui/status";
import { errorSentence, sentence } from "../../ui/text";
import { toast } from "../../ui/toast";
import { AuditRow } from "./audit-row";

const ENTRIES_PER_PAGE = 50;
/** The most that the broker returns in one response. */
const EXPORT_ENTRIES_MAX = 10_000;
/** A search may read every broker's whole log. */
const POLLING = { everyMs: 10_000, keepsData: true };

export function AuditLog() {
  const parameters = currentQuery();
  const fields = { ...filterOf(parameters), cursor: parameters.get("cursor"), limit: ENTRIES_PER_PAGE };
  const load = (signal: AbortSignal) => get("/api/strobe/v1/audit/entries", fields, signal);
  const query = useQuery(load, [String(parameters)], POLLING);

  const isFailuresOnly = parameters.has("failed");
  const toggleFailures = () => setFilter({ failed: isFailuresOnly ? null : "1" });
  return (
    <div class="column audit">
      <div class="controls">
        <FilterBox label="Search the log" />
        <Button variant="chip" aria-pressed={isFailuresOnly} onClick={toggleFailures}>
          Only failures
        </Button>
        <div class="actions end days">
          <DayFilter name="since" label="From" />
          <DayFilter name="until" label="To" />
        </div>
      </div>
      <QueryView subject="the audit log" query={query}>
        {(page) => <AuditEntries page={page} />}
      </QueryView>
    </div>
  );
}

function DayFilter({ name, label }: { name: string; label: string }) {
  const [day, setDay] = useState(currentQuery().get(name) ?? "");
  const change = (value: string) => {
    setDay(value);
    setFilter({ [name]: value || null });
  };
  return <TextField type="date" label={label} value={day} onValue={change} />;
}

function AuditEntries({ page: { entries, next, warnings } }: { page: AuditListing }) {
  const exportButton = (
    <Hint>
      <Button variant="plain" onClick={downloadCsv}>
        Download CSV
      </Button>
      {` of the newest ${EXPORT_ENTRIES_MAX.toLocaleString("en")} matches`}
    </Hint>
  );
  return (
    <>
      {warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          {sentence(warning)}
        </Notice>
      ))}
      <FilterChips names={["who", "what"]} />
      {entries.length === 0 ? (
        <EmptyState title="No entry matches">Try fewer words or other dates.</EmptyState>
      ) : (
        <ListCard name="log" title="Changes and sign-ins" extra={exportButton}>
          {entries.map((entry) => (
            <AuditRow key={`${entry.broker} ${entry.n}`} entry={entry} />
          ))}
        </ListCard>
      )}
      <CursorPager next={next} />
    </>
  );
}

async function downloadCsv(): Promise<void> {
  const fields = { ...filterOf(currentQuery()), format: "csv", limit: EXPORT_ENTRIES_MAX };
  try {
    download("strobe-audit.csv", await getBlob("/api/strobe/v1/audit/entries", fields));
  } catch (error) {
    toast(`Cannot download the audit log. ${errorSentence(error)}`);
  }
}

function CursorPager({ next }: { next: string | null }) {
  const isNewest = !currentQuery().has("cursor");
  if (isNewest && next === null) return null;

  const turnTo = (cursor: string | null) => {
    setFilter({ cursor });
    scrollTo(0, 0);
  };
  return (
    <nav class="pager" aria-label="Pagination">
      <Button disabled={isNewest} onClick={() => turnTo(null)}>
        Newest
      </Button>
      <Button disabled={next === null} onClick={() => turnTo(next)}>
        Older
      </Button>
    </nav>
  );
}

function filterOf(parameters: URLSearchParams): Params<"GET", "/api/strobe/v1/audit/entries"> {
  // A day begins and ends in the page's time zone, as the list shows it.
  const seconds = (name: string, time: string) => {
    const ms = parseZoned(`${parameters.get(name)}T${time}`);
    return ms > 0 ? String(ms / 1000) : null;
  };
  return {
    search: parameters.get("q"),
    who: parameters.get("who"),
    what: parameters.get("what"),
    failed: parameters.has("failed") ? "1" : null,
    since: seconds("since", "00:00"),
    until: seconds("until", "23:59:59.999"),
  };
}
