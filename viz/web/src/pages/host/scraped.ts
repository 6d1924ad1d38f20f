// Hosts that have a node_exporter in place of an agent. The broker keeps no record of them, so they are found in their
// series, whether those were scraped or pushed.

import { get } from "../../api/client";
import { now } from "../../api/clock";
import { queryFiguresAt } from "../../api/figures";
import type { ListedMachine } from "../../api/generated";
import type { Series } from "../../api/promql";
import { namedHostId } from "../../app/links";
import { escapeRegex } from "../../ui/logs/highlight";

/** Every node_exporter on Linux has exactly one series of it. */
export const HOST_METRIC = "node_memory_MemTotal_bytes";

const HOUR_S = 3600;
/** A host whose scrapes fail is listed for this long after its last sample. */
const LISTED_S = 24 * HOUR_S;
/** Its page opens for longer, since a link may be to the past. */
const REMEMBERED_S = 400 * LISTED_S;
/** Prometheus advises against scrape intervals above 2 minutes. */
export const LATE_MS = 150_000;
/** A query repeats the list of names for each selector, and may have 64 KiB. */
const NAMES_MAX = 100;
/** An agent may scrape a node_exporter on its own machine, which is that agent's host. */
const HOST_SELECTORS = [
  `${HOST_METRIC}{agent_host=""}`,
  `${HOST_METRIC}{instance!~"(127[.].*|localhost|.::1.)(:[0-9]+)?"}`,
];
const OWN_LABELS = ["__name__", "instance", "job"];

/**
 * `agents` is the broker's list of hosts. `previous` is the last result, if there is one: it spares the search through
 * the whole day for hosts that are down.
 */
export async function listScrapedHosts(
  agents: readonly ListedMachine[],
  previous: readonly ListedMachine[] | undefined,
  signal: AbortSignal,
): Promise<ListedMachine[]> {
  const start = Math.floor(now() / 1000) - (previous ? HOUR_S : LISTED_S);
  const { data } = await get("/api/v1/label/instance/values", { "match[]": HOST_SELECTORS, start }, signal);
  const names = new Set([...data, ...(previous ?? []).map(({ instance }) => instance)]);
  for (const { id, instance } of agents) if (id) names.delete(instance);
  if (names.size === 0) return [];

  const { current, failing } = await loadCurrent([...names], signal);
  const down = [...failing].filter((name) => names.has(name) && !current.has(name));
  return [...current.values(), ...(await loadLost(down, LISTED_S, signal))];
}

/** Returns null if there never was such a host. */
export async function findScrapedHost(instance: string, signal: AbortSignal): Promise<ListedMachine | null> {
  const { current, failing } = await loadCurrent([instance], signal);
  if (current.has(instance)) return current.get(instance)!;

  const [lost] = await loadLost([instance], REMEMBERED_S, signal);
  if (!lost || !failing.has(instance)) return lost ?? null;

  const { targets } = await get("/api/strobe/v1/targets", { search: instance, state: ["down"] }, signal);
  const target = targets.find(({ labels }) => labels["instance"] === instance && labels["job"] === lost.job);
  const text = `The last scrape failed: ${target?.error ?? "the server that scrapes it has the reason"}.`;
  return { ...lost, events: [{ name: "scrape", at_ms: target?.scraped_ms ?? now(), text }] };
}

/** Selects at least the series of these hosts. */
export function instanceMatcher(names: readonly string[]): string {
  return names.length > NAMES_MAX ? 'instance!=""' : `instance=~${JSON.stringify(names.map(escapeRegex).join("|"))}`;
}

/** The hosts that have a recent sample, and the names of the targets whose last scrape failed. */
async function loadCurrent(names: string[], signal: AbortSignal) {
  const own = `{${instanceMatcher(names)}}`;

  // A host that was removed from the fleet leaves its agent's series behind, which no scrape has produced.
  const ofAgents = `strobe_sampler_columns_refused${own} unless on (instance) scrape_duration_seconds${own}`;
  const queries = {
    seen: `timestamp(${HOST_METRIC}${own}) unless on (instance) (${ofAgents}) unless on (instance, job) up${own} == 0`,
    kernels: `group by (instance, release) (node_uname_info${own})`,
    failing: `group by (instance) (up${own} == 0) unless on (instance) (${ofAgents})`,
  };
  const { series } = await queryFiguresAt(queries, Math.round(now()), signal);

  const kernels = new Map(series.kernels.map(({ labels }) => [labels["instance"], labels["release"]]));
  const wanted = new Set(names);
  const hosts = series.seen.map(hostOf).filter(({ instance }) => wanted.has(instance));
  return {
    current: new Map(hosts.map((host) => [host.instance, { ...host, kernel: kernels.get(host.instance) ?? "" }])),
    failing: new Set(series.failing.map(({ labels }) => labels["instance"]!)),
  };
}

async function loadLost(names: string[], lookbackS: number, signal: AbortSignal): Promise<ListedMachine[]> {
  // To look far back for all hosts would be expensive, so a long list is split.
  const queries: Record<string, string> = {};
  for (let at = 0; at < names.length; at += NAMES_MAX) {
    const samples = `${HOST_METRIC}{${instanceMatcher(names.slice(at, at + NAMES_MAX))}}[${lookbackS}s]`;
    queries[at] = `topk by (instance) (1, ts_of_last_over_time(${samples}))`;
  }
  const { series } = await queryFiguresAt(queries, Math.round(now()), signal);
  return Object.values(series)
    .flat()
    .map((one) => ({ ...hostOf(one), state: "lost" }));
}

/** The value of the series is the time of the host's last sample. */
function hostOf({ labels, values }: Series): ListedMachine {
  const instance = labels["instance"] ?? "";
  const lastSeenMs = Math.round(values[0]! * 1000);
  return {
    id: namedHostId(instance),
    instance,
    job: labels["job"] ?? "",
    state: now() - lastSeenMs > LATE_MS ? "late" : "fresh",
    last_seen_ms: lastSeenMs,
    labels: Object.fromEntries(Object.entries(labels).filter(([name]) => !OWN_LABELS.includes(name))),
  };
}
