// The page of one check: its state and settings, certificates, long-term uptime, latency and outages.

import type { VNode } from "preact";
import { get } from "../../../api/client";
import { now } from "../../../api/clock";
import type { ListedCheck } from "../../../api/generated";
import { useQuery } from "../../../api/query";
import { currentQuery, link } from "../../../app/router";
import { duration, moment } from "../../../ui/format";
import { CodeList, FactList } from "../../../ui/list";
import { Page } from "../../../ui/page";
import { QueryView } from "../../../ui/query-view";
import { EmptyState } from "../../../ui/status";
import { CheckActions, PinButton } from "../actions";
import { isSameCheck } from "../draft";
import { checkText, jobName } from "../job-name";
import { checkKey, fingerprintText, LIST_POLLING, labelTexts, latencyText, settingsText } from "../listing";
import { Address, CheckState } from "../status";
import { CertificatesCard } from "./certificates-card";
import { HistoryCards } from "./history-cards";
import { MessageCard } from "./message-card";
import { UptimeCard } from "./uptime-card";

export default function CheckPage(): VNode {
  const host = currentQuery().get("host") ?? "";
  const wanted = currentQuery().get("check") ?? "";
  const query = useQuery((signal) => get("/api/strobe/v1/checks", {}, signal), [host, wanted], LIST_POLLING);
  const checks = query.data ?? [];

  // After an edit, the link has the browser's spelling of a URL, which may differ from the broker's.
  const matches = checks.filter(({ instance, check }) => instance === host && isSameCheck(check, wanted));
  const check = matches.find(({ check }) => check === wanted) ?? matches[0];

  return (
    <Page
      title={titleOf(check ?? { instance: host, check: wanted })}
      class="column check-page"
      actions={check && <CheckActions check={check} checks={checks} place="detail" />}
    >
      <QueryView subject="the check" query={query}>
        {() => (check ? <CheckCards key={checkKey(check)} check={check} /> : <NoSuchCheck />)}
      </QueryView>
    </Page>
  );
}

/** A host may have many checks. A URL that has the host's name in it says all. */
function titleOf(named: Pick<ListedCheck, "instance" | "check">): string {
  const { instance, check } = named;
  const address = check.replace(/^https?:\/\//, "").replace(/\/?(\?.*)?$/, "");
  return jobName(named) ?? (address.startsWith(instance) ? address || "Check" : `${instance}: ${address}`);
}

function CheckCards({ check }: { check: ListedCheck }): VNode {
  return (
    <>
      <div class="check-overview">
        <SummaryCard check={check} />
        <UptimeCard check={check} />
      </div>
      {check.job && <MessageCard check={check} />}
      <CertificatesCard check={check} />
      <HistoryCards check={check} />
    </>
  );
}

function SummaryCard({ check }: { check: ListedCheck }): VNode {
  const { job, duration_s, options, offered_pin } = check;
  const labels = labelTexts(check);
  const fingerprint = (pin: string | null | undefined) => pin && <code>{fingerprintText(pin)}</code>;
  const facts = {
    Check: (
      <code>
        <Address text={checkText(check)} />
      </code>
    ),
    Host: job && jobName(check) !== check.instance && check.instance,
    [job ? "Schedule" : "Options"]: settingsText(check),
    "Last run": job && (job.last_run_ms ? timeText(job.last_run_ms) : "never"),
    "Running since": job?.running_since_ms && timeText(job.running_since_ms),
    "Next run due": check.state !== "paused" && job?.due_ms && timeText(job.due_ms),
    [job ? "Duration" : "Latency"]: duration_s !== null && latencyText(duration_s),
    Labels: labels.length > 0 && <CodeList texts={labels} />,
    "Pinned certificate": fingerprint(options["pin"]),
    "Refused certificate": fingerprint(offered_pin),
  };
  return (
    <section class="sheet padded column" aria-label="Summary">
      <div>
        <CheckState check={check} />
        <PinButton check={check} />
      </div>
      <FactList facts={facts} />
    </section>
  );
}

function NoSuchCheck(): VNode {
  return (
    <EmptyState title="No such check">
      It was removed or renamed, or your account may not see it. <a href={link("/checks")}>Show all checks</a>
    </EmptyState>
  );
}

function timeText(ms: number): string {
  const aheadMs = ms - now();
  return `${moment(ms)} (${aheadMs > 0 ? `in ${duration(aheadMs)}` : `${duration(-aheadMs)} ago`})`;
}
