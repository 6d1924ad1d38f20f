// A host's alerts: the current ones as a list, and those within the window as marks for the charts.

import type { VNode } from "preact";
import { alertTone, recoveryText } from "../../api/alert-state";
import { alertText, factsOf } from "../../api/alert-text";
import { get } from "../../api/client";
import { now } from "../../api/clock";
import type { AlertHistoryEntry, FiringAlert } from "../../api/generated";
import { type QueryResult, useQuery } from "../../api/query";
import { alertsLink } from "../../app/links";
import { currentWindow, selectionKey, type TimeSelection } from "../../app/time-selection";
import type { TimeWindow } from "../../app/time-window";
import { counted, duration } from "../../ui/format";
import { joinFacts } from "../../ui/text";

export interface HostAlertData {
  /** The first few current alerts. */
  alerts: FiringAlert[];
  alertCount: number;
  /** The newest alerts of the window. */
  history: AlertHistoryEntry[];
  windowCount: number;
}

const REFRESH_MS = 5000;
const ALERTS_MAX = 4;
const MARKS_MAX = 200;

export function useHostAlerts(instance: string | undefined, selection: TimeSelection): QueryResult<HostAlertData> {
  return useQuery((signal) => load(instance!, currentWindow(selection), signal), [instance, selectionKey(selection)], {
    everyMs: REFRESH_MS,
    isEnabled: instance !== undefined,
    keepsData: true,
  });
}

export function HostAlerts({ instance, query }: { instance: string; query: QueryResult<HostAlertData> }): VNode | null {
  if (query.error) {
    return (
      <div class="host-alerts">
        <p class="note">Cannot load this host's alerts: {query.error}</p>
      </div>
    );
  }
  if (!query.data) return null;

  const { alerts, alertCount, history, windowCount } = query.data;
  return (
    <div class="host-alerts">
      {alerts.length > 0 && (
        <ul aria-label="Alerts">
          {alerts.map((alert) => (
            <AlertLine key={alert.fingerprint} alert={alert} listed={alerts} />
          ))}
        </ul>
      )}
      {alerts.length < alertCount && (
        <a href={alertsLink("", { host: instance })}>All {counted(alertCount, "alert")}</a>
      )}
      {history.length < windowCount && (
        <p class="note">
          {`The charts mark only the newest ${history.length} of `}
          <a href={alertsLink("history", { host: instance })}>{counted(windowCount, "alert")} in this window</a>
        </p>
      )}
    </div>
  );
}

export function AlertLine({ alert, listed }: { alert: FiringAlert; listed: FiringAlert[] }): VNode {
  const isFiring = alert.state === "firing";
  const state = alert.ack ? `acknowledged by ${alert.ack.by}` : isFiring ? alert.severity : alert.state;
  const recovery = recoveryText(alert);
  return (
    <li data-tone={alertTone(alert)}>
      <a href={alertsLink("", { alert: alert.fingerprint })}>{alert.name}</a>
      <span class="grow clamp">
        {recovery && `${recovery}. Was: `}
        {alertText(factsOf(alert), listed.map(factsOf))}
      </span>
      <span>{joinFacts(state, alert.unknown_reason && "state unknown", duration(now() - alert.starts_ms))}</span>
    </li>
  );
}

async function load(host: string, { from, to }: TimeWindow, signal: AbortSignal): Promise<HostAlertData> {
  const window = { from_ms: Math.round(from), to_ms: Math.round(to) };
  const [list, history] = await Promise.all([
    get("/api/strobe/v1/alerts", { host, limit: ALERTS_MAX, alerts_limit: ALERTS_MAX }, signal),
    get("/api/strobe/v1/alerts/history", { host, ...window, limit: MARKS_MAX }, signal),
  ]);
  return {
    alerts: list.groups.flatMap((group) => group.alerts).slice(0, ALERTS_MAX),
    alertCount: list.total,
    history: history.entries,
    windowCount: history.total,
  };
}
