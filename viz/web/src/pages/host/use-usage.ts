// Loads the tables of a host over the selected window, and keeps them current while the window is live.

import type { ListedMachine } from "../../api/generated";
import { type QueryResult, useQuery } from "../../api/query";
import { currentWindow, selectionKey, type TimeSelection } from "../../app/time-selection";
import { rangeMs, type TimeWindow } from "../../app/time-window";
import type { Service } from "../services/listing";
import { type Consumers, loadConsumers } from "./consumers";
import { type ContainerList, loadContainers } from "./container-usage";
import { type Coverage, loadCoverage } from "./coverage";
import { type FilesystemList, loadLastFilesystems } from "./filesystem-usage";
import type { HardwareReport } from "./hardware/report";

/** Null stands for a window without such samples. */
export interface HostUsage {
  process: QueryResult<Consumers | null>;
  cgroup: QueryResult<Consumers | null>;
  /** As last reported, whatever the window. */
  services: QueryResult<Service[]>;
  containers: QueryResult<ContainerList>;
  filesystems: QueryResult<FilesystemList | null>;
  hardware: QueryResult<HardwareReport | null>;
  /** When the host had strobe-kernel. For a host without it, this is the only query of the Latency section. */
  latency: QueryResult<Coverage | null>;
}

const REFRESH_MS_MIN = 10_000;
/** A new host must not go for long without its tables. */
const REFRESH_MS_MAX = 30_000;
/** An average over a long window changes slowly, and is expensive. */
const REFRESH_SHARE = 1 / 500;

/** Nothing is loaded until `info` is known. */
export function useHostUsage(info: ListedMachine | undefined, selection: TimeSelection): HostUsage {
  const instance = info?.instance;
  const host = `instance=${JSON.stringify(instance)}`;
  return {
    process: useWindowQuery(instance, selection, (window, signal) =>
      loadConsumers("process", instance!, window, signal),
    ),
    cgroup: useWindowQuery(instance, selection, (window, signal) => loadConsumers("cgroup", instance!, window, signal)),
    services: useQuery(
      async (signal) => (await import("../services/of-host")).loadHostServices(info!, signal),
      [instance, info?.state],
      { everyMs: REFRESH_MS_MIN, isEnabled: info !== undefined, keepsData: true },
    ),
    containers: useWindowQuery(instance, selection, (window, signal) => loadContainers(host, window, signal)),
    filesystems: useWindowQuery(instance, selection, (window, signal) => loadLastFilesystems(host, window, signal)),
    // Its code is kept out of the page's first load.
    hardware: useWindowQuery(instance, selection, async (window, signal) =>
      (await import("./hardware/load")).loadHardware(info!, window, signal),
    ),
    latency: useWindowQuery(instance, selection, (window, signal) =>
      loadCoverage(`strobe_kernel_up{${host}}`, window, signal),
    ),
  };
}

/** Loads again when `subject` or the selection changes. Nothing is loaded without a subject, or out of view. */
export function useWindowQuery<T>(
  subject: string | undefined,
  selection: TimeSelection,
  load: (window: TimeWindow, signal: AbortSignal) => Promise<T>,
  isVisible = true,
): QueryResult<T> {
  const everyMs = Math.min(REFRESH_MS_MAX, Math.max(REFRESH_MS_MIN, rangeMs(selection.range)! * REFRESH_SHARE));
  return useQuery((signal) => load(currentWindow(selection), signal), [subject, selectionKey(selection)], {
    everyMs: selection.fixed ? undefined : everyMs,
    retryMs: REFRESH_MS_MIN,
    isEnabled: subject !== undefined && isVisible,
    keepsData: true,
  });
}
