// The states of checks, their order in the list, and the texts that describe them.

import type { RequestFields } from "../../api/client";
import type { ListedCheck } from "../../api/generated";
import { link } from "../../app/links";
import { counted, duration, moment } from "../../ui/format";
import { joinFacts } from "../../ui/text";
import type { Tone } from "../../ui/tone";
import { checkText, TITLE_LABEL } from "./job-name";

/** A time in a reason, which the page shows in its own zone. */
const UTC_TIME = /(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d) UTC/;

export interface CheckId {
  instance: string;
  check: string;
}

interface CheckFilter {
  /** Empty for all states. */
  state: string;
  words: string;
}

export const DAY_MS = 86_400_000;
/** How far back the uptime and "down since" reach. */
export const HISTORY_DAYS = 90;
/** A check without a sample for this long has the state `unknown`. */
export const RESULT_AGE_MS_MAX = 300_000;
export const LIST_POLLING = { everyMs: 3000 };
/** In the order of the list. */
export const STATE_NAMES = { down: "Down", failing: "Failing", unknown: "Unknown", up: "Up", paused: "Paused" };
export const STATE_TONES: Record<ListedCheck["state"], Tone> = {
  down: "alarm",
  failing: "warn",
  unknown: "quiet",
  up: "good",
  paused: "quiet",
};

const STATES = Object.keys(STATE_NAMES);
const compareText = new Intl.Collator("en", { numeric: true }).compare;

/** Identifies a check, or one of its series. A name has no line break. */
export function checkKey({ instance, check }: { instance?: string; check?: string }): string {
  return `${instance}\n${check}`;
}

export function checkLink({ instance, check }: CheckId, query: RequestFields = {}): string {
  return link("/checks/detail", { host: instance, check, ...query });
}

/** Returns the matching checks, failing ones first. Within a state, certificates that expire soon come first. */
export function selectChecks(checks: ListedCheck[], filter: CheckFilter, nowMs: number): ListedCheck[] {
  const words = filter.words.toLowerCase().split(/\s+/);
  const isMatch = (listed: ListedCheck) => {
    const { instance, check, state, reason } = listed;
    const text = [instance, check, checkText(listed), state, reason, ...labelTexts(listed)].join(" ").toLowerCase();
    return (!filter.state || filter.state === state) && words.every((word) => text.includes(word));
  };

  return checks
    .filter(isMatch)
    .sort(
      (a, b) =>
        STATES.indexOf(a.state) - STATES.indexOf(b.state) ||
        Number(expiresSoon(b, nowMs)) - Number(expiresSoon(a, nowMs)) ||
        compareText(a.instance, b.instance) ||
        compareText(a.check, b.check),
    );
}

/** Also true of a certificate that has expired. */
export function expiresSoon({ certificate_warns_s }: ListedCheck, nowMs: number): boolean {
  return typeof certificate_warns_s === "number" && nowMs >= certificate_warns_s * 1000;
}

/** Returns what follows the name of the state. */
export function stateNote({ state, reason: utcReason, is_paused, job }: ListedCheck, nowMs: number): string {
  const reason = utcReason?.replace(UTC_TIME, (_, day, time) => moment(Date.parse(`${day}T${time}Z`))) ?? null;
  if (state === "paused") return is_paused ? "" : "the machine is retired";
  if (!job) return state === "unknown" ? "no recent result" : (reason ?? "");
  if (job.running_since_ms) return joinFacts(reason, `started ${duration(nowMs - job.running_since_ms)} ago`);
  return (
    reason ?? (job.last_run_ms ? `last run ${duration(nowMs - job.last_run_ms)} ago` : "waiting for the first run")
  );
}

/** Leaves out the labels, which are shown together with those of the host. */
export function settingsText({ options, is_for_all, job }: ListedCheck): string {
  const { labels: _, pin, every, cron, zone = "UTC", grace = "1h", ...others } = options;
  if (job) return joinFacts(cron ? `cron “${cron}” in ${zone}` : `every ${every}`, `grace ${grace}`);

  const settings = Object.entries(others).map(([name, value]) => `${name} ${name === "text" ? `“${value}”` : value}`);
  return joinFacts(...settings, pin && "pinned certificate", is_for_all && "from the setting broker.checks");
}

export function labelTexts({ labels }: ListedCheck): string[] {
  return Object.entries(labels)
    .filter(([name]) => name !== TITLE_LABEL)
    .map(([name, value]) => `${name}=${value}`);
}

export function latencyText(seconds: number): string {
  const ms = seconds * 1000;
  if (ms < 1000) return `${ms.toFixed(ms < 10 ? 1 : 0)} ms`;
  return seconds < 60 ? `${seconds.toFixed(1)} s` : duration(ms);
}

/** Writes a fingerprint as OpenSSL prints it, in lines that fit a phone. */
export function fingerprintText(hex: string): string {
  return hex
    .toUpperCase()
    .replace(/..(?!$)/g, "$&:")
    .replace(/.{24}/g, "$&\n");
}

/** Rounds down, so that only a check without any failure has 100 %. */
export function uptimeText(share: number | null): string {
  if (share === null) return "no data";

  // The small term keeps 0.29 * 10000 = 2899.9999999999995 from losing a digit.
  const hundredths = Math.floor(share * 10_000 + 1e-6);
  return hundredths >= 10_000 ? "100 %" : `${(hundredths / 100).toFixed(2)} %`;
}

/** Rounds down, so that it never promises more time than there is. */
export function timeLeftText(leftMs: number): string {
  if (leftMs <= 0) return "expired";
  return leftMs < DAY_MS ? "under 1 day" : counted(Math.floor(leftMs / DAY_MS), "day");
}
