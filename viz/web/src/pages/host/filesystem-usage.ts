// Loads the size and the free space of file systems, and how soon each will be full.

import { queryFiguresAt, valuesBy } from "../../api/figures";
import { FILESYSTEMS_SHOWN, filterMatcher } from "../../api/quantities";
import type { Labels } from "../../api/types/prometheus";
import type { TimeWindow } from "../../app/time-window";
import { loadCoverage } from "./coverage";

export interface FilesystemUsage {
  instance: string;
  mountpoint: string;
  device: string;
  type: string;
  size: number;
  /** What programs that are not root's can still write. */
  available: number;
  /** As in df: blocks that are reserved for root count as neither used nor available. */
  usedShare: number;
  inodeShare: number | null;
  /** At the rate of the last hour. Null if it is not filling, or has too little history to tell. */
  fullInMs: number | null;
}

export interface FilesystemList {
  filesystems: FilesystemUsage[];
  approximations: string[];
}

const TREND_RANGE = "1h";
/** A trend of the first minutes would be that of one file. */
const HISTORY_MIN = "10m";
/** Every disk that takes logs will be full some day. */
const FULL_IN_MS_MAX = 365 * 86_400_000;

/** Selects one series of each file system of the hosts that a label matcher selects. */
export function filesystemSeries(hosts: string, name = "size_bytes"): string {
  return `node_filesystem_${name}{${hosts},${filterMatcher(FILESYSTEMS_SHOWN)}}`;
}

/** The file systems at the last time in the window at which the hosts reported. */
export async function loadLastFilesystems(hosts: string, window: TimeWindow, signal: AbortSignal) {
  const coverage = await loadCoverage(filesystemSeries(hosts), window, signal);
  return coverage && loadFilesystems(hosts, coverage.to, signal);
}

export async function loadFilesystems(hosts: string, atMs: number, signal: AbortSignal): Promise<FilesystemList> {
  const gauge = (name: string) => filesystemSeries(hosts, name);
  const each = (query: string) => `max by (instance, mountpoint) (${query})`;
  const available = gauge("avail_bytes");
  const queries = {
    size: `max by (instance, mountpoint, device, fstype) (${gauge("size_bytes")} > 0)`,
    free: each(gauge("free_bytes")),
    available: each(available),
    inodes: each(`1 - ${gauge("files_free")} / (${gauge("files")} > 0)`),
    growth: each(`-deriv(${available}[${TREND_RANGE}]) > 0 and ${available} offset ${HISTORY_MIN}`),
  };
  const { series, approximations } = await queryFiguresAt(queries, atMs, signal);

  const keyOf = ({ instance = "", mountpoint = "" }: Labels) => filesystemKey({ instance, mountpoint });
  const frees = valuesBy(series.free, keyOf);
  const availables = valuesBy(series.available, keyOf);
  const inodes = valuesBy(series.inodes, keyOf);
  const growths = valuesBy(series.growth, keyOf);

  // Of file systems that are mounted on top of each other, only one can be measured.
  const sizes = new Map(series.size.map((one) => [keyOf(one.labels), one]));
  const filesystems = [...sizes].flatMap(([key, { labels, values }]) => {
    const available = availables.get(key);
    if (available === undefined) return [];

    const { instance = "", mountpoint = "", device = "", fstype: type = "" } = labels;
    const size = values[0]!;
    const used = size - (frees.get(key) ?? available);
    const fullInMs = growths.has(key) ? (1000 * available) / growths.get(key)! : Infinity;
    return {
      ...{ instance, mountpoint, device, type, size, available },
      usedShare: used / (used + available || 1),
      inodeShare: inodes.get(key) ?? null,
      fullInMs: fullInMs <= FULL_IN_MS_MAX ? fullInMs : null,
    };
  });
  return { filesystems, approximations };
}

/** Unique in the fleet. */
export function filesystemKey({ instance, mountpoint }: Pick<FilesystemUsage, "instance" | "mountpoint">): string {
  return `${instance} ${mountpoint}`;
}
