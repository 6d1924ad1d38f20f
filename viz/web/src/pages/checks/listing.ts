// The states of checks, and which checks the page lists in which order.

import type { ListedCheck } from "../../api/generated";
import { counted } from "../../ui/format";
import type { Tone } from "../../ui/tone";

interface CheckFilter {
  /** Empty for all states. */
  state: string;
  words: string;
}

export const DAY_MS = 86_400_000;
/** In the order of the list. */
export const STATE_NAMES = { down: "Down", failing: "Failing", unknown: "Unknown", up: "Up", paused: "Paused" };
export const STATE_TONES: Record<ListedCheck["state"], Tone> = {
  down: "alarm",
  failing: "warn",
  unknown: "quiet",
  up: "good",
  paused: "quiet",
};

const EXPIRY_WARNING_MS = 7 * DAY_MS;
const STATES = Object.keys(STATE_NAMES);
const compareText = new Intl.Collator("en", { numeric: true }).compare;

/** Identifies a check, or one of its series. A name has no line break. */
export function checkKey({ instance, check }: { instance?: string; check?: string }): string {
  return `${instance}\n${check}`;
}

/** Returns the matching checks, failing ones first. Within a state, certificates that expire soon come first. */
export function selectChecks(checks: ListedCheck[], filter: CheckFilter, nowMs: number): ListedCheck[] {
  const words = filter.words.toLowerCase().split(/\s+/);
  const isMatch = ({ instance, check, state, reason }: ListedCheck) => {
    const text = [instance, check, state, reason].join(" ").toLowerCase();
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
export function expiresSoon({ certificate_expires_s }: ListedCheck, nowMs: number): boolean {
  return typeof certificate_expires_s === "number" && certificate_expires_s * 1000 - nowMs <= EXPIRY_WARNING_MS;
}

/** Rounds down, so that it never promises more time than there is. */
export function timeLeftText(leftMs: number): string {
  if (leftMs <= 0) return "expired";
  return leftMs < DAY_MS ? "under 1 day" : counted(Math.floor(leftMs / DAY_MS), "day");
}
