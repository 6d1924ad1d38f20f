// Loads how long each workload of a host waited for a CPU and why, and its share of the disk requests.

import { type Figures, queryFiguresAt, valuesBy } from "../../../api/figures";
import type { Series } from "../../../api/promql";
import type { Labels } from "../../../api/types/prometheus";
import type { TimeWindow } from "../../../app/time-window";
import { type Coverage, loadCoverage, wholeRange } from "../coverage";

export interface Workload {
  /** Its name, or NAMESPACE/POD/CONTAINER. */
  title: string;
  /** The PromQL label matchers that identify it on its host across restarts. */
  matchers: string;
}

export interface WorkloadWait extends Workload {
  /** Seconds a second, summed over its threads. */
  waited: number;
  /** Largest first. Their shares add up to 1. */
  causes: WaitCause[];
}

export interface WaitCause {
  /** Completes "It waited …". */
  text: string;
  share: number;
}

export interface WorkloadRequests extends Workload {
  perSecond: number;
  /** Of the host's requests. */
  share: number;
  meanSeconds: number | null;
}

export interface WorkloadList {
  waits: WorkloadWait[];
  requests: WorkloadRequests[];
  coverage: Coverage;
  approximations: string[];
}

type WorkloadSeries = Figures<keyof ReturnType<typeof figureQueries>>["series"];

const IDENTITY = "id, name, image, namespace, pod, container";
const HIDDEN_NEIGHBOURS: Workload = { title: "neighbours whose names are hidden", matchers: "" };
/** A smaller share is the rounding error of a subtraction. */
const SHARE_MIN = 1e-6;

/** `host` is a label matcher. Returns null if the probes measured nothing in the window. */
export async function loadWorkloads(
  host: string,
  window: TimeWindow,
  signal: AbortSignal,
): Promise<WorkloadList | null> {
  const coverage = await loadCoverage(`strobe_cpu_wait_seconds_count{${host}}`, window, signal);
  if (!coverage) return null;

  const { series, approximations } = await queryFiguresAt(figureQueries(host, coverage), coverage.to, signal);
  return { waits: joinWaits(series), requests: joinRequests(series), coverage, approximations };
}

export function joinWaits(series: WorkloadSeries): WorkloadWait[] {
  const secondsOf = (cause: string) => sumByWorkload(series.causes.filter(({ labels }) => labels["cause"] === cause));
  const throttled = secondsOf("throttled");
  const own = secondsOf("own");
  const idle = secondsOf("idle");
  const neighbour = secondsOf("neighbour");
  const culprits = culpritsByVictim(series);

  return distinctWorkloads(series.causes).map((workload) => {
    const key = workload.matchers;
    const parts = [
      { text: "at its own CPU limit", seconds: throttled.get(key) ?? 0 },
      { text: "behind its own threads", seconds: own.get(key) ?? 0 },
      { text: "for an idle CPU to wake", seconds: idle.get(key) ?? 0 },
      ...splitNeighbours(neighbour.get(key) ?? 0, [...(culprits.get(key)?.values() ?? [])]),
    ];
    const waited = sumSeconds(parts);
    const causes = parts
      .map(({ text, seconds }) => ({ text, share: seconds / waited }))
      .filter(({ share }) => share > SHARE_MIN)
      .sort((a, b) => b.share - a.share);
    return { ...workload, waited, causes };
  });
}

export function joinRequests(series: WorkloadSeries): WorkloadRequests[] {
  const requests = sumByWorkload(series.requests);
  const requestSeconds = sumByWorkload(series.requestSeconds);

  // A label scope may hide workloads, so the visible ones need not add up to the host's total.
  const visible = [...requests.values()].reduce((a, b) => a + b, 0);
  const total = Math.max(visible, series.hostRequests[0]?.values[0] ?? 0);

  return distinctWorkloads(series.requests).map((workload) => {
    const perSecond = requests.get(workload.matchers) ?? 0;
    const seconds = requestSeconds.get(workload.matchers);
    return { ...workload, perSecond, share: perSecond / total, meanSeconds: seconds ? seconds / perSecond : null };
  });
}

function figureQueries(host: string, coverage: Coverage) {
  const samples = `{${host}}${wholeRange(coverage)}`;

  // Zeros are left out, because most workloads of a dense host are idle or never throttled.
  const rate = (metric: string, by = IDENTITY) =>
    `sum by (${by}) (rate(strobe_workload_${metric}_total${samples})) > 0`;
  return {
    causes: rate("cpu_wait_by_cause_seconds", `${IDENTITY}, cause`),
    pairs: rate("cpu_wait_behind_seconds", `${IDENTITY}, culprit`),
    // A culprit may have ended before the window does.
    names: `max by (${IDENTITY}, culprit) (last_over_time(strobe_culprit_info${samples}))`,
    requests: rate("disk_requests"),
    requestSeconds: rate("disk_request_seconds"),
    hostRequests: `sum(rate(strobe_disk_request_seconds_count{${host},op!="flush"}${wholeRange(coverage)}))`,
  };
}

interface WaitPart {
  text: string;
  seconds: number;
}

/** By the matchers of the victim, then of the culprit, which has a new number after each restart. */
function culpritsByVictim({ pairs, names }: WorkloadSeries): Map<string, Map<string, WaitPart>> {
  const byNumber = new Map(names.map(({ labels }) => [labels["culprit"], workloadOf(labels)]));
  const victims = new Map<string, Map<string, WaitPart>>();
  for (const { labels, values } of pairs) {
    const victim = workloadOf(labels);
    const culprit = byNumber.get(labels["culprit"]) ?? HIDDEN_NEIGHBOURS;
    const parts = victims.get(victim.matchers) ?? new Map<string, WaitPart>();
    const seconds = values[0]! + (parts.get(culprit.matchers)?.seconds ?? 0);
    parts.set(culprit.matchers, { text: `behind ${culprit.title}`, seconds });
    victims.set(victim.matchers, parts);
  }
  return victims;
}

/** Divides the time behind all neighbours among the top pairs and the rest. */
function splitNeighbours(total: number, pairs: WaitPart[]): WaitPart[] {
  // Pairs come and go, and `rate` extrapolates each of them, so they may exceed their total.
  const paired = sumSeconds(pairs);
  if (paired > total) return pairs.map(({ text, seconds }) => ({ text, seconds: (seconds * total) / paired }));
  return [...pairs, { text: "behind neighbours outside the top pairs", seconds: total - paired }];
}

function sumSeconds(parts: WaitPart[]): number {
  return parts.reduce((sum, { seconds }) => sum + seconds, 0);
}

function sumByWorkload(series: Series[]): Map<string, number> {
  const keyOf = (labels: Labels) => workloadOf(labels).matchers;
  return valuesBy(series, keyOf, (a, b) => a + b);
}

function distinctWorkloads(series: Series[]): Workload[] {
  const workloads = series.map(({ labels }) => workloadOf(labels));
  return [...new Map(workloads.map((workload) => [workload.matchers, workload])).values()];
}

/** A container gets a new cgroup when it is recreated. Other cgroups keep their path, but may share a name. */
function workloadOf({ id = "", name = "", image, namespace = "", pod, container = "" }: Labels): Workload {
  if (!pod) return { title: name || id, matchers: labelMatchers(image ? { name } : { id, name }) };
  const title = [namespace, pod, container].filter(Boolean).join("/");
  return { title, matchers: labelMatchers({ namespace, pod, container }) };
}

function labelMatchers(labels: Labels): string {
  return Object.entries(labels)
    .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
    .join();
}
