// Loads services from the agents' `strobe_service_*` series, and from those of database exporters.
//
// The number of requests does not depend on the number of services. The figures that every service has are split over
// 2 queries, so that 30,000 services fit the broker's default limit of 15 MiB for a response.

import { get } from "../../api/client";
import { queryFiguresAt } from "../../api/figures";
import type { FiringAlert, ListedMachine } from "../../api/generated";
import type { Series } from "../../api/promql";
import type { Labels } from "../../api/types/prometheus";
import { isLoopback, withoutPort } from "../../app/log-links";
import { format, percent, whole } from "../../ui/format";
import { type Service, worstFirst } from "./listing";

export interface ServiceSearch {
  /** A label matcher for `instance`. */
  instances: string;
  /** Narrower matchers for the series, without braces. An alert need not have their labels. */
  matchers?: string;
  atMs: number;
  /** Also finds the services that were last reported this long before. */
  lookbackMs?: number;
}

type ServiceSeries = Awaited<ReturnType<typeof loadSeries>>;

/** Of each severity. */
const ALERTS_MAX = 1000;
/** Exporters on the loopback addresses of several hosts differ only in `agent_host`. */
const TARGET_LABELS = ["instance", "job", "agent_host"];
const UP_METRICS = { postgresql: "pg_up", mysql: "mysql_up", redis: "redis_up" };

/** Returns them worst first. Their alerts and the states of their hosts are the present ones. */
export async function loadServices(search: ServiceSearch, signal: AbortSignal): Promise<Service[]> {
  const [series, hosts] = await Promise.all([loadSeries(search, signal), get("/api/strobe/v1/hosts", {}, signal)]);

  // An exporter's alerts need not have a `service` label. Without exporters, a fleet's other alerts are not loaded.
  const filters = series.exporters.length > 0 ? ['service!=""', 'service=""'] : ['service!=""'];
  const alerts = await Promise.all(filters.map((filter) => loadAlerts([search.instances, filter], signal)));
  return worstFirst(joinServices(series, hosts, alerts.flat()));
}

async function loadSeries({ instances, matchers = instances, atMs, lookbackMs }: ServiceSearch, signal: AbortSignal) {
  const of = (metric: string, more = "") => `${metric}{${matchers}${more}}`;
  const seen = (metric: string) => (lookbackMs ? `last_over_time(${of(metric)}[${lookbackMs}ms])` : of(metric));
  const byService = (query: string, more = "") => `max by (instance, service${more}) (${query})`;
  const byTarget = (query: string) => `sum by (${TARGET_LABELS}, service) (${query})`;
  const ratio = (part: string, limit: string) => `${byTarget(of(part))} / (${byTarget(of(limit))} > 0)`;
  const requests = (more = "") => byTarget(`rate(${of("strobe_http_requests_total", more)}[5m])`);
  const upOfAllKinds = (select: (metric: string) => string) =>
    Object.entries(UP_METRICS)
      .map(([kind, metric]) => `label_replace(${byTarget(select(metric))}, "kind", "${kind}", "", "")`)
      .join(" or ");

  const inventory = {
    info: byService(seen("strobe_service_info"), ", job, kind, unit, container"),
    listeners: byService(of("strobe_service_listener", ', service!=""'), ", port"),
  };
  const usage = {
    cpu: byService(`rate(${of("strobe_service_cpu_seconds_total")}[2m])`),
    memory: byService(of("strobe_service_resident_bytes")),
  };
  const servers = {
    exporters: `(${upOfAllKinds(seen)}) unless on (instance, service) ${seen("strobe_service_info")}`,
    up: upOfAllKinds(of),
    down: byService(`${of("strobe_service_down")} == 1`, ", reason"),
    unreadable: byService(`${of("strobe_service_unreadable")} == 1`, ", reason, command"),
    connections: [
      ratio("pg_stat_database_numbackends", "pg_settings_max_connections"),
      ratio("mysql_global_status_threads_connected", "mysql_global_variables_max_connections"),
    ].join(" or "),
    redisShare: ratio("redis_memory_used_bytes", "redis_memory_max_bytes"),
    redisBytes: byTarget(of("redis_memory_used_bytes")),
    requests: requests(),
    errors: requests(',status=~"5.."'),
  };

  const load = async <Name extends string>(queries: Record<Name, string>) =>
    (await queryFiguresAt(queries, Math.round(atMs), signal)).series;
  const results = await Promise.all([load(inventory), load(usage), load(servers)]);
  return { ...results[0], ...results[1], ...results[2] };
}

async function loadAlerts(filter: string[], signal: AbortSignal): Promise<FiringAlert[]> {
  const params = { filter, group_by: "severity", alerts_limit: ALERTS_MAX };
  return (await get("/api/strobe/v1/alerts", params, signal)).groups.flatMap(({ alerts }) => alerts);
}

function joinServices(series: ServiceSeries, hosts: ListedMachine[], alerts: FiringAlert[]): Service[] {
  const ofService = (all: Series[]) => indexBy(all, ["instance", "service"]);
  const ofTarget = (all: Series[]) => indexBy(all, [...TARGET_LABELS, "service"]);
  const listeners = ofService(series.listeners);
  const cpu = ofService(series.cpu);
  const memory = ofService(series.memory);
  const down = ofService(series.down);
  const unreadable = ofService(series.unreadable);
  const up = ofTarget(series.up);
  const figureOf = figureReader(series, ofTarget);
  const alertsOn = indexBy(alerts, ["instance"]);
  const hostStates = silentHosts(hosts);

  const describe = (labels: Labels, isExporter: boolean): Service => {
    const names = isExporter ? TARGET_LABELS : ["instance", "service"];
    const identity = Object.fromEntries(Object.entries(labels).filter(([name]) => names.includes(name)));
    const host = isExporter ? exporterHost(labels) : labels["instance"]!;
    const isConnected = up(labels)[0] ? firstValue(up(labels)) !== 0 : null;
    const agentReason = down(labels)[0] ? (down(labels)[0]!.labels["reason"] ?? "") : null;

    // A rule may drop an exporter's `job`.
    const isOwn = (alert: FiringAlert) =>
      names.every((name) => alert.labels[name] === identity[name] || (isExporter && !alert.labels[name]));
    return {
      identity,
      name: labels[isExporter ? "job" : "service"] ?? labels["kind"] ?? "",
      host,
      isExporter,
      kind: labels["kind"] ?? "",
      unit: labels["unit"] ?? "",
      container: labels["container"] ?? "",
      ports: listeners(labels)
        .map((listener) => Number(listener.labels["port"]))
        .sort((a, b) => a - b),
      hostState: hostStates.get(labels["agent_host"] ?? (isExporter ? "" : host)) ?? null,
      isConnected,
      downReason: isExporter && isConnected === false ? "its exporter cannot connect" : agentReason,
      missingAccess: unreadable(labels).map(({ labels: { reason = "", command = "" } }) => ({ reason, command })),
      alerts: alertsOn(labels).filter(isOwn),
      figure: figureOf(labels),
      cpu: firstValue(cpu(labels)),
      memoryBytes: firstValue(memory(labels)),
    };
  };

  // A service whose labels have changed has several series for a while.
  const found = new Map(series.info.map(({ labels }) => [`${labels["instance"]}\n${labels["service"]}`, labels]));
  const ofAgents = [...found.values()].map((labels) => describe(labels, false));

  const readKinds = new Set(ofAgents.map(({ host, kind }) => `${host} ${kind}`));
  const ofExporters = series.exporters.map(({ labels }) => describe(labels, true));
  return [...ofAgents, ...ofExporters.filter(({ host, kind }) => !readKinds.has(`${host} ${kind}`))];
}

/** Returns a function that words the most telling figure of the server with some labels. */
function figureReader(series: ServiceSeries, index: (all: Series[]) => (labels: Labels) => Series[]) {
  const { connections, redisShare, redisBytes, requests, errors } = series;
  const readers = [connections, redisShare, redisBytes, requests, errors].map(index);
  return (labels: Labels): string | null => {
    const [connectionShare, memoryShare, bytes, requestRate, errorRate] = readers.map(
      (read) => read(labels)[0]?.values[0],
    );
    if (connectionShare !== undefined) return `${whole(connectionShare)} of connections`;
    if (memoryShare !== undefined) return `${whole(memoryShare)} of maxmemory`;
    if (bytes !== undefined) return `${format(bytes, "bytes")} used`;
    if (requestRate === undefined) return null;
    if (requestRate === 0) return "no requests";
    return `${percent((errorRate ?? 0) / requestRate)} 5xx of ${format(requestRate, "per second")}`;
  };
}

/** After a reinstallation, several agents have had a name. The one that was seen last counts. */
function silentHosts(hosts: ListedMachine[]): Map<string, Service["hostState"]> {
  const agents = hosts.filter(({ last_seen_ms }) => last_seen_ms).sort((a, b) => a.last_seen_ms! - b.last_seen_ms!);
  return new Map(
    agents.map(({ instance, state }) => [instance, state === "fresh" ? null : state === "late" ? "late" : "lost"]),
  );
}

function exporterHost({ instance = "", agent_host }: Labels): string {
  return agent_host && isLoopback(instance) ? agent_host : withoutPort(instance);
}

/** Returns a function that finds the items which agree with some labels in all of `names`. */
function indexBy<Item extends { labels: Labels }>(items: Item[], names: string[]): (labels: Labels) => Item[] {
  const keyOf = (labels: Labels) => names.map((name) => labels[name]).join("\n");
  const index = new Map<string, Item[]>();
  for (const item of items) {
    const key = keyOf(item.labels);
    if (!index.get(key)?.push(item)) index.set(key, [item]);
  }
  return (labels) => index.get(keyOf(labels)) ?? [];
}

function firstValue([first]: Series[]): number | null {
  return first?.values[0] ?? null;
}
