// Filters, sorts and groups the hosts. It runs every few seconds over as many as 10,000, so it must fit in a frame.

import { urgencyOf } from "../../api/alert-summary";
import type { ListedMachine } from "../../api/generated";
import type { LiveHost } from "../../api/types/live";
import { stateLabel } from "../../ui/host-state";
import { compareNames, matches, saturationLevel, searchTerms } from "./attention";
import { faultTerms } from "./hardware";
import { comparison, sortedLabelName } from "./sort";
import type { HostEntry, Inventory } from "./store";
import type { FleetView } from "./view";

export interface HostGroup {
  /** The value of the label. Empty for the hosts that lack it, and for the only group of an ungrouped fleet. */
  value: string;
  entries: HostEntry[];
}

/** The averages and the traffic are those of the hosts that are up. */
export interface HostSummary {
  count: number;
  late: number;
  lost: number;
  cpu: number | null;
  memory: number | null;
  received: number | null;
}

/** They can be used like labels, unless a host has a label of the same name. */
export const PROPERTIES = ["group", "tags", "state", "kernel", "version"];
const LABEL_NAMES_MAX = 30;

/** `entries` are in the order of their names. The heat map keeps that order, so that its cells stay in place. */
export function selectGroups(entries: HostEntry[], { hosts, faults }: Inventory, view: FleetView): HostGroup[] {
  const isMatch = (host: LiveHost) =>
    matches(host, view.filter, `${searchTerms(hosts?.get(host.id))} ${faultTerms(faults.get(host.instance))}`);
  const matching = view.filter ? entries.filter((entry) => isMatch(entry.host.peek())) : entries;
  const sorted = view.heat ? matching : sortEntries(matching, hosts, view.sort);
  if (!view.groupBy) return sorted.length > 0 ? [{ value: "", entries: sorted }] : [];

  const groups = new Map<string, HostGroup>();
  for (const entry of sorted) {
    const host = entry.host.peek();
    const value = labelOf(view.groupBy, host, hosts?.get(host.id));
    if (!groups.has(value)) groups.set(value, { value, entries: [] });
    groups.get(value)!.entries.push(entry);
  }
  return [...groups.values()].sort((a, b) => Number(!a.value) - Number(!b.value) || compareNames(a.value, b.value));
}

/** The value of a label or of one of `PROPERTIES`; empty if the host has none. */
export function labelOf(name: string, host: LiveHost, info: ListedMachine | undefined): string {
  if (info?.labels && Object.hasOwn(info.labels, name)) return info.labels[name]!;
  if (name === "group") return info?.group ?? "";
  if (name === "tags") return info?.tags?.join(" ") ?? "";
  if (name === "state") return stateLabel(host.state);
  return name === "kernel" || name === "version" ? (host[name] ?? "") : "";
}

/** The names of the fleet's labels, most common first. */
export function labelNames(hosts: ListedMachine[]): string[] {
  const counts = new Map<string, number>();
  for (const { labels } of hosts) for (const name in labels) counts.set(name, (counts.get(name) ?? 0) + 1);
  const names = [...counts.keys()].sort((a, b) => counts.get(b)! - counts.get(a)! || compareNames(a, b));
  return names.slice(0, LABEL_NAMES_MAX);
}

export function summarise(entries: HostEntry[]): HostSummary {
  const states = { fresh: 0, late: 0, lost: 0 };
  const cpu = { sum: 0, count: 0 };
  const memory = { sum: 0, count: 0 };
  let received = 0;
  const add = (total: typeof cpu, value: number | null | undefined) => {
    total.sum += value ?? 0;
    total.count += Number(typeof value === "number");
  };

  for (const entry of entries) {
    const host = entry.host.peek();
    states[host.state] += 1;
    if (host.state !== "fresh") continue;
    add(cpu, host.cpu);
    add(memory, host.mem);
    received += host.rx ?? 0;
  }

  const mean = ({ sum, count }: typeof cpu) => (count > 0 ? sum / count : null);
  const { fresh, late, lost } = states;
  return { count: entries.length, late, lost, cpu: mean(cpu), memory: mean(memory), received: fresh ? received : null };
}

function sortEntries(entries: HostEntry[], hosts: Inventory["hosts"], sort: string): HostEntry[] {
  const label = sortedLabelName(sort);
  const labelRanks = label ? rankLabels(entries, hosts, label) : [];
  const keyed = entries.map((entry, nameRank) => {
    const host = entry.host.peek();

    // Naming the fields is several times faster than spreading the host.
    const { id, instance, state, cpu = null, mem = null, disk_busy = null, fs = null } = host;
    const { rx = null, tx = null, pressure = null } = host;
    const urgency = urgencyOf(instance);
    const level = saturationLevel(host);
    const labelRank = labelRanks[nameRank];
    return {
      id,
      instance,
      state,
      cpu,
      mem,
      disk_busy,
      fs,
      rx,
      tx,
      pressure,
      urgency,
      level,
      nameRank,
      labelRank,
      entry,
    };
  });
  return keyed.sort(comparison(sort)).map(({ entry }) => entry);
}

/** Comparing texts is slow, so each distinct value is sorted only once. A host without the label has no rank. */
function rankLabels(entries: HostEntry[], hosts: Inventory["hosts"], name: string): (number | undefined)[] {
  const values = entries.map(({ host }) => labelOf(name, host.peek(), hosts?.get(host.peek().id)));
  const distinct = [...new Set(values)].filter(Boolean).sort(compareNames);
  const ranks = new Map(distinct.map((value, rank) => [value, rank]));
  return values.map((value) => ranks.get(value));
}
