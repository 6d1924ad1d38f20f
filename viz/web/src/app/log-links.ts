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
/** Stands for the `name` of a container's series. On other series, `name` is a unit, a sensor or a certificate. */
export const CONTAINER_NAME = "container_name";
export const SUBJECT_LABELS = ["agent_host", ...HOST_LABELS, ...WORKLOAD_LABELS, CONTAINER_NAME, ...SERVICE_LABELS];

/** Whether a metric name, or a query, is about containers. */
export function hasContainerMetric(text: string): boolean {
  return /(\b|_)container_(cpu|memory|network|fs|spec|oom|pressure|processes|threads|restarts|start|last)/.test(text);
}

/** The subject of one series or alert. */
export function subjectOfLabels(labels: Record<string, string>, isContainer: boolean): ChartSubject {
  const all = isContainer && labels["name"] ? { ...labels, [CONTAINER_NAME]: labels["name"] } : labels;
  return { labels: Object.fromEntries(Object.entries(all).map(([name, value]) => [name, [value]])) };
}

export function logsLink({ labels, logQuery }: ChartSubject, { from, to }: TimeWindow): string {
  const known = Object.fromEntries(Object.entries(labels).filter(([name]) => SUBJECT_LABELS.includes(name)));
  return link("/logs", { from, to, q: logQuery ?? logSelectors(labels)[0] ?? null, widen: String(encode(known)) });
}

/** The lines that may belong to series with these labels, most specific first. */
export function logSelectors(labels: ChartSubject["labels"]): string[] {
  const valuesOf = (names: string[]) => names.flatMap((name) => labels[name] ?? []);
  const hosts = hostsOf(labels);

  // CRI-O's sandbox is the container "POD", which has no logs.
  const workload = (name: string) => valuesOf([name]).filter((value) => name !== "container" || value !== "POD");
  const candidates = [
    WORKLOAD_LABELS.flatMap((name) => matcher(name, workload(name)) || []).join(", "),
    ...HOST_LABELS.map((name) => matcher(name, hosts)),
    ...["service_name", "job"].map((name) => matcher(name, valuesOf(SERVICE_LABELS))),
  ];
  return [...containerQueries(labels), ...candidates.filter(Boolean).map((matchers) => `{${matchers}}`)];
}

/** Docker's log files give a stream the label `container`. In the journal, Docker and Podman put the name in a field. */
export function containerQueries(labels: ChartSubject["labels"], machines: string[] = []): string[] {
  // In a pod, the name is only an id.
  const names = labels[CONTAINER_NAME] ?? [];
  if (names.length === 0 || WORKLOAD_LABELS.some((name) => labels[name]?.length)) return [];

  const hosts = [...hostsOf(labels), ...machines];
  const onHosts = (last: string) => `{${[matcher("instance", hosts), last].filter(Boolean).join(", ")}}`;
  return [onHosts(matcher("container", names)), `${onHosts('input="journal"')} | ${matcher("container_name", names)}`];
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

function hostsOf(labels: ChartSubject["labels"]): string[] {
  return [...(labels["agent_host"] ?? []), ...targetsOf(labels, HOST_LABELS).flatMap(hostNames)];
}

/** A scraped target is named HOST:PORT, while the logs of its machine have the host's full or short name. */
function hostNames(instance: string): string[] {
  const host = withoutPort(instance);
  return [instance, host, /^[\d.]+$/.test(host) ? host : host.split(".")[0]!];
}

/** Matches any of the values that are not empty. Without one, it is the empty text. */
export function matcher(name: string, values: string[]): string {
  const distinct = [...new Set(values)].filter(Boolean);
  if (distinct.length > 1) return `${name}=~${JSON.stringify(distinct.map(escapeRegex).join("|"))}`;
  return distinct.length === 1 ? `${name}=${JSON.stringify(distinct[0])}` : "";
}
