// Which changes the alert pages offer. The broker enforces the rights; the pages only hide what it would refuse.

import { computed } from "@preact/signals";
import { account } from "../../api/account";
import { alertSummary } from "../../api/alert-summary";

/** Computed, so that its readers do not render again with every summary. */
const acceptsChanges = computed(() => alertSummary.value?.can_change !== false);

/** Whether `broker.alerts.http_changes` is off, so that not even an administrator can make changes here. */
export function isReadOnlyBySetting(): boolean {
  return !acceptsChanges.value;
}

/** Whether the user may acknowledge, silence and test channels. */
export function canChange(): boolean {
  return account().may.alerting && acceptsChanges.value;
}

/** Rules apply to the whole fleet, so an account that is limited by labels cannot change them. */
export function canChangeRules(): boolean {
  return canChange() && account().only === null;
}

/** Channels hold secrets, so only an administrator may add, edit and remove them. */
export function canEditChannels(): boolean {
  return canChange() && account().may.administer;
}

/** Explains why buttons are missing; empty if none are. */
export function describeLimits(): string {
  const { role, only } = account();
  if (role === "viewer") return "Viewers have read-only access. Ask an administrator for the operator role.";
  if (!canChange())
    return "These pages are read-only because broker.alerts.http_changes is off. Use the strobe command to make changes.";
  return only ? "Rules and channels apply to the whole fleet, so an account limited by labels cannot change them." : "";
}
