// The lowest and highest values between the points of a host's charts.
//
// A point is the mean over its step, which hides a short peak in a long window. Only gauges have bands: a rate is a
// mean by definition, and rollups keep no extremes of it. Memory has none on a host with ZFS: its cache grows as
// available memory falls, so the sum of their minima would show a peak that never was.

import type { ListedMachine } from "../../api/generated";
import { useQuery } from "../../api/query";
import { currentWindow, selectionKey, type TimeSelection } from "../../app/time-selection";
import type { TimeWindow } from "../../app/time-window";
import type { LineBands } from "../../charts/data";
import { GROUPS } from "./chart-specs";
import type { HostFeed } from "./feed";
import { queryTerms, stepsUpTo } from "./history";
import { hostMatchers } from "./term-query";
import { assemble, type Grid } from "./terms";
import { ARC_TERMS } from "./zfs-cache";

/** By the id of the chart. */
export type HostPeaks = ReadonlyMap<string, LineBands>;

const GAUGE_CHARTS = GROUPS.flatMap(({ charts }) => charts).filter(({ terms }) =>
  terms.every(({ how }) => how === "value"),
);
const REFRESH_MS_MIN = 10_000;

/** Undefined while it loads, and if the charts show every sample. After a failure they only lack their bands. */
export function usePeaks(host: ListedMachine | undefined, selection: TimeSelection, feed: HostFeed) {
  const stepMs = feed.averagedStepMs.value;
  const isEnabled = host !== undefined && stepMs !== null;
  const { data } = useQuery(
    (signal) => loadPeaks(host!, currentWindow(selection), stepMs!, signal),
    [host?.instance, selectionKey(selection), stepMs],
    {
      isEnabled,
      everyMs: selection.fixed ? undefined : Math.max(REFRESH_MS_MIN, stepMs ?? 0),
      retryMs: REFRESH_MS_MIN,
    },
  );
  return data;
}

async function loadPeaks(
  host: ListedMachine,
  window: TimeWindow,
  stepMs: number,
  signal: AbortSignal,
): Promise<HostPeaks> {
  const steps = stepsUpTo(window, stepMs);
  const allTerms = GAUGE_CHARTS.flatMap(({ terms }) => terms);
  const loadGrids = async (rangeFunction: string): Promise<Grid[]> => {
    const scope = { matchers: hostMatchers(host), rangeFunction, rangeMs: stepMs };
    const { history } = await queryTerms(allTerms, () => scope, steps, signal);
    const series = [...history.terms];
    return GAUGE_CHARTS.map(({ terms, finish }) => {
      const own = series.splice(0, terms.length);
      const hasArc = terms.some((term, at) => ARC_TERMS.includes(term) && Object.keys(own[at] ?? {}).length > 0);
      return assemble(terms, hasArc ? [] : own, history, finish);
    });
  };

  const [ofMinima, ofMaxima] = await Promise.all([loadGrids("min_over_time"), loadGrids("max_over_time")]);
  return new Map(GAUGE_CHARTS.map(({ id }, index) => [id, bandsBetween(ofMinima[index]!, ofMaxima[index]!)]));
}

/** Either grid may be the upper edge: used memory is highest where available memory is lowest. */
function bandsBetween(one: Grid, other: Grid): LineBands {
  const bands = [...one.lines].map(([name, values]) => {
    const others = other.lines.get(name) ?? [];

    // A step without a sample of a slow series is left out, or the band would fall apart into dots.
    const known = [...values.keys()].filter((at) => values[at] !== null);
    const edge = (pick: typeof Math.min) => known.map((at) => pick(values[at]!, others[at] ?? values[at]!));
    const band = { times: known.map((at) => one.times[at]! * 1000), lows: edge(Math.min), highs: edge(Math.max) };
    return [name, band] as const;
  });
  return new Map(bands);
}
