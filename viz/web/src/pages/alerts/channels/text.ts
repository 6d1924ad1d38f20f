// How channels and deliveries are named.

import type { ChannelList, ChannelTestResult, ListedChannel } from "../../../api/generated";
import { counted } from "../../../ui/format";
import type { Tone } from "../../../ui/tone";
import { describeMatcher, parseMatchers } from "../matchers";

export const STATUSES: Record<ChannelTestResult["status"], { tone: Tone; label: string }> = {
  delivered: { tone: "good", label: "Delivered" },
  deferred: { tone: "warn", label: "Not delivered" },
  unanswered: { tone: "warn", label: "No response" },
  rejected: { tone: "alarm", label: "Rejected" },
};

/** What a notification reports: `2 firing, 1 resolved`. */
export function notificationContent({ firing, resolved }: { firing: number; resolved: number }): string {
  return [firing > 0 && `${firing} firing`, resolved > 0 && `${resolved} resolved`].filter(Boolean).join(", ");
}

/** `ops/email/0` is `ops (email)`, and the next of its kind `ops (email 2)`. */
export function channelName(id: string): string {
  return id.replace(
    /\/([^/]+)\/(\d+)$/,
    (_, kind, index) => ` (${kind}${index === "0" ? "" : ` ${Number(index) + 1}`})`,
  );
}

/** Which alerts a channel gets. */
export function describeRouting({ is_added, filter }: ListedChannel): string {
  if (!is_added) return "Gets the alerts that alertmanager.yml routes to it.";
  if (filter.length === 0) return "Gets every alert.";
  try {
    return `Gets alerts where ${parseMatchers(filter.join()).map(describeMatcher).join(" and ")}.`;
  } catch {
    // The API accepts more label names than the form does.
    return `Gets alerts with ${filter.join(", ")}.`;
  }
}

/** Why alerts are not sent. Without a channel, the setup guide says so instead of a count. */
export function sendingWarnings({ channels, why_not_sending, unrouted_alerts }: ChannelList): string[] {
  const warnings = why_not_sending ? [why_not_sending] : [];
  if (channels.length === 0 || unrouted_alerts === 0) return warnings;

  const verb =
    unrouted_alerts === 1 ? "matches no channel's filter, so it is" : "match no channel's filter, so they are";
  const advice = "Edit a channel's filter, or add a channel without one.";
  return [...warnings, `${counted(unrouted_alerts, "firing alert")} ${verb} not sent. ${advice}`];
}
