// Loads whether strobe-kernel measured everything in a time window, and which disks had requests.

import { type Figures, queryFiguresAt } from "../../../api/figures";
import { type Coverage, wholeRange } from "../coverage";

export interface ProbeStatus {
  /** A sentence for each reason why the figures are incomplete. */
  problems: string[];
  disks: string[];
}

type StatusSeries = Figures<keyof ReturnType<typeof statusQueries>>["series"];

/** `host` is a label matcher. */
export async function loadStatus(host: string, coverage: Coverage, signal: AbortSignal): Promise<ProbeStatus> {
  const { series } = await queryFiguresAt(statusQueries(host, coverage), coverage.to, signal);
  const disks = series.disks.flatMap(({ labels }) => labels["device"] ?? []).sort();
  return { problems: describeProblems(series), disks };
}

export function describeProblems(series: StatusSeries): string[] {
  const isZero = (figure: keyof StatusSeries) => series[figure][0]?.values[0] === 0;
  const problems: string[] = [];

  if (isZero("lastUp"))
    problems.push("strobe-kernel is not answering at the end of this time range. Check its service and its log.");
  else if (isZero("lowestUp")) problems.push("strobe-kernel did not answer during a part of this time range.");

  // Without an answer, the state of the probes is not known.
  if (isZero("lastAttached") && !isZero("lastUp"))
    problems.push(
      "strobe-kernel is detached at the end of this time range, because it exceeded its CPU budget (--cpu-max). It retries automatically.",
    );
  else if (series.detaches.length > 0 || (isZero("lowestAttached") && !isZero("lowestUp")))
    problems.push("strobe-kernel was detached during a part of this time range, because it exceeded its CPU budget.");

  const reasons = series.overflows.map(({ labels }) => labels["reason"]).sort();
  if (reasons.length > 0)
    problems.push(
      `strobe-kernel overflowed (${reasons.join(", ")}). Some waits or requests are missing or unattributed.`,
    );
  return problems;
}

function statusQueries(host: string, coverage: Coverage) {
  const samples = `{${host}}${wholeRange(coverage)}`;
  return {
    lastUp: `max(last_over_time(strobe_kernel_up${samples}))`,
    lowestUp: `min(min_over_time(strobe_kernel_up${samples}))`,
    lastAttached: `max(last_over_time(strobe_kernel_attached${samples}))`,
    lowestAttached: `min(min_over_time(strobe_kernel_attached${samples}))`,
    detaches: `sum(increase(strobe_kernel_detaches_total${samples})) > 0`,
    overflows: `sum by (reason) (increase(strobe_kernel_overflows_total${samples})) > 0`,
    disks: `sum by (device) (increase(strobe_disk_request_seconds_count${samples})) > 0`,
  };
}
