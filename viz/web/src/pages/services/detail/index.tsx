// The page of one service: its present state and alerts, and its charts and logs in a time range.
//
//   #/services/detail?instance=db-1&service=postgresql
//   #/services/detail?instance=db-1:9187&job=postgres      a server that only an exporter reads

import type { VNode } from "preact";
import { now } from "../../../api/clock";
import { queryFiguresAt } from "../../../api/figures";
import { useQuery } from "../../../api/query";
import type { Labels } from "../../../api/types/prometheus";
import { link, type PageProps } from "../../../app/router";
import { currentWindow, selectionKey } from "../../../app/time-selection";
import { TimeControls, urlSelection } from "../../../app/time-toolbar";
import { Copyable } from "../../../ui/copyable";
import { counted, duration } from "../../../ui/format";
import { Page } from "../../../ui/page";
import { QueryView } from "../../../ui/query-view";
import { EmptyState, Notice } from "../../../ui/status";
import { joinFacts } from "../../../ui/text";
import { AlertLine } from "../../host/alerts";
import { kindName, matchersOf, type Service } from "../listing";
import { loadServices } from "../load";
import { ServiceHost, StateTag } from "../table";
import { ServiceCharts } from "./charts";
import { ServiceLogs } from "./logs";

interface ServiceDetails {
  service: Service;
  startedMs: number | null;
  /** What is wrong at present, as sentences, whether or not an alert reports it. */
  faults: string[];
  accessLogs: string[];
}

const IDENTITY_LABELS = ["instance", "service", "job", "agent_host"];
const REFRESH_MS = 10_000;
const LOOKBACK_MS_MIN = 300_000;

export default function ServicePage({ query: url }: PageProps): VNode {
  const identity = { instance: "", ...Object.fromEntries([...url].filter(([name]) => IDENTITY_LABELS.includes(name))) };
  const selection = urlSelection();
  const key = matchersOf(identity);
  const query = useQuery(
    (signal) => loadDetails(identity, currentWindow(selection).from, signal),
    [key, selectionKey(selection)],
    { everyMs: REFRESH_MS, keepsData: true },
  );

  return (
    <Page
      title={query.data?.service.name ?? url.get("service") ?? "Service"}
      class="column service-page"
      actions={<TimeControls selection={selection} />}
    >
      <QueryView subject="the service" query={query}>
        {(details) =>
          details ? (
            <div key={matchersOf(details.service.identity)} class="column">
              <Summary {...details} />
              <ServiceCharts service={details.service} selection={selection} />
              <ServiceLogs {...details} selection={selection} />
            </div>
          ) : (
            <EmptyState title="No such service">
              It was not reported in this time range, or your account may not see it.{" "}
              <a href={link("/services")}>Show all services</a>
            </EmptyState>
          )
        }
      </QueryView>
    </Page>
  );
}

function Summary({ service, startedMs, faults }: ServiceDetails): VNode {
  const { alerts, missingAccess, ports, downReason, hostState } = service;
  const facts = {
    Host: <ServiceHost service={service} />,
    Kind: joinFacts(kindName(service), service.isExporter && "read by an exporter"),
    Unit: service.unit,
    Container: service.container,
    [ports.length === 1 ? "Port" : "Ports"]: ports.join(", "),
    Uptime: startedMs !== null && !hostState && downReason === null && duration(now() - startedMs),
    Load: !hostState && service.figure,
  };
  const known = Object.entries(facts).filter(([, value]) => value);
  return (
    <section class="column" aria-label="Summary">
      <div class="controls">
        <StateTag service={service} />
        <dl class="host-facts">
          {known.map(([name, value]) => (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
      </div>
      {downReason && <Notice tone="alarm">Down: {downReason}.</Notice>}
      {faults.length > 0 && <Notice tone="warn">{faults.join(" ")}</Notice>}
      {alerts.length > 0 && (
        <div class="host-alerts">
          <ul aria-label="Alerts">
            {alerts.map((alert) => (
              <AlertLine key={alert.fingerprint} alert={alert} listed={alerts} />
            ))}
          </ul>
        </div>
      )}
      {missingAccess.map(({ reason, command }) => (
        <div key={reason + command} class="sheet padded column">
          <p>
            <b>It is not read in full:</b> it {reason}.{command && ` On ${service.host}:`}
          </p>
          {command && <Copyable text={command} />}
        </div>
      ))}
    </section>
  );
}

/** Returns null if the service has not been reported since `sinceMs`. */
async function loadDetails(identity: Labels, sinceMs: number, signal: AbortSignal): Promise<ServiceDetails | null> {
  const atMs = Math.round(now());
  const matchers = matchersOf(identity);
  const lookbackMs = Math.max(LOOKBACK_MS_MIN, Math.round(atMs - sinceMs));
  const of = (name: string) => `strobe_service_${name}{${matchers}}`;
  const queries = {
    started: of("start_time_seconds"),
    exhausted: `${of("out_of_connections")} > 0`,
    stopped: `${of("replication_stopped")} > 0`,
    waiters: `${of("lock_waiters")} > 0`,
    blockers: of("lock_blocker"),
    logs: `count by (log) (strobe_http_requests_total{${matchers}})`,
  };
  const [[service], { series }] = await Promise.all([
    loadServices({ instances: matchersOf({ instance: identity["instance"]! }), matchers, atMs, lookbackMs }, signal),
    queryFiguresAt(queries, atMs, signal),
  ]);
  if (!service) return null;

  const waiterCount = series.waiters[0]?.values[0];
  const blockers = series.blockers.map(({ labels: { user = "an unknown user", application } }) =>
    application ? `${user} (${application})` : user,
  );
  const faults = [
    series.exhausted.length > 0 && "It is out of connections.",
    series.stopped.length > 0 && "Replication has stopped.",
    waiterCount && `Waiting for a lock: ${counted(waiterCount, "session")}.`,
    blockers.length > 0 && `Blocked by ${blockers.join(", ")}.`,
  ];
  return {
    service,
    startedMs: series.started[0] ? series.started[0].values[0]! * 1000 : null,
    faults: faults.filter((fault) => typeof fault === "string"),
    accessLogs: series.logs.flatMap(({ labels }) => labels["log"] ?? []),
  };
}
