// Loads the figures of a host over the selected window, and keeps them current while the window is live.

import { type QueryResult, useQuery } from "../../api/query";
import { currentWindow, selectionKey, type TimeSelection } from "../../app/time-selection";
import { rangeMs, type TimeWindow } from "../../app/time-window";

const REFRESH_MS_MIN = 10_000;
/** An average over a long window changes slowly, and is expensive. */
const REFRESH_SHARE = 1 / 500;

/** Nothing is loaded until `instance` is known. */
export function useUsage<T>(
  instance: string | undefined,
  selection: TimeSelection,
  load: (instance: string, window: TimeWindow, signal: AbortSignal) => Promise<T>,
): QueryResult<T> {
  const everyMs = Math.max(REFRESH_MS_MIN, rangeMs(selection.range)! * REFRESH_SHARE);
  return useQuery((signal) => load(instance!, currentWindow(selection), signal), [instance, selectionKey(selection)], {
    everyMs: selection.fixed ? undefined : everyMs,
    retryMs: REFRESH_MS_MIN,
    isEnabled: instance !== undefined,
    keepsData: true,
  });
}
