// How an alert that matches no channel is named. It is apart from alert-text.ts, because every page loads it.

import type { UnroutedAlert } from "./generated";

/** `DiskFull on db-1`. */
export function unroutedTitle({ labels: { alertname = "Alert", instance } }: UnroutedAlert): string {
  return instance ? `${alertname} on ${instance}` : alertname;
}
