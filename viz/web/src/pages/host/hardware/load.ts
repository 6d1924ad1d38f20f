// Loads a host's hardware at the end of a time window, or at its last report within it.

import { now } from "../../../api/clock";
import { queryFiguresAt } from "../../../api/figures";
import type { ListedMachine } from "../../../api/generated";
import { instanceOfId } from "../../../app/links";
import type { TimeWindow } from "../../../app/time-window";
import { HOST_METRIC } from "../scraped";
import { findSources } from "./exporters";
import { FAULT_CHECKS, selectorFor } from "./faults";
import { METRICS } from "./parts";
import { buildReport, type HardwareReport } from "./report";

/** The lookback of PromQL. A shorter window may lie between 2 scrapes. */
const LOOKBACK_MS = 300_000;
/** Prometheus advises against scrape intervals above 2 minutes. */
const SILENCE_MS_MAX = 150_000;

/** Returns null if the host has no samples in the window. */
export async function loadHardware(
  host: ListedMachine,
  window: TimeWindow,
  signal: AbortSignal,
): Promise<HardwareReport | null> {
  const endMs = Math.round(Math.min(window.to, now()));
  const rangeMs = Math.max(LOOKBACK_MS, Math.round(endMs - window.from));
  const last = `max(ts_of_last_over_time(${HOST_METRIC}{instance=${JSON.stringify(host.instance)}}[${rangeMs}ms]))`;
  const [newest] = (await queryFiguresAt({ last }, endMs, signal)).series.last;
  if (!newest) return null;

  // The series of a silent host have ended, so they are read at its last report.
  const atMs = Math.round(newest.values[0]! * 1000);
  const { matchers, hasExporterAtAddress } = await findSources(host, atMs, signal);
  const select = selectorFor(matchers);
  const queries: Record<string, string> = {
    ...Object.fromEntries(FAULT_CHECKS.map(({ query }, index) => [index, query(select)])),
    ...Object.fromEntries(Object.entries(METRICS).map(([name, more]) => [name, select(name, ...more)])),
  };
  const { series } = await queryFiguresAt(queries, atMs, signal);
  return buildReport({
    read: (metric) => series[metric]!.map(({ labels, values }) => ({ labels, value: values[0]! })),
    faults: FAULT_CHECKS.flatMap((check, index) =>
      series[index]!.map(({ labels, values }) => ({ check, labels, value: values[0]! })),
    ),
    hasAgent: instanceOfId(host.id ?? "") === null,
    hasExporterAtAddress,
    atMs,
    isSilent: endMs - atMs > SILENCE_MS_MAX,
  });
}
