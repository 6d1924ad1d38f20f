// Finds the disk I/O of processes that have a single sample, and thus no rate.
//
// The sample is a total since the process started, and the agent does not report when that was. Until a process is
// named, its I/O counts as that of "other". So a total is taken as new only if the process was not named before the
// window, and "other" did about as much I/O around the sample and within the window.

import { queryFiguresAt, valuesBy } from "../../api/figures";
import type { Series } from "../../api/promql";
import { highest } from "../../ui/ranked/ranking";
import { type Coverage, wholeRange } from "./coverage";

const READ = "strobe_process_read_bytes_total";
const WRITTEN = "strobe_process_written_bytes_total";
const CHECKED_MAX = 10;
/** A busy process is named within this time, and the kernel writes its pages back within it. */
const NEARBY_MS = 60_000;
/** A process counts a write at once, and the host only when it reaches the disk. */
const SEEN_SHARE_MIN = 0.8;

/** Returns the bytes read and written, by the name of the processes. */
export async function loadBriefIo(instance: string, coverage: Coverage, signal: AbortSignal) {
  const { from, to } = coverage;
  const host = `instance=${JSON.stringify(instance)}`;
  const ofSingle = (overTime: string, metric: string) => {
    const samples = `${metric}{${host}}${wholeRange(coverage)}`;
    const earlier = `last_over_time(${metric}{${host}}[1h] offset ${to - from}ms)`;
    return `(${overTime}(${samples}) and count_over_time(${samples}) == 1 unless ${earlier})`;
  };
  const queries = {
    read: ofSingle("last_over_time", READ),
    written: ofSingle("last_over_time", WRITTEN),
    readAt: ofSingle("ts_of_last_over_time", READ),
    writtenAt: ofSingle("ts_of_last_over_time", WRITTEN),
  };
  const { series } = await queryFiguresAt(queries, to, signal);

  const keyOf = (labels: Series["labels"]) => `${labels["pid"]} ${labels["comm"]}`;
  const times = valuesBy([...series.readAt, ...series.writtenAt], keyOf);
  const totals = valuesBy([...series.read, ...series.written], keyOf, (a, b) => a + b);
  const largest = highest([...totals], CHECKED_MAX, ([, bytes]) => bytes);

  const unnamedAround = (key: string) => {
    const atMs = Math.round(times.get(key)! * 1000);
    const endMs = Math.min(to, atMs + NEARBY_MS);
    const range = `[${Math.max(1, endMs - Math.max(from, atMs - NEARBY_MS))}ms] @ ${endMs / 1000}`;
    const increase = (metric: string) => `(sum(increase(${metric}{${host},comm="other"}${range})) or vector(0))`;
    return `${increase(READ)} + ${increase(WRITTEN)}`;
  };
  const unnamed = await queryFiguresAt(
    Object.fromEntries(largest.map(([key]) => [key, unnamedAround(key)])),
    to,
    signal,
  );

  const bytesByName = new Map<string, number>();
  for (const [key, bytes] of largest) {
    const name = key.slice(key.indexOf(" ") + 1);
    const isNew = (unnamed.series[key]?.[0]?.values[0] ?? 0) >= bytes * SEEN_SHARE_MIN;
    if (isNew) bytesByName.set(name, (bytesByName.get(name) ?? 0) + bytes);
  }
  return bytesByName;
}
