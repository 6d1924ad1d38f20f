// What a host's row and its card say about its state. They are plain functions, for the reason given in row.tsx.

import type { ReadonlySignal } from "@preact/signals";
import type { VNode } from "preact";
import { alertsOf, toneOf } from "../../api/alert-summary";
import type { ListedCheck, ListedMachine } from "../../api/generated";
import type { LiveHost } from "../../api/types/live";
import { alertsLink, link } from "../../app/links";
import { ago, counted, format } from "../../ui/format";
import { StateBadge } from "../../ui/host-state";
import { shortTime } from "../../ui/text";
import { silencesOf } from "../host/silences";
import { saturation, severity } from "./attention";
import type { HostFaults } from "./hardware";

const WARNINGS: Record<string, string> = { "disk busy": "disk busy", "disk full": "low disk space" };

export function hostBadge({ state }: LiveHost, mayBeOff: boolean): VNode {
  if (!mayBeOff) return <StateBadge state={state} />;
  return (
    <>
      <StateBadge state={state} isExpected={state !== "fresh"} />
      <span class="tag" data-tone="quiet" title="It raises no alert when it is off">
        not always on
      </span>
    </>
  );
}

/**
 * Counts the host's checks that are down, or else those that fail. `listed` is its part of the list of checks. Until
 * that has loaded, the checks of `info` stand in, which lack the jobs.
 */
export function checkTag(info: ListedMachine | undefined, listed: ListedCheck[] | undefined): VNode | null {
  const checks = listed ?? info?.checks ?? [];
  const countOf = (wanted: string) => checks.filter(({ state }) => state === wanted).length;
  const state = ["down", "failing"].find((one) => countOf(one) > 0);
  if (!info || !state) return null;
  const text = `${counted(countOf(state), "check")} ${state}`;
  const tone = state === "down" ? "alarm" : "warn";
  return (
    <a class="tag check-count" href={link("/checks", { q: info.instance })} title={text} data-tone={tone}>
      {text}
    </a>
  );
}

/** A row has no room for the time, which is then only in the tooltip. */
export function silenceTag(info: ListedMachine | undefined, length: "short" | "long"): VNode | null {
  const [silence] = info ? silencesOf(info) : [];
  if (!silence) return null;
  const text = `silenced until ${shortTime(silence.ends_ms)}`;
  return (
    <a class="tag" href={alertsLink("silences", { silence: silence.id })} title={text} data-tone="quiet">
      {length === "long" ? text : "silenced"}
    </a>
  );
}

export function alertTag(instance: string): VNode | null {
  const alerts = alertsOf(instance);
  if (!alerts) return null;
  const tone = alerts.firing > 0 ? toneOf(alerts.severity) : "quiet";
  return (
    <a class="tag" href={alertsLink("", { host: instance })} title={`${alerts.firing} unattended`} data-tone={tone}>
      {counted(alerts.total, "alert")}
    </a>
  );
}

/** Why the host needs attention, or else its size and load. */
export function reason(host: LiveHost, faults: HostFaults | undefined, nowMs: ReadonlySignal<number>): VNode {
  if (host.state !== "fresh")
    return <span class="why">{host.last_seen_ms && ago(nowMs.value - host.last_seen_ms)}</span>;

  if (faults) {
    const { titles, tone } = faults;
    return (
      <span class="why" title={titles.join(", ")} data-severity={tone}>
        {titles.length > 1 ? `${titles[0]} +${titles.length - 1}` : titles[0]}
      </span>
    );
  }

  const worst = saturation(host);
  const level = severity(worst.share);
  const load = host.cores ? `${counted(host.cores, "core")}, load ${format(host.load1, "number")}` : "";
  const warning = WARNINGS[worst.what] ?? `high ${worst.what}`;
  return (
    <span class="why" data-severity={level}>
      {level === "calm" ? load : warning}
    </span>
  );
}
