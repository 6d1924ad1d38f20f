// What the Logs page asks the broker. All of it covers the same window, so the counts agree with the lines.

import { post, postJson } from "../../api/client";
import type { LogLine as ApiLine, LogPatternList, LogTopList } from "../../api/generated";
import type { TimeWindow } from "../../app/time-window";
import type { LogLine } from "../../dashboards/frame";
import { type DetectedField, postCompatible } from "../../ui/query-editor/lookups";
import { detectFields, isFormat } from "./formats";
import { type FieldName, type FieldSource, IGNORE_ERRORS, parserStage, selectorOf } from "./search";

export interface KeyedLine extends LogLine {
  /** Identifies the line, and orders lines with equal timestamps. */
  key: string;
  /** The labels of its stream as they are stored, whatever the pipeline did to them. */
  stream: Record<string, string>;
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

export interface Buckets extends TimeWindow {
  stepMs: number;
}

export interface Volume extends Buckets {
  /** The number of lines in each bucket, by level. */
  counts: Map<string, number[]>;
  warnings: string[];
  bytesRead: number;
}

export interface Facet extends FieldName {
  cardinality: number;
}

interface MetricResponse<Points> {
  data: {
    result: ({ metric: Record<string, string> } & Points)[];
    stats?: { summary?: { totalBytesProcessed?: number } };
  };
  warnings?: string[];
}

/** The fields are taken from this many of the newest lines. */
export const FIELD_SAMPLE_LINES = 200;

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
  const fields = {
    query: `sum by (detected_level) (${lineCount(query, stepMs)})`,
    start: justBefore(from + stepMs),
    end: justBefore(to),
    step: `${stepMs}ms`,
  };
  type Response = MetricResponse<{ values: [number, string][] }>;
  const { data, warnings = [] } = await postCompatible<Response>("/loki/api/v1/query_range", fields, signal);

  const counts = new Map<string, number[]>();
  for (const { metric, values } of data.result) {
    const level = metric["detected_level"] ?? "unknown";
    const row = counts.get(level) ?? new Array<number>((to - from) / stepMs).fill(0);
    for (const [seconds, count] of values) row[Math.round((seconds * 1000 - from) / stepMs) - 1]! += Number(count);
    counts.set(level, row);
  }
  return { ...buckets, counts, warnings, bytesRead: data.stats?.summary?.totalBytesProcessed ?? 0 };
}

export async function loadFacets(query: string, window: TimeWindow, signal: AbortSignal): Promise<Facet[]> {
  const load = <T>(route: string, fields: Record<string, string | number>) =>
    postCompatible<T>(`/loki/api/v1/${route}`, { ...fields, ...bounds(window) }, signal);
  const [{ detectedLabels = [] }, { fields = [] }, { lines }] = await Promise.all([
    load<{ detectedLabels?: DetectedField[] }>("detected_labels", { query: selectorOf(query) }),
    load<{ fields?: DetectedField[] }>("detected_fields", { query, line_limit: FIELD_SAMPLE_LINES }),
    loadPage({ query, window, isOldestFirst: false, limit: FIELD_SAMPLE_LINES }, signal),
  ]);

  const facet = ({ label, cardinality }: DetectedField, source: FieldSource) => ({ name: label, cardinality, source });
  const parserOf = ({ parsers }: DetectedField) => parsers?.find((name) => name === "json" || name === "logfmt");

  // Once a filter has put a format's stage into the query, the broker reports its fields too.
  const recognised = detectFields(lines.map(({ text }) => text));
  const others = fields.filter(({ label }) => !recognised.some(({ name }) => name === label));
  return [
    ...detectedLabels.map((label) => facet(label, "label")),
    ...recognised,
    ...others.map((field) => facet(field, parserOf(field) ?? "field")),
  ].filter(({ name }) => !name.startsWith("__"));
}

/** Returns the most frequent values of a label or field, with their numbers of lines. */
export function loadTopValues(
  { source, name }: FieldName,
  { query, window, limit }: Pick<PageRequest, "query" | "window" | "limit">,
  signal: AbortSignal,
): Promise<LogTopList> {
  const stage = parserStage(source);
  const isParsed = isFormat(source) && query.includes(stage);
  const params = { query: isParsed ? query : query + stage, field: name, ...bounds(window), limit };
  return post("/api/strobe/v1/logs/top", params, signal);
}

/** Returns the most frequent patterns, with their numbers of lines in each bucket. */
export function loadPatterns(
  { query, buckets, limit }: { query: string; buckets: Buckets; limit: number },
  signal: AbortSignal,
): Promise<LogPatternList> {
  return post(
    "/api/strobe/v1/logs/patterns",
    { query, ...bounds(buckets), step: `${buckets.stepMs}ms`, limit },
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
  return { key, stream, timeNs: line.time_ns, text: line.line, labels: line.labels ?? stream, fields };
}

function lineCount(query: string, rangeMs: number): string {
  return `count_over_time(${query}${IGNORE_ERRORS} [${rangeMs}ms])`;
}

function bounds({ from, to }: TimeWindow): { start: string; end: string } {
  return { start: `${from}000000`, end: `${to}000000` };
}

/** A log query includes its start, but a metric query's range includes its end. 1 ns makes up the difference. */
function justBefore(ms: number): string {
  return `${ms - 1}999999`;
}
