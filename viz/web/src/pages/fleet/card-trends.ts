// The values that a host's card draws. Those before the page opened are queried once, and the live stream adds the rest.

import { useMemo, useState } from "preact/hooks";
import { now } from "../../api/clock";
import { queryFigures, valuesAtSteps } from "../../api/figures";
import { useQuery } from "../../api/query";
import type { LiveHost } from "../../api/types/live";
import { instanceMatcher } from "../host/scraped";
import { figureQueries } from "./scraped";

/** One value a second, oldest first; null is a gap. */
export type CardTrends = Record<TrendName, (number | null)[]>;

/** A host's readings by their time in seconds since 1970. */
export type Readings = ReadonlyMap<number, Reading>;

type TrendName = "cpu" | "memory" | "diskBusy" | "received" | "sent";
type Reading = Partial<Record<TrendName, number | null | undefined>>;

export const TREND_SECONDS = 120;
/** Updates do not come on the second, so a reading also stands for the next few seconds. */
const READING_LIFETIME_S = 3;

/** Returns the readings by host name. If the query fails, the charts grow from live values alone. */
export function useEarlierReadings(instances: string[]): ReadonlyMap<string, Readings> | undefined {
  const names = [...instances].sort();
  return useQuery((signal) => loadReadings(names, signal), [JSON.stringify(names)], { keepsData: true }).data;
}

/** Records the host's values at each `nowMs`. */
export function useCardTrends(host: LiveHost, nowMs: number, earlier: Readings | undefined): CardTrends {
  const [recorded] = useState(() => new Map<number, Reading>());
  return useMemo(() => {
    const end = Math.floor(nowMs / 1000);
    for (const second of recorded.keys()) if (second <= end - TREND_SECONDS) recorded.delete(second);
    if (host.state === "fresh")
      recorded.set(end, {
        cpu: host.cpu,
        memory: host.mem,
        diskBusy: host.disk_busy,
        received: host.rx,
        sent: host.tx,
      });

    // A query repeats a silent host's last sample for 5 minutes.
    const lastSeen = host.state === "fresh" ? end : (host.last_seen_ms ?? 0) / 1000;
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

async function loadReadings(instances: string[], signal: AbortSignal): Promise<Map<string, Readings>> {
  const end = Math.floor(now() / 1000);
  const range = { start: end - TREND_SECONDS, end, step: 1 };
  const { cpu, memory, diskBusy, received, sent } = figureQueries(instanceMatcher(instances));
  const { series } = await queryFigures({ cpu, memory, diskBusy, received, sent }, range, signal);

  const byHost = new Map(instances.map((instance) => [instance, new Map<number, Reading>()]));
  for (const [name, lines] of Object.entries(series)) {
    for (const line of lines) {
      const readings = byHost.get(line.labels["instance"] ?? "");
      for (const [step, value] of valuesAtSteps(line, range).entries()) {
        const second = range.start + step;
        if (value !== null) readings?.set(second, { ...readings.get(second), [name]: value });
      }
    }
  }
  return byHost;
}
