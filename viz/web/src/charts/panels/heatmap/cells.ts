// The grid of a heatmap. Either each series of the query is a row, or the values of all series are counted into
// buckets.

import type { Field, Frame, TimeRange } from "../../../dashboards/frame";
import { asNumber, asObject, asText } from "../../../dashboards/json";
import type { JsonObject } from "../../../dashboards/model";
import { parseDuration } from "../../../dashboards/time-range";
import { emptyExtent, extentOf } from "../../plot/scale";
import { roundDuration } from "../../plot/time-axis";
import { allTimes } from "../../traces/stack";
import { smallestStep } from "../../traces/trace";
import { BUCKETS_MAX, type Buckets, evenBuckets, logBuckets } from "../bars/buckets";
import { finiteValue, isNumeric, timeFieldOf } from "../chart/series";
import { numberOption } from "../chart/traces";
import { tickSteps } from "../chart/value-axes";
import { nativeCells } from "./native";

export interface HeatmapCells {
  /** When each column begins. */
  times: number[];
  stepMs: number;
  /** From the bottom up, with one value per column. */
  rows: (number | null)[][];
  /** The limits between the rows, one more than there are rows; or else the name of each row. */
  edges?: number[];
  names?: string[];
  /** Native histograms have these instead, one for each row. */
  buckets?: PlacedBucket[];
  /** How many rows were left out. */
  omitted: number;
}

export interface PlacedBucket {
  lower: number;
  upper: number;
  /** Where its bounds are on the y-axis, from 0 to 1. */
  from: number;
  to: number;
}

interface Source {
  field: Field;
  times: number[];
  values: (number | null)[];
}

const ROWS_MAX = 300;

/** `frames` have been through `applyFieldConfig`. Returns null if they hold no values. */
export function heatmapCells(frames: Frame[], options: JsonObject, range: TimeRange): HeatmapCells | null {
  // Other series cannot share the axis of native histograms.
  const native = frames.filter(({ kind }) => kind === "heatmap-cells");
  if (native.length > 0) {
    const cells = nativeCells(native, asObject(options["yAxis"]), range);
    const others = frames.flatMap(({ kind, fields }) => (kind === "heatmap-cells" ? [] : fields.filter(isNumeric)));
    return cells && { ...cells, omitted: cells.omitted + others.length };
  }

  const sources = frames.flatMap((frame) => {
    const times = timeFieldOf(frame)?.values as number[] | undefined;
    if (!times?.length) return [];
    return frame.fields.filter(isNumeric).map((field) => ({ field, times, values: field.values.map(finiteValue) }));
  });
  if (sources.length === 0) return null;

  const stepMs = frames[0]!.stepMs ?? smallestStep(sources[0]!.times) ?? (range.toMs - range.fromMs) / 20;
  return options["calculate"] ? counted(sources, options, range, stepMs) : asRows(sources, options, stepMs);
}

function asRows(sources: Source[], options: JsonObject, stepMs: number): HeatmapCells {
  const nameOf = ({ field }: Source) => field.config.displayName ?? field.name;
  const boundOf = (source: Source) => parseBound(nameOf(source)) ?? parseBound(source.field.labels?.["le"] ?? "");
  const hasBounds = sources.every((source) => boundOf(source) !== undefined);

  // Several histograms with the same buckets add up.
  const keys = hasBounds ? [...new Set(sources.map((source) => boundOf(source)!))].sort((a, b) => a - b) : null;
  const rowCount = keys?.length ?? sources.length;
  const times = [...allTimes(sources)].sort((a, b) => a - b);
  const columns = new Map(times.map((time, column) => [time, column]));
  const rows = Array.from({ length: Math.min(ROWS_MAX, rowCount) }, () => times.map((): number | null => null));
  sources.forEach((source, index) => {
    const row = rows[keys ? keys.indexOf(boundOf(source)!) : index];
    source.values.forEach((value, i) => {
      const column = columns.get(source.times[i]!)!;
      if (row && value !== null) row[column] = (row[column] ?? 0) + value;
    });
  });

  // A sample describes the step that ends at its time.
  const cells = { times: times.map((time) => time - stepMs), stepMs, rows, omitted: rowCount - rows.length };
  const bounds = keys?.slice(0, ROWS_MAX);
  if (!bounds) return { ...cells, names: sources.slice(0, ROWS_MAX).map(nameOf) };

  const layout = asText(asObject(options["rowsFrame"])["layout"]) || "auto";
  if (layout === "ge") return { ...cells, edges: [...bounds, Infinity] };
  if (layout === "unknown") return { ...cells, names: bounds.map(String) };
  return { ...cells, edges: [bounds[0]! > 0 ? 0 : -Infinity, ...bounds] };
}

function parseBound(text: string): number | undefined {
  return /^\+?Inf(inity)?$/.test(text) ? Infinity : asNumber(text);
}

function counted(sources: Source[], options: JsonObject, range: TimeRange, sampleMs: number): HeatmapCells | null {
  const { xBuckets, yBuckets } = asObject(options["calculation"]);
  const { type } = asObject(asObject(yBuckets)["scale"]);
  const isCounted = (value: number | null): value is number => value !== null && (type !== "log" || value > 0);
  const extent = sources.reduce((sum, { values }) => extentOf(values.filter(isCounted), sum), emptyExtent());
  if (extent.min > extent.max) return null;

  const stepMs = columnMs(asObject(xBuckets), range, sampleMs);
  const startMs = Math.floor(range.fromMs / stepMs) * stepMs;
  const times = Array.from({ length: Math.floor((range.toMs - startMs) / stepMs) + 1 }, (_, i) => startMs + i * stepMs);
  const { edges, indexOf } = valueBuckets(asObject(yBuckets), extent, asText(asObject(options["yAxis"])["unit"]));

  const rows = edges.slice(1).map(() => times.map((): number | null => null));
  for (const source of sources) {
    source.values.forEach((value, i) => {
      const column = Math.floor((source.times[i]! - startMs) / stepMs);
      const row = isCounted(value) && column >= 0 && column < times.length ? rows[indexOf(value)] : undefined;
      if (row) row[column] = (row[column] ?? 0) + 1;
    });
  }
  return { times, stepMs, rows, edges, omitted: 0 };
}

function columnMs({ mode, value }: JsonObject, { fromMs, toMs }: TimeRange, sampleMs: number): number {
  const spanMs = Math.max(1, toMs - fromMs);
  const count = mode === "count" ? asNumber(value) : undefined;
  const sizeMs = mode === "count" ? undefined : (asNumber(value) ?? parseDuration(asText(value)));
  const wantedMs = sizeMs || (count ? spanMs / count : Math.max(sampleMs, roundDuration(spanMs / 60)));
  return Math.max(wantedMs, spanMs / BUCKETS_MAX);
}

function valueBuckets({ mode, value, scale }: JsonObject, extent: ReturnType<typeof extentOf>, unit: string): Buckets {
  const { type, log } = asObject(scale);
  if (type === "log") return logBuckets(extent, Math.max(2, asNumber(log) ?? 2), numberOption(value, 1, 1, 16));

  const count = mode === "count" ? numberOption(value, 15, 1, ROWS_MAX) : 15;
  return evenBuckets(extent, { size: mode === "count" ? undefined : asNumber(value), count, steps: tickSteps(unit) });
}
