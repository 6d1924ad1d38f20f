// What the Logs page asks the broker. All of it covers the same window, so the counts agree with the lines.

import { post, postJson } from "../../api/client";
import type { LogLine as ApiLine, LogPatternList, LogTopList } from "../../api/generated";
import type { TimeWindow } from "../../app/time-window";
import type { LogLine } from "../../dashboards/frame";
import { postCompatible } from "../../ui/query-editor/lookups";
import { type BucketRun, type Buckets, runsOf } from "./buckets";
import type { FieldName } from "./filters";
import { LEVEL_FIELD, lineCount, queryWithField, type SearchParts } from "./search";

export interface KeyedLine extends LogLine {
  /** Identifies the line, and orders lines with equal timestamps. */
  key: string;
  /** The labels of its stream as they are stored, whatever the pipeline did to them. */
  stream: Record<string, string>;
  /** Those of its fields that the pipeline has extracted. */
  parsedNames: string[];
}

export interface LinePage {
  lines: KeyedLine[];
  hasMore: boolean;
  warnings: string[];
}

export interface PageRequest {
  query: string;
  window: TimeWindow;
  isOldestFirst: boolean;
  limit: number;
  /** The key of the previous page's last line. */
  after?: string | undefined;
}

export interface Volume extends Buckets {
  /** The number of lines in each bucket, by level. */
  counts: Map<string, number[]>;
  warnings: string[];
  bytesRead: number;
}

interface CountResponse {
  data: {
    result: { metric: Record<string, string>; values: [number, string][] }[];
    stats?: { summary?: { totalBytesProcessed?: number } };
  };
  warnings?: string[];
}

export async function loadPage(request: PageRequest, signal: AbortSignal): Promise<LinePage> {
  const { query, window, isOldestFirst, limit, after = null } = request;
  const params = { query, ...bounds(window), limit, after, direction: isOldestFirst ? "forward" : "backward" };
  const { lines, has_more, warnings } = await post("/api/strobe/v1/logs/lines", params, signal);
  return { lines: lines.map(keyedLine), hasMore: has_more, warnings };
}

/** Returns up to `count` lines of the same stream on each side of a line, oldest first. */
export async function loadContext({ stream, key }: KeyedLine, count: number, signal: AbortSignal) {
  const request = { lines: [{ stream, key }], before: count, after: count };
  const { before, after, warnings } = (await postJson("/api/strobe/v1/logs/context", request, signal)).contexts[0]!;
  return { before: before.map(keyedLine), after: after.map(keyedLine), warnings };
}

export async function loadVolume(query: string, buckets: Buckets, signal: AbortSignal): Promise<Volume> {
  const { from, to, stepMs } = buckets;
  const responses = await Promise.all(runsOf(buckets).map((run) => countLines(query, run, signal)));

  const counts = new Map<string, number[]>();
  for (const { metric, values } of responses.flatMap(({ data }) => data.result)) {
    const level = metric[LEVEL_FIELD] ?? "unknown";
    const row = counts.get(level) ?? new Array<number>((to - from) / stepMs).fill(0);
    for (const [seconds, count] of values) row[bucketEndingAt(Math.round(seconds * 1000), buckets)]! += Number(count);
    counts.set(level, row);
  }

  const warnings = [...new Set(responses.flatMap((response) => response.warnings ?? []))];
  const bytesRead = responses.reduce((sum, { data }) => sum + (data.stats?.summary?.totalBytesProcessed ?? 0), 0);
  return { ...buckets, counts, warnings, bytesRead };
}

/** Returns the most frequent values of a label or field, with their numbers of lines. */
export function loadTopValues(
  field: FieldName,
  { search, window, limit }: { search: SearchParts; window: TimeWindow; limit: number },
  signal: AbortSignal,
): Promise<LogTopList> {
  const params = { query: queryWithField(search, field), field: field.name, ...bounds(window), limit };
  return post("/api/strobe/v1/logs/top", params, signal);
}

/** Returns the most frequent patterns, with their numbers of lines in each bucket. */
export function loadPatterns(
  { query, buckets, limit }: { query: string; buckets: Buckets; limit: number },
  signal: AbortSignal,
): Promise<LogPatternList> {
  return post(
    "/api/strobe/v1/logs/patterns",
    { query, ...bounds(buckets.window), step: `${buckets.stepMs}ms`, limit },
    signal,
  );
}

export function keyedLine(line: ApiLine): KeyedLine {
  const { key, stream } = line;
  const fields: Record<string, string> = { ...line.metadata, ...line.parsed, detected_level: line.level };

  // A pipeline can drop these labels, but the marks must stay visible.
  if (line.gap) fields["strobe_gap"] = "true";
  if (line.truncated) fields["strobe_truncated"] = "true";
  if (line.restamped) fields["strobe_restamped"] = "true";
  const parsedNames = Object.keys(line.parsed);
  return { key, stream, timeNs: line.time_ns, text: line.line, labels: line.labels ?? stream, fields, parsedNames };
}

export function bounds({ from, to }: TimeWindow): { start: string; end: string } {
  return { start: `${from}000000`, end: `${to}000000` };
}

function countLines(query: string, { from, to, stepMs }: BucketRun, signal: AbortSignal): Promise<CountResponse> {
  const fields = {
    query: `sum by (${LEVEL_FIELD}) (${lineCount(query, `${stepMs}ms`)})`,
    start: justBefore(from + stepMs),
    end: justBefore(to),
    step: `${stepMs}ms`,
  };
  return postCompatible("/loki/api/v1/query_range", fields, signal);
}

/** The index of the bar that a step with this end belongs to. */
function bucketEndingAt(endMs: number, { from, stepMs }: Buckets): number {
  return Math.max(0, Math.ceil((endMs - from) / stepMs) - 1);
}

/** A log query includes its start, but a metric query's range includes its end. 1 ns makes up the difference. */
function justBefore(ms: number): string {
  return `${ms - 1}999999`;
}
