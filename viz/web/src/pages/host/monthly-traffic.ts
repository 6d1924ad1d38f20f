// How much a host has received and sent since the start of the month, over the devices of its network chart.

import { now } from "../../api/clock";
import { queryFiguresAt } from "../../api/figures";
import type { ListedMachine } from "../../api/generated";
import { LINKS } from "../../api/quantities";
import { useQuery } from "../../api/query";
import { parseZoned, timeZone } from "../../app/time-zone";
import { moment } from "../../ui/format";
import { hostMatchers, totalQuery } from "./term-query";

export interface MonthlyTraffic {
  receivedBytes: number;
  sentBytes: number;
}

/** The query reads up to a month of samples, and its result hardly changes. */
const REFRESH_MS = 5 * 60_000;

/** Undefined while it loads, if the query fails, and if the host has no samples in this month. */
export function useMonthlyTraffic(host: ListedMachine | undefined): MonthlyTraffic | undefined {
  const dependencies = [host?.instance, host?.job, timeZone.value];
  return useQuery((signal) => load(host!, signal), dependencies, {
    everyMs: REFRESH_MS,
    isEnabled: host !== undefined,
  }).data;
}

async function load(host: ListedMachine, signal: AbortSignal): Promise<MonthlyTraffic | undefined> {
  const nowMs = Math.round(now());
  const startMs = parseZoned(`${moment(nowMs).slice(0, "YYYY-MM".length)}-01T00:00`);
  const scope = { matchers: hostMatchers(host), rangeFunction: "increase", rangeMs: Math.max(1, nowMs - startMs) };
  const total = (metric: string) => `sum(${totalQuery(metric, LINKS, scope)})`;
  const queries = {
    received: total("node_network_receive_bytes_total"),
    sent: total("node_network_transmit_bytes_total"),
  };

  const { series } = await queryFiguresAt(queries, nowMs, signal);
  const receivedBytes = series.received[0]?.values[0];
  const sentBytes = series.sent[0]?.values[0];
  return receivedBytes === undefined || sentBytes === undefined ? undefined : { receivedBytes, sentBytes };
}
