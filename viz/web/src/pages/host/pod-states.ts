// Loads what Kubernetes says about containers, from a broker's pod states or those of kube-state-metrics.
// A container that cannot start has no other series.

import { type Figures, queryFiguresAt, valuesBy } from "../../api/figures";
import type { Labels } from "../../api/types/prometheus";

export interface ContainerStatus {
  /** Such as "Crash loop: out of memory". */
  text: string;
  /** False if it only tells of a restart that is some time ago. */
  isTrouble: boolean;
}

/** A container that has restarted or is in trouble, or a pod that stays pending. */
export interface PodState {
  /** `namespace`, `pod` and, unless it is about the whole pod, `container`. */
  labels: Labels;
  /** Empty until the pod is scheduled. */
  node: string;
  isDown: boolean;
  restarts: number | null;
  status: ContainerStatus;
}

type StateSeries = Figures<keyof ReturnType<typeof stateQueries>>["series"];

const POD = "cluster, namespace, pod";
/** A kube-state-metrics that is scraped without `honor_labels` gives all series the name of its own pod. */
const WELL_SCRAPED = 'exported_pod=""';
/** Every pod is pending for a moment. */
const PENDING_SECONDS_MIN = 60;
/** Kubernetes resets a container's back-off after this long. */
const RECENT = "10m";

/** Has a series for each pod of the hosts that a matcher of `instance` selects. Those of all hosts include the unscheduled. */
export function podsOn(hosts: string): string {
  const nodes = hosts === 'instance!=""' ? "" : `,${hosts.replace("instance", "node")}`;
  return `kube_pod_info{${WELL_SCRAPED}${nodes}}`;
}

export async function loadPodStates(hosts: string, atMs: number, signal: AbortSignal): Promise<PodState[]> {
  const { series } = await queryFiguresAt(stateQueries(hosts), atMs, signal);
  const containers = containerStates(series);

  // A container's trouble says better why its pod is pending.
  const explained = new Set(containers.filter(({ isDown }) => isDown).map(({ labels, node }) => podKey(labels, node)));
  const unschedulable = valuesBy(series.unschedulable, keyOf);
  const pending = series.pending
    .filter(({ labels }) => !explained.has(podKey(labels, labels["node"])))
    .map(({ labels }) => ({
      ...placeOf(labels),
      isDown: true,
      restarts: null,
      status: { text: unschedulable.has(keyOf(labels)) ? "Pending: no node fits" : "Pending", isTrouble: true },
    }));
  return [...containers, ...pending];
}

function stateQueries(hosts: string) {
  const containers = (name: string, matchers = "") =>
    `{__name__=~"kube_pod_(init_)?container_status_${name}",${WELL_SCRAPED}${matchers}}`;
  const inPhase = (phases: string) => `kube_pod_status_phase{${WELL_SCRAPED},phase=~"${phases}"} == 1`;

  // Two sources may report a pod for a moment, and each has labels of its own.
  const nodes = `topk by (${POD}) (1, max by (${POD}, node) (${podsOn(hosts)}))`;
  const placed = (query: string, by = ", container, reason") =>
    `max by (${POD}${by}) (${query}) * on (${POD}) group_left (node) ${nodes}`;
  const unfinished = (query: string) => `${query} unless on (${POD}) ${inPhase("Succeeded|Failed")}`;

  const failed = unfinished(`${containers("terminated_reason", ',reason!="Completed"')} == 1`);
  const isNew = `time() - kube_pod_created < ${PENDING_SECONDS_MIN}`;
  return {
    restarts: placed(unfinished(`${containers("restarts_total")} > 0`)),
    recentRestarts: placed(`changes(${containers("restarts_total")}[${RECENT}]) > 0`),
    waiting: placed(unfinished(`${containers("waiting_reason", ',reason!~"ContainerCreating|PodInitializing"')} == 1`)),
    terminated: placed(`(${failed}) or ${containers("terminated_reason", ',reason="OOMKilled"')} == 1`),
    lastReason: placed(`${containers("last_terminated_reason")} == 1`),
    lastExitCode: placed(containers("last_terminated_exitcode")),
    pending: placed(`${inPhase("Pending")} unless on (${POD}) ${isNew}`, ""),
    unschedulable: placed(`kube_pod_status_unschedulable{${WELL_SCRAPED}} == 1`, ""),
  };
}

function containerStates(series: StateSeries): PodState[] {
  const reasonsOf = (all: StateSeries["waiting"]) =>
    new Map(all.map(({ labels }) => [keyOf(labels), labels["reason"]]));
  const waiting = reasonsOf(series.waiting);
  const terminated = reasonsOf(series.terminated);
  const lastReason = reasonsOf(series.lastReason);
  const lastExitCode = valuesBy(series.lastExitCode, keyOf);
  const restarts = valuesBy(series.restarts, keyOf);
  const recentRestarts = valuesBy(series.recentRestarts, keyOf);

  const statusOf = (key: string): ContainerStatus => {
    const waitingReason = waiting.get(key);
    if (waitingReason && waitingReason !== "CrashLoopBackOff") {
      return { text: describeWaiting(waitingReason), isTrouble: true };
    }

    // The exit code is that of the run before, so it is given only if both ended alike.
    const reason = terminated.get(key) ?? lastReason.get(key);
    const cause = describeExit(reason, reason === lastReason.get(key) ? lastExitCode.get(key) : undefined);

    // Between its restarts, a container in a crash loop is waiting or terminated.
    const isLooping = waitingReason || (terminated.has(key) && recentRestarts.has(key));
    const event = isLooping ? "Crash loop" : terminated.has(key) ? "Exited" : "Restarted";
    return { text: cause ? `${event}: ${cause}` : event, isTrouble: event !== "Restarted" || recentRestarts.has(key) };
  };

  const listed = [...series.restarts, ...series.waiting, ...series.terminated];
  return [...new Map(listed.map(({ labels }) => [keyOf(labels), labels]))].map(([key, labels]) => ({
    ...placeOf(labels),
    isDown: waiting.has(key) || terminated.has(key),
    restarts: restarts.get(key) ?? null,
    status: statusOf(key),
  }));
}

function describeWaiting(reason: string): string {
  if (/Image|Registry|Signature/.test(reason)) return "Cannot pull its image";
  return `Cannot start: ${reason === "CreateContainerConfigError" ? "invalid configuration" : reason}`;
}

function describeExit(reason: string | undefined, exitCode: number | undefined): string | undefined {
  if (reason === "OOMKilled") return "out of memory";
  return exitCode === undefined ? reason : `exit code ${exitCode}`;
}

function placeOf({ node = "", namespace = "", pod = "", container }: Labels): Pick<PodState, "labels" | "node"> {
  return { node, labels: container ? { namespace, pod, container } : { namespace, pod } };
}

function podKey({ namespace, pod }: Labels, node = ""): string {
  return `${node} ${namespace}/${pod}`;
}

function keyOf(labels: Labels): string {
  return `${podKey(labels, labels["node"])}/${labels["container"]}`;
}
