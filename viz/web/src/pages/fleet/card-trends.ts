// The values that a host's card draws. Those before the page opened are queried once, and the live stream adds the rest.

import { useMemo, useState } from "preact/hooks";
import { now } from "../../api/clock";
import { queryFigures, valuesAtSteps } from "../../api/figures";
import { useQuery } from "../../api/query";
import type { LiveHost } from "../../api/types/live";
import { HOST_METRIC, instanceMatcher, LATE_MS } from "../host/scraped";
import { figureQueries } from "./scraped";

/** One value a second, oldest first; null is a gap. */
export type CardTrends = Record<TrendName, (number | null)[]>;

/** A host's readings by their time in seconds since 1970. */
export type Readings = ReadonlyMap<number, Reading>;

export interface ChartedHost {
  instance: string;
  /** The time between its samples, if it has an agent. */
  intervalMs: number | undefined;
}

/** A query's values at each second. `sampled` is the time of the newest sample then, in seconds. */
type QueriedSteps = Partial<Record<TrendName | "sampled", (number | null)[]>>;
type TrendName = (typeof TREND_NAMES)[number];
type Reading = Partial<Record<TrendName, number | null | undefined>>;

export const TREND_SECONDS = 120;
/** Updates do not come on the second, so a reading also stands for the next few seconds. */
const READING_LIFETIME_S = 3;
/** A sample stands until the next is due, which may be a little late. */
const REACH_INTERVALS = 1.5;
const TREND_NAMES = ["cpu", "memory", "diskBusy", "received", "sent"] as const;
const GAUGE_NAMES = ["memory"] as const;

/** Returns the readings by host name. If the query fails, the charts grow from live values alone. */
export function useEarlierReadings(hosts: ChartedHost[] | undefined): ReadonlyMap<string, Readings> | undefined {
  const options = { keepsData: true, isEnabled: hosts !== undefined };
  return useQuery((signal) => loadReadings(hosts!, signal), [JSON.stringify(hosts)], options).data;
}

/** Records the host's values at each `nowMs`. */
export function useCardTrends(host: LiveHost, nowMs: number, earlier: Readings | undefined): CardTrends {
  const [recorded] = useState(() => new Map<number, Reading>());
  return useMemo(() => {
    const end = Math.floor(nowMs / 1000);

    // A host counts as up for some seconds after its last sample, in which its row was only repeated.
    const lastSeen = host.state === "fresh" ? end : (host.last_seen_ms ?? 0) / 1000;
    for (const second of recorded.keys())
      if (second <= end - TREND_SECONDS || second > lastSeen) recorded.delete(second);
    if (host.state === "fresh")
      recorded.set(end, {
        cpu: host.cpu,
        memory: host.mem,
        diskBusy: host.disk_busy,
        received: host.rx,
        sent: host.tx,
      });

    return trendsOf((second) => (second > lastSeen ? undefined : (recorded.get(second) ?? earlier?.get(second))), end);
  }, [host, nowMs, earlier]);
}

/** The trends of the `TREND_SECONDS` up to `end`. */
export function trendsOf(readingAt: (second: number) => Reading | undefined, end: number): CardTrends {
  const readings: (Reading | undefined)[] = [];
  for (let second = end - TREND_SECONDS + 1; second <= end; second += 1) {
    let reading = readingAt(second);
    for (let age = 1; !reading && age <= READING_LIFETIME_S; age += 1) reading = readingAt(second - age);
    readings.push(reading);
  }

  const trend = (name: TrendName) => readings.map((reading) => reading?.[name] ?? null);
  return {
    cpu: trend("cpu"),
    memory: trend("memory"),
    diskBusy: trend("diskBusy"),
    received: trend("received"),
    sent: trend("sent"),
  };
}

/**
 * A query repeats a silent host's last sample for 5 minutes, and its first rate after that spans the silence. This
 * returns only the readings of the steps at which the host was reporting. `startS` is the time of the first step.
 */
export function measuredReadings(steps: QueriedSteps, startS: number, reachS: number): Readings {
  const readings = new Map<number, Reading>();
  let newestS: number | null = null;
  let previousS: number | null = null;

  for (const [step, sampledS] of (steps.sampled ?? []).entries()) {
    if (sampledS !== newestS) {
      previousS = step === 0 ? sampledS : newestS;
      newestS = sampledS;
    }
    if (sampledS === null || startS + step - sampledS > reachS) continue;

    const followsSilence = previousS === null || sampledS - previousS > Math.max(reachS, READING_LIFETIME_S);
    const names = followsSilence ? GAUGE_NAMES : TREND_NAMES;
    readings.set(startS + step, Object.fromEntries(names.map((name) => [name, steps[name]?.[step]])));
  }
  return readings;
}

async function loadReadings(hosts: ChartedHost[], signal: AbortSignal): Promise<Map<string, Readings>> {
  // The step before the first tells whether that one follows a silence.
  const end = Math.floor(now() / 1000);
  const range = { start: end - TREND_SECONDS, end, step: 1 };
  const matcher = instanceMatcher(hosts.map(({ instance }) => instance));
  const { cpu, memory, diskBusy, received, sent } = figureQueries(matcher);
  const times = [`${HOST_METRIC}{${matcher}}`, `node_cpu_seconds_total{${matcher},cpu="0",mode="idle"}`];
  const sampled = times.map((selector) => `max by (instance) (timestamp(${selector}))`).join(" or ");
  const { series } = await queryFigures({ cpu, memory, diskBusy, received, sent, sampled }, range, signal);

  const readingsOf = ({ instance, intervalMs }: ChartedHost) => {
    const steps = Object.entries(series).map(([name, lines]) => {
      const own = lines.find(({ labels }) => labels["instance"] === instance);
      return [name, own && valuesAtSteps(own, range)];
    });

    // The interval of a host without an agent is unknown, but a failed scrape ends its series at once.
    const reachMs = intervalMs ? REACH_INTERVALS * intervalMs : LATE_MS;
    return measuredReadings(Object.fromEntries(steps), range.start, reachMs / 1000);
  };
  return new Map(hosts.map((host) => [host.instance, readingsOf(host)]));
}
