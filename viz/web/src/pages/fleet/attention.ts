// Which host a person should look at first: lost, then late, then one whose alerts fire, then the one closest to a limit.

import type { ListedMachine } from "../../api/generated";
import type { LiveHost } from "../../api/types/live";
import { stateLabel } from "../../ui/host-state";

export interface HostState extends LiveHost {
  /** The severity of its worst unattended alert; 0 if it has none. */
  urgency?: number;
  /** `saturationLevel` of the host and the place of its name, computed once so that a large sort is fast. */
  level?: number;
  nameRank?: number;
  /** The place of its value in the label column that the table is sorted by. */
  labelRank?: number | undefined;
}

const STATES: Record<string, number> = { lost: 0, late: 1, fresh: 2 };
const RESOURCES = ["CPU", "memory", "disk busy", "disk full", "CPU pressure", "memory pressure", "I/O pressure"];
export const WARN = 0.75;
export const ALARM = 0.9;
export const PRESSURE_WEIGHT = 2.5;
/** Saturation is compared in steps of this, so that noise does not shuffle the table. */
const LEVEL = 0.05;
/** Stands for "group " in the text that is searched. With that word in it, the filter `up` would match lost hosts. */
const GROUP_MARK = "\t";

/** Sorting with one collator is much faster than with `localeCompare` and options. */
export const compareNames = new Intl.Collator("en", { numeric: true }).compare;

export type Severity = "alarm" | "warn" | "calm";

/** The figures to show. Those of a late or lost host would look current, so it has none. */
export function currentFigures(host: LiveHost): Partial<LiveHost> {
  return host.state === "fresh" ? host : {};
}

export function severity(share: number | null | undefined): Severity {
  if (share === null || share === undefined) return "calm";
  return share >= ALARM ? "alarm" : share >= WARN ? "warn" : "calm";
}

/** Stalled time hurts long before all of it is stalled. */
export function pressureSeverity(share: number | null | undefined): Severity {
  return severity(share === null || share === undefined ? null : Math.min(1, share * PRESSURE_WEIGHT));
}

/** What is nearest to its limit, and how near. */
export function saturation(host: HostState): { what: string; share: number } {
  const shares = sharesOf(host);
  const share = Math.max(...shares);
  return { what: share > 0 ? RESOURCES[shares.indexOf(share)]! : "", share };
}

export function saturationLevel(host: HostState): number {
  return Math.floor(saturation(host).share / LEVEL);
}

/** The resource that tasks wait for most. Undefined if the kernel reports no pressure. */
export function topPressure({ pressure }: Partial<LiveHost>): { name: string; share: number } | undefined {
  const share = Math.max(pressure?.cpu ?? -1, pressure?.memory ?? -1, pressure?.io ?? -1);
  if (share < 0) return undefined;
  return { name: share === pressure?.cpu ? "cpu" : share === pressure?.memory ? "mem" : "i/o", share };
}

/** Negative if `a` needs attention before `b`. Total, so equal hosts keep one order. */
export function compare(a: HostState, b: HostState): number {
  const state = (STATES[a.state] ?? 0) - (STATES[b.state] ?? 0);
  if (state !== 0) return state;
  const urgency = (b.urgency ?? 0) - (a.urgency ?? 0);
  if (urgency !== 0) return urgency;
  const level = (b.level ?? saturationLevel(b)) - (a.level ?? saturationLevel(a));
  return level || compareHostNames(a, b) || (a.id < b.id ? -1 : 1);
}

export function compareHostNames(a: HostState, b: HostState): number {
  if (a.nameRank === undefined || b.nameRank === undefined) return compareNames(a.instance, b.instance);
  return a.nameRank - b.nameRank;
}

/**
 * Every word of the filter has to stand somewhere in what is known of the host; `more` is its group, tags and labels.
 * `#eu` and `group web`, as cards print them, match only tags and groups.
 */
export function matches(host: LiveHost | ListedMachine, filter: string, more = ""): boolean {
  const text =
    `${host.instance} ${host.id ?? ""} ${host.state} ${stateLabel(host.state)} ${host.kernel ?? ""} ${host.version ?? ""} ${more}`.toLowerCase();
  const terms = filter.toLowerCase().match(/group\s+\S+|\S+/g) ?? [];
  return terms.every((term) => text.includes(term) || text.includes(term.replace(/^group\s+/, GROUP_MARK)));
}

/** A host's address, group, tags, labels, note and checks, such as `tcp:22 down`, as `matches` takes them. */
export function searchTerms(info: ListedMachine | undefined): string {
  const labels = Object.entries(info?.labels ?? {}).map(([name, value]) => `${name}=${value}`);
  const checks = (info?.checks ?? []).map(({ check, state }) => `${check} ${state}`);
  const tags = (info?.tags ?? []).map((tag) => `#${tag}`);
  return [info?.address, info?.group && GROUP_MARK + info.group, ...tags, ...labels, info?.note, ...checks]
    .filter(Boolean)
    .join(" ");
}

/** In the order of `RESOURCES`. */
function sharesOf({ cpu, mem, disk_busy, fs, pressure }: HostState): number[] {
  const scale = (share: number | null | undefined) => Math.min(1, (share ?? 0) * PRESSURE_WEIGHT);
  return [
    cpu ?? 0,
    mem ?? 0,
    disk_busy ?? 0,
    fs ?? 0,
    scale(pressure?.cpu),
    scale(pressure?.memory),
    scale(pressure?.io),
  ];
}
