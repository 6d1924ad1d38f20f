// The silences: active, scheduled and expired.

import { useEffect } from "preact/hooks";
import { account } from "../../../api/account";
import { get, post } from "../../../api/client";
import { now } from "../../../api/clock";
import type { ListedSilence, SilenceList } from "../../../api/generated";
import { useQuery } from "../../../api/query";
import { alertsLink } from "../../../app/links";
import { currentQuery } from "../../../app/router";
import { Actions, Button } from "../../../ui/button";
import { FormDialog, openDialog } from "../../../ui/dialog";
import { counted, duration } from "../../../ui/format";
import { CodeList, ListCard } from "../../../ui/list";
import { currentOffset, FilterChips, Pager, setFilter } from "../../../ui/list-controls";
import { POLLED_LIST, QueryView } from "../../../ui/query-view";
import { EmptyState, Hint } from "../../../ui/status";
import { shortTime } from "../../../ui/text";
import { confirmChange } from "../../../ui/toast";
import { ALL_ALERTS } from "../matchers";
import { canChange } from "../rights";
import { SilenceDialog } from "./dialog";
import { describeSchedule, parseSchedule } from "./schedule";

const SILENCES_PER_PAGE = 100;
const HEADINGS = { active: "Active", pending: "Scheduled", expired: "Expired" };

export function SilencesSection() {
  const page = { offset: currentOffset(), limit: SILENCES_PER_PAGE };
  const load = (signal: AbortSignal) => get("/api/strobe/v1/silences", page, signal);
  const silences = useQuery(load, [page.offset], POLLED_LIST);
  useEffect(openRequestedDialog, []);

  return (
    <div class="column">
      <div class="controls">
        <Hint>
          A silenced alert stays on the page. Only its resolution is sent, to channels that were notified of it.
        </Hint>
        {canChange() && (
          <Button variant="primary" onClick={() => openDialog(<SilenceDialog draft={{}} />)}>
            New silence
          </Button>
        )}
      </div>
      <QueryView subject="silences" query={silences}>
        {(list) => <SilenceCards {...list} />}
      </QueryView>
    </div>
  );
}

/** A link may ask for the dialog. Its parameters are removed, so that a reload does not open the dialog again. */
function openRequestedDialog(): void {
  const query = currentQuery();
  if (!query.has("new")) return;

  const draft = { matchers: query.getAll("filter"), comment: query.get("comment") ?? "" };
  setFilter({ new: null, filter: null, comment: null });
  if (account().may.alerting) openDialog(<SilenceDialog draft={draft} />);
}

function SilenceCards({ total, silences }: SilenceList) {
  const selected = silences.find(({ id }) => id === currentQuery().get("silence"));
  const cards = Object.entries(HEADINGS).map(([state, heading]) => {
    const rows = (selected ? [selected] : silences)
      .filter((silence) => silence.state === state)
      .map((silence) => <SilenceRow key={silence.id} silence={silence} />);
    return (
      rows.length > 0 && (
        <ListCard key={state} title={heading}>
          {rows}
        </ListCard>
      )
    );
  });
  return (
    <>
      {selected && <FilterChips names={["silence"]} />}
      {cards}
      {total === 0 && (
        <EmptyState title="No silences">
          Create one for planned work or a weekly window, or from an alert that can wait.
        </EmptyState>
      )}
      {!selected && <Pager total={total} pageSize={SILENCES_PER_PAGE} />}
    </>
  );
}

function SilenceRow({ silence }: { silence: ListedSilence }) {
  const { matchers, comment, state, alerts, repeat, zone } = silence;
  const time = {
    active: `${repeat ? "ends" : "expires"} in ${duration(silence.ends_ms - now())}, at ${shortTime(silence.ends_ms)}`,
    pending: `${repeat ? "next from" : "from"} ${shortTime(silence.starts_ms)} until ${shortTime(silence.ends_ms)}`,
    expired: `expired at ${shortTime(silence.ends_ms)}`,
  }[state];
  return (
    <li class="entry" data-state={state}>
      <div class="entry-main">
        <h3>{comment || "No reason given"}</h3>
        {repeat && zone && <p>{describeSchedule(parseSchedule({ repeat, zone }))}</p>}
        {matchers.join() === ALL_ALERTS ? <Hint>All alerts except Heartbeat</Hint> : <CodeList texts={matchers} />}
        {silence.covers_exporters && <Hint>Also covers local exporters</Hint>}
        <Hint>
          {silence.by} · {time}
          {alerts > 0 && (
            <>
              {" · "}
              <a href={alertsLink("", { filter: `{${matchers.join(",")}}` })}>mutes {counted(alerts, "alert")}</a>
            </>
          )}
        </Hint>
      </div>
      {canChange() && (
        <Actions>
          {state === "expired" ? (
            <Button onClick={() => openDialog(<SilenceDialog draft={{ matchers, comment, repeat, zone }} />)}>
              Recreate
            </Button>
          ) : (
            <>
              <Button onClick={() => openDialog(<SilenceDialog draft={silence} />)}>Edit</Button>
              <Button onClick={() => openDialog(<ExpireDialog silence={silence} />)}>Expire</Button>
            </>
          )}
        </Actions>
      )}
    </li>
  );
}

function ExpireDialog({ silence: { id, matchers, alerts, repeat } }: { silence: ListedSilence }) {
  const submit = async () => {
    await post("/api/strobe/v1/silences/expire", { id });
    confirmChange("The silence has expired.");
  };
  return (
    <FormDialog title="Expire this silence?" verb="Expire silence" onSubmit={submit}>
      <CodeList texts={matchers} />
      <Hint>
        {alerts > 0
          ? `It mutes ${counted(alerts, "alert")}, which may send notifications again.`
          : "It does not mute any alert now."}
        {repeat && " It will not recur."}
      </Hint>
    </FormDialog>
  );
}
