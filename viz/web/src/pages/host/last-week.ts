// The host's charts a week earlier, moved to the present.

import { useQuery } from "../../api/query";
import { currentWindow, selectionKey, type TimeSelection } from "../../app/time-selection";
import { rangeMs } from "../../app/time-window";
import type { ChartData } from "../../charts/data";
import { GROUPS, TERMS } from "./chart-specs";
import { loadHistory } from "./history";
import { assemble } from "./terms";

export interface LastWeek {
  /** By the id of the chart. */
  charts: Map<string, ChartData> | undefined;
  error: string | null;
}

const WEEK_MS = 7 * 86_400_000;
const PIXELS = 600;

export function useLastWeek(hostId: string, selection: TimeSelection, isEnabled: boolean): LastWeek {
  // Last week's future is known, so a live page loads a quarter more than it shows, and reloads before it runs out.
  const aheadMs = selection.fixed ? 0 : Math.min(WEEK_MS, Math.round(rangeMs(selection.range)! / 4));
  const { data, error } = useQuery(
    (signal) => load(hostId, selection, aheadMs, signal),
    [hostId, selectionKey(selection)],
    { isEnabled, everyMs: selection.fixed ? undefined : Math.max(1000, aheadMs / 2) },
  );
  return isEnabled ? { charts: data, error } : { charts: undefined, error: null };
}

export function describeLastWeek({ charts, error }: LastWeek): string {
  if (error) return `Cannot load last week: ${error}`;
  if (!charts) return "Loading last week…";
  const hasData = [...charts.values()].some(({ lines }) => lines.length > 0);
  return hasData ? "The dotted lines show the same time a week earlier." : "This host has no data from a week earlier.";
}

async function load(hostId: string, selection: TimeSelection, aheadMs: number, signal: AbortSignal) {
  const { from, to } = currentWindow(selection);
  const window = { from: from - WEEK_MS, to: to + aheadMs - WEEK_MS };
  const { history, approximations } = await loadHistory({ hostId, window, pixels: PIXELS, terms: TERMS }, signal);

  const series = [...history.terms];
  const moved = { ...history, from: history.from + WEEK_MS };
  return new Map(
    GROUPS.flatMap(({ charts }) => charts).map(({ id, terms, finish }): [string, ChartData] => {
      const { times, lines } = assemble(terms, series.splice(0, terms.length), moved, finish);
      return [id, { times, lines: [...lines].map(([name, values]) => ({ name, values })), approximations }];
    }),
  );
}
