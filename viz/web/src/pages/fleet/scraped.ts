// The rows of the hosts that have no agent. The live stream does not have them, so their figures are polled, with the
// definitions of api/quantities.ts.

import { useLayoutEffect, useRef } from "preact/hooks";
import { now } from "../../api/clock";
import { queryFiguresAt, valuesBy } from "../../api/figures";
import type { ListedMachine } from "../../api/generated";
import type { Series } from "../../api/promql";
import {
  availableMemory,
  BUSY_MODES,
  DISKS_SHOWN,
  FILESYSTEMS_SHOWN,
  filterMatcher,
  LINKS,
} from "../../api/quantities";
import { type QueryResult, useQuery } from "../../api/query";
import type { LiveHost } from "../../api/types/live";
import { instanceMatcher, listScrapedHosts } from "../host/scraped";
import { totalQuery } from "../host/term-query";
import type { FleetStore } from "./store";

interface ScrapedFleet {
  listed: ListedMachine[];
  rows: LiveHost[];
}

const REFRESH_MS = 10_000;
/** A rate is that of the last 2 samples, as in an agent's row. This only has to hold them. */
const RATE_MS = 300_000;

/** Feeds the store, once the broker's list of hosts says which names are those of agents. */
export function useScrapedHosts(store: FleetStore, agents: ListedMachine[] | undefined): QueryResult<ScrapedFleet> {
  const previous = useRef<ListedMachine[] | undefined>(undefined);
  const load = async (signal: AbortSignal): Promise<ScrapedFleet> => {
    const listed = await listScrapedHosts(agents!, previous.current, signal);
    previous.current = listed;
    return { listed, rows: listed.length > 0 ? await loadRows(listed, signal) : [] };
  };
  const query = useQuery(load, [], { everyMs: REFRESH_MS, isEnabled: agents !== undefined });
  useLayoutEffect(() => store.replaceScraped(query.data?.rows ?? []), [query.data]);
  return query;
}

async function loadRows(hosts: ListedMachine[], signal: AbortSignal): Promise<LiveHost[]> {
  const queries = figureQueries(instanceMatcher(hosts.map(({ instance }) => instance)));
  const { series } = await queryFiguresAt(queries, Math.round(now()), signal);
  const byInstance = ([name, all]: [string, Series[]]) =>
    [name, valuesBy(all, (labels) => labels["instance"]!)] as const;
  const figures = new Map(Object.entries(series).map(byInstance));

  return hosts.map(({ id, instance, state, kernel = null, last_seen_ms = null }) => {
    const read = (name: keyof typeof queries) => figures.get(name)!.get(instance) ?? null;
    return {
      id: id!,
      instance,
      state: state as LiveHost["state"],
      kernel,
      last_seen_ms,
      cpu: read("cpu"),
      cores: read("cores"),
      load1: read("load"),
      mem: read("memory"),
      disk_busy: read("diskBusy"),
      fs: read("diskFull"),
      rx: read("received"),
      tx: read("sent"),
      pressure: { cpu: read("cpuPressure"), memory: read("memoryPressure"), io: read("ioPressure") },
    };
  });
}

/** Each has one value for a host and job. */
export function figureQueries(hosts: string) {
  const gauge = (name: string, ...more: string[]) => `node_${name}{${[hosts, ...more].join()}}`;
  const rate = (name: string, ...more: string[]) => `irate(${gauge(name, ...more)}[${RATE_MS}ms])`;
  const by = (aggregation: string, query: string) => `${aggregation} by (instance, job) (${query})`;
  const traffic = (metric: string) =>
    by("sum", totalQuery(metric, LINKS, { matchers: [hosts], rangeFunction: "irate", rangeMs: RATE_MS }));
  const pressure = (resource: string) => by("max", rate(`pressure_${resource}_waiting_seconds_total`));

  const busy = by("sum", rate("cpu_seconds_total", filterMatcher(BUSY_MODES)));
  const space = (name: string) => gauge(`filesystem_${name}_bytes`, filterMatcher(FILESYSTEMS_SHOWN));
  const used = `(${space("size")} - (${space("free")} or ${space("avail")}))`;
  return {
    cpu: `${busy} / ${by("sum", rate("cpu_seconds_total"))}`,
    cores: by("count", gauge("cpu_seconds_total", 'mode="idle"')),
    load: by("max", gauge("load1")),
    memory: by("max", `1 - (${availableMemory(`{${hosts}}`)}) / ${gauge("memory_MemTotal_bytes")}`),
    diskBusy: by("max", `clamp_max(${rate("disk_io_time_seconds_total", filterMatcher(DISKS_SHOWN))}, 1)`),
    diskFull: by("max", `${used} / (${used} + ${space("avail")} > 0)`),
    received: traffic("node_network_receive_bytes_total"),
    sent: traffic("node_network_transmit_bytes_total"),
    cpuPressure: pressure("cpu"),
    memoryPressure: pressure("memory"),
    ioPressure: pressure("io"),
  };
}
