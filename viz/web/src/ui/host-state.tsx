// How a host's state and placement are shown.

import type { VNode } from "preact";
import type { ListedMachine } from "../api/generated";

const STATE_LABELS: Record<string, string> = {
  fresh: "Up",
  late: "Late",
  lost: "Lost",
  known: "No agent yet",
  enrolled: "Enrolled",
  retired: "Retired",
};

export function stateLabel(state: string): string {
  return STATE_LABELS[state] ?? state;
}

/** `isExpected` takes the colour from a state that is no problem for this host. */
export function StateBadge({ state, isExpected = false }: { state: string; isExpected?: boolean }): VNode {
  return (
    <span class="badge" data-state={state} data-expected={isExpected || undefined}>
      {stateLabel(state)}
    </span>
  );
}

/** Such as `["group web", "#eu"]`. */
export function groupAndTags({ group, tags = [] }: ListedMachine): string[] {
  return [...(group ? [`group ${group}`] : []), ...tags.map((tag) => `#${tag}`)];
}
