// Which hosts have a hardware fault. The number of queries is fixed, and a healthy fleet's results are empty.

import { now } from "../../api/clock";
import { queryFiguresAt } from "../../api/figures";
import type { ListedMachine } from "../../api/generated";
import { type QueryResult, useQuery } from "../../api/query";
import type { Labels } from "../../api/types/prometheus";
import { hostFinder } from "../host/hardware/exporters";
import { FAULT_CHECKS, type FaultTone, type FaultType, selectorFor } from "../host/hardware/faults";

export interface HostFaults {
  /** Such as "drive failing", the most severe first. */
  titles: string[];
  tone: FaultTone;
}

/** A host, or one of its exporters, for which a check has found something. */
export interface FaultSource {
  check: FaultType;
  labels: Labels;
}

/** The filter finds every host with a fault by this word. */
export const FAULT_FILTER = "hardware-fault";
/** Drives and the BMC are read once a minute. */
const REFRESH_MS = 60_000;
const RETRY_MS = 30_000;
const CHECKS = FAULT_CHECKS.filter(({ isExpensive }) => !isExpensive);

export function useHardwareFaults(): QueryResult<FaultSource[]> {
  return useQuery(loadFaultSources, [], { everyMs: REFRESH_MS, retryMs: RETRY_MS });
}

/** Returns the faults by the name of their host. Those of an exporter that belongs to no host are left out. */
export function faultsByHost(sources: FaultSource[], hosts: ListedMachine[]): Map<string, HostFaults> {
  const found = new Map<string, HostFaults>();
  if (sources.length === 0) return found;

  const hostOf = hostFinder(hosts.filter(({ id }) => id).map(({ instance }) => instance));
  for (const { check, labels } of sources) {
    const name = hostOf(labels);
    if (name === undefined) continue;
    const { titles, tone } = found.get(name) ?? { titles: [], tone: check.tone };
    found.set(name, { titles: [...new Set([...titles, check.title])], tone });
  }
  return found;
}

/** What the filter searches of a host's faults. */
export function faultTerms(faults: HostFaults | undefined): string {
  return faults ? `${FAULT_FILTER} ${faults.titles.join(" ")}` : "";
}

async function loadFaultSources(signal: AbortSignal): Promise<FaultSource[]> {
  const select = selectorFor([]);
  const queries = CHECKS.map(({ query }, index) => [index, `group by (instance, agent_host) (${query(select)})`]);
  const { series } = await queryFiguresAt(Object.fromEntries(queries), Math.round(now()), signal);
  return CHECKS.flatMap((check, index) => series[index]!.map(({ labels }) => ({ check, labels })));
}
