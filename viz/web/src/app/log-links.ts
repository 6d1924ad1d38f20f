// Links from metrics to logs. The two are often labelled differently, so a link has a first search, and in `widen`
// the labels from which pages/logs/widen.tsx derives others if that one finds nothing.

import { encode } from "../api/client";
import { escapeRegex } from "../ui/logs/highlight";
import { link } from "./links";
import type { TimeWindow } from "./time-window";

/** What a chart is about. */
export interface ChartSubject {
  labels: Record<string, string[]>;
  /** The lines that a LogQL chart counts. */
  logQuery?: string | undefined;
}

export const HOST_LABELS = ["instance", "host", "hostname", "node", "nodename"];
export const WORKLOAD_LABELS = ["namespace", "pod", "container"];
export const SERVICE_LABELS = ["service_name", "service", "app", "job"];
export const SUBJECT_LABELS = ["agent_host", ...HOST_LABELS, ...WORKLOAD_LABELS, ...SERVICE_LABELS];

export function logsLink({ labels, logQuery }: ChartSubject, { from, to }: TimeWindow): string {
  const known = Object.fromEntries(Object.entries(labels).filter(([name]) => SUBJECT_LABELS.includes(name)));
  return link("/logs", { from, to, q: logQuery ?? logSelectors(labels)[0] ?? null, widen: String(encode(known)) });
}

/** The streams that may belong to series with these labels, most specific first. */
export function logSelectors(labels: ChartSubject["labels"]): string[] {
  const valuesOf = (names: string[]) => names.flatMap((name) => labels[name] ?? []);
  const hosts = [...valuesOf(["agent_host"]), ...targetsOf(labels, HOST_LABELS).flatMap(hostNames)];
  const candidates = [
    WORKLOAD_LABELS.flatMap((name) => matcher(name, valuesOf([name])) || []).join(", "),
    ...HOST_LABELS.map((name) => matcher(name, hosts)),
    ...["service_name", "job"].map((name) => matcher(name, valuesOf(SERVICE_LABELS))),
  ];
  return candidates.filter(Boolean).map((matchers) => `{${matchers}}`);
}

/** The values of the labels `names`, without loopback addresses if `agent_host` says which machine they are on. */
export function targetsOf(labels: ChartSubject["labels"], names: string[]): string[] {
  const targets = names.flatMap((name) => labels[name] ?? []);
  return labels["agent_host"]?.length ? targets.filter((target) => !isLoopback(target)) : targets;
}

export function isLoopback(address: string): boolean {
  return /^(127\.|::1$|localhost$)/.test(withoutPort(address));
}

export function withoutPort(address: string): string {
  return /^\[(.*)\](?::\d+)?$/.exec(address)?.[1] ?? address.replace(/^([^:]*):\d+$/, "$1");
}

/** A scraped target is named HOST:PORT, while the logs of its machine have the host's full or short name. */
function hostNames(instance: string): string[] {
  const host = withoutPort(instance);
  return [instance, host, /^[\d.]+$/.test(host) ? host : host.split(".")[0]!];
}

function matcher(name: string, values: string[]): string {
  const distinct = [...new Set(values)].filter(Boolean);
  if (distinct.length > 1) return `${name}=~${JSON.stringify(distinct.map(escapeRegex).join("|"))}`;
  return distinct.length === 1 ? `${name}=${JSON.stringify(distinct[0])}` : "";
}
