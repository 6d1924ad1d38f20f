// The grid of a heatmap of native histograms. Each distinct bucket is a row, placed by its bounds on a logarithmic
// axis. Rows overlap when the resolution changes over time, but the cells of one column never do.

import type { Frame, HistogramBucket, TimeRange } from "../../../dashboards/frame";
import { asNumber } from "../../../dashboards/json";
import type { JsonObject } from "../../../dashboards/model";
import type { Axis } from "../../plot/scene";
import { smallestStep } from "../../traces/trace";
import type { HeatmapCells, PlacedBucket } from "./cells";

const ROWS_MAX = 2000;
/** The default zero bucket ends at 2^-128 or less. Drawn to scale, the gap above it would fill the axis. */
const ZERO_BOUND = 2 ** -128;
/** The height of an interval that has no logarithm, relative to all that have one. */
const UNSCALED_SHARE = 1 / 16;
const TICK_SPACING_PX = 18;

/** `frames` are of the kind `heatmap-cells`. Returns null if no bucket lies within the limits of the y-axis. */
export function nativeCells(frames: Frame[], { min, max }: JsonObject, range: TimeRange): HeatmapCells | null {
  const byTime = bucketsByTime(frames);
  const times = [...byTime.keys()].sort((a, b) => a - b);
  const low = asNumber(min) ?? -Infinity;
  const high = asNumber(max) ?? Infinity;

  const byBounds = new Map<string, { lower: number; upper: number; counts: Map<number, number> }>();
  for (const [time, buckets] of byTime) {
    for (const { lower, upper, count } of mergeOverlapping(buckets)) {
      if (upper <= low || lower >= high) continue;
      const key = `${lower} ${upper}`;
      if (!byBounds.has(key)) byBounds.set(key, { lower, upper, counts: new Map() });
      byBounds.get(key)!.counts.set(time, count);
    }
  }
  if (byBounds.size === 0) return null;

  const shown = [...byBounds.values()].sort((a, b) => a.upper - b.upper).slice(0, ROWS_MAX);
  const positions = edgePositions(shown.flatMap(({ lower, upper }) => [lower, upper]));
  const stepMs = frames[0]!.stepMs ?? smallestStep(times) ?? (range.toMs - range.fromMs) / 20;
  return {
    // A sample describes the step that ends at its time.
    times: times.map((time) => time - stepMs),
    stepMs,
    rows: shown.map(({ counts }) => times.map((time) => counts.get(time) ?? null)),
    buckets: shown.map(({ lower, upper }) => ({
      lower,
      upper,
      from: positions.get(lower)!,
      to: positions.get(upper)!,
    })),
    omitted: byBounds.size - shown.length,
  };
}

export function nativeAxis(
  buckets: PlacedBucket[],
  format: (value: number) => string,
): { axis: Axis; titles: string[] } {
  const label = (edge: number) => {
    if (!Number.isFinite(edge)) return edge > 0 ? "+Inf" : "-Inf";
    return format(isZero(edge) ? 0 : edge);
  };
  const positions = new Map<number, number>();
  for (const { lower, upper, from, to } of buckets) {
    if (isZero(lower) && isZero(upper)) positions.set(0, (from + to) / 2);
    else positions.set(lower, from).set(upper, to);
  }

  // Powers of 2 are labeled first. Other bounds only fill the wide gaps between them.
  const isRound = (edge: number) => !(Math.log2(Math.abs(edge)) % 1);
  const edges = [...positions.keys()].sort(
    (a, b) => Number(isRound(b)) - Number(isRound(a)) || Math.abs(a) - Math.abs(b),
  );
  const ticks = (lengthPx: number) => {
    const chosen: { at: number; text: string }[] = [];
    for (const edge of edges) {
      const at = positions.get(edge)!;
      const spacingPx = TICK_SPACING_PX * (isRound(edge) ? 1 : 2);
      if (chosen.every((tick) => Math.abs(tick.at - at) * lengthPx >= spacingPx))
        chosen.push({ at, text: label(edge) });
    }
    return chosen.sort((a, b) => a.at - b.at);
  };
  const titles = buckets.map(({ lower, upper }) => [...new Set([label(lower), label(upper)])].join(" – "));
  return { axis: { ticks }, titles };
}

function bucketsByTime(frames: Frame[]): Map<number, HistogramBucket[]> {
  const byTime = new Map<number, HistogramBucket[]>();
  for (const { fields } of frames) {
    const [times = [], lowers = [], uppers = [], counts = []] = fields.map(({ values }) => values as number[]);
    for (const [row, time] of times.entries()) {
      if (!byTime.has(time)) byTime.set(time, []);
      const bucket = { lower: lowers[row]!, upper: uppers[row]!, count: counts[row]! };
      if (!bucket.count || !Number.isFinite(bucket.count)) continue;

      // A zero bucket may have no width, but needs a height.
      const isZeroBucket = isZero(bucket.lower) && isZero(bucket.upper);
      byTime.get(time)!.push(isZeroBucket ? { ...bucket, lower: -ZERO_BOUND, upper: ZERO_BOUND } : bucket);
    }
  }
  return byTime;
}

/** Several histograms add up, at the lower resolution where theirs differ. */
function mergeOverlapping(buckets: HistogramBucket[]): HistogramBucket[] {
  const merged: HistogramBucket[] = [];
  for (const bucket of [...buckets].sort((a, b) => a.lower - b.lower)) {
    const last = merged.at(-1);
    if (last && bucket.lower < last.upper) {
      last.upper = Math.max(last.upper, bucket.upper);
      last.count += bucket.count;
    } else merged.push({ ...bucket });
  }
  return merged;
}

/** Maps each bound to its height on the axis, from 0 to 1. Negative bounds mirror positive ones. */
function edgePositions(bounds: number[]): Map<number, number> {
  const edges = [...new Set(bounds)].sort((a, b) => a - b);
  const octaves = edges.slice(1).map((upper, index) => {
    const lower = edges[index]!;
    const height = Math.abs(Math.log2(upper / lower));
    const hasLogarithm = Number.isFinite(height) && !isZero(lower) && !isZero(upper);

    // Infinite observations have a bucket that begins at the largest float.
    return hasLogarithm && Math.max(-lower, upper) < Number.MAX_VALUE ? height : 0;
  });

  const unscaled = octaves.reduce((sum, height) => sum + height, 0) * UNSCALED_SHARE || 1;
  const heights = [0];
  for (const height of octaves) heights.push(heights.at(-1)! + (height || unscaled));
  return new Map(edges.map((edge, index) => [edge, heights[index]! / heights.at(-1)!]));
}

function isZero(bound: number): boolean {
  return Math.abs(bound) <= ZERO_BOUND;
}
