// Loads the tables of a host over the selected window, and keeps them current while the window is live.

import { type QueryResult, useQuery } from "../../api/query";
import { currentWindow, selectionKey, type TimeSelection } from "../../app/time-selection";
import { rangeMs, type TimeWindow } from "../../app/time-window";
import { type Consumers, loadConsumers } from "./consumers";
import { type ContainerList, loadContainers } from "./container-usage";
import { type FilesystemList, loadLastFilesystems } from "./filesystem-usage";

/** Null stands for a window without such samples. */
export interface HostUsage {
  process: QueryResult<Consumers | null>;
  cgroup: QueryResult<Consumers | null>;
  containers: QueryResult<ContainerList>;
  filesystems: QueryResult<FilesystemList | null>;
}

const REFRESH_MS_MIN = 10_000;
/** A new host must not go for long without its tables. */
const REFRESH_MS_MAX = 30_000;
/** An average over a long window changes slowly, and is expensive. */
const REFRESH_SHARE = 1 / 500;

/** Nothing is loaded until `instance` is known. */
export function useHostUsage(instance: string | undefined, selection: TimeSelection): HostUsage {
  const host = `instance=${JSON.stringify(instance)}`;
  return {
    process: useTable(instance, selection, (window, signal) => loadConsumers("process", instance!, window, signal)),
    cgroup: useTable(instance, selection, (window, signal) => loadConsumers("cgroup", instance!, window, signal)),
    containers: useTable(instance, selection, (window, signal) => loadContainers(host, window, signal)),
    filesystems: useTable(instance, selection, (window, signal) => loadLastFilesystems(host, window, signal)),
  };
}

function useTable<T>(
  instance: string | undefined,
  selection: TimeSelection,
  load: (window: TimeWindow, signal: AbortSignal) => Promise<T>,
): QueryResult<T> {
  const everyMs = Math.min(REFRESH_MS_MAX, Math.max(REFRESH_MS_MIN, rangeMs(selection.range)! * REFRESH_SHARE));
  return useQuery((signal) => load(currentWindow(selection), signal), [instance, selectionKey(selection)], {
    everyMs: selection.fixed ? undefined : everyMs,
    retryMs: REFRESH_MS_MIN,
    isEnabled: instance !== undefined,
    keepsData: true,
  });
}
