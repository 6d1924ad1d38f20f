// Recognizes the earlier entry of a reinstalled host, by the rule of broker/hosts/src/installations.rs.

import type { ListedMachine } from "../../api/generated";

export interface MarkedMachine extends ListedMachine {
  /** A later host has its name, so it cannot return to service. */
  isReplaced?: boolean;
}

export const REPLACED_LABEL = "earlier installation";

export function markReplaced(machine: ListedMachine, hosts: readonly ListedMachine[]): MarkedMachine {
  if (machine.state !== "retired" || !machine.id) return machine;

  const lastMs = Math.max(machine.last_seen_ms ?? 0, machine.first_seen_ms ?? 0);
  const isLater = (host: ListedMachine) =>
    host.id && host.instance === machine.instance && (host.first_seen_ms ?? 0) > lastMs;
  return hosts.some(isLater) ? { ...machine, isReplaced: true } : machine;
}
