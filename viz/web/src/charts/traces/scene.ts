// The scene of a time series chart: scales that fit the traces, and the values under the cursor.

import type { TimeWindow } from "../../app/time-window";
import { instant, moment } from "../../ui/format";
import { drawThresholds } from "../plot/overlays";
import { type Extent, emptyExtent, type Scale } from "../plot/scale";
import { type Area, type Point, positionOfTime, type Readout, type Scene, timeAt } from "../plot/scene";
import { bandLayer, formatWithBand } from "./band";
import { drawLayer } from "./draw";
import { type Layer, layersOf } from "./stack";
import { nearestIndex, type Trace, type TraceAxis } from "./trace";

export interface TooltipOptions {
  /** `single` shows only the series nearest to the cursor. */
  mode: "single" | "multi" | "none";
  sort?: "asc" | "desc" | undefined;
  hidesZeros?: boolean;
}

/** The sample of a trace that is under the cursor. */
interface Hit extends Point {
  trace: Trace;
  timeMs: number;
  value: number;
  distancePx: number;
}

/** How far beyond the end of a line the cursor still finds it. */
const REACH_PX = 16;
const DOTS_MAX = 20;
/** Without a GPU, wide lines with gradients took 5 to 10 times as long to draw as thin ones. */
const STYLED_SAMPLES_MAX = 30_000;

export function traceScene(traces: readonly Trace[], time: TimeWindow, tooltip: TooltipOptions): Scene {
  const sampleCount = traces.reduce((sum, { times }) => sum + times.length, 0);
  const layers = layersOf(sampleCount > STYLED_SAMPLES_MAX ? traces.map(plainTrace) : traces);
  const bands = traces.flatMap((trace) => (trace.band ? bandLayer(trace, trace.band) : []));
  const lowerEdges = bands.map((band) => ({ ...band, values: band.base! }));
  const extents = new Map<TraceAxis, Extent>(traces.map(({ axis }) => [axis, emptyExtent()]));
  for (const layer of [...layers, ...bands, ...lowerEdges]) widen(extents.get(layer.trace.axis)!, layer, time);
  const scales = new Map([...extents].map(([axis, extent]) => [axis, axis.createScale(extent)]));

  return {
    time,
    yAxes: [...scales].map(([axis, { ticks }], i) => ({ ...axis, ticks, hasGrid: axis.hasGrid ?? i === 0 })),
    draw: (context, area) => {
      for (const layer of [...bands, ...layers])
        drawLayer(context, layer, { area, time, scale: scales.get(layer.trace.axis)! });
      for (const [axis, scale] of scales) drawThresholds(context, area, scale, axis.thresholds?.(scale) ?? []);
    },
    inspect: (point, area) => {
      const hits = layers.flatMap((layer) => hitOf(layer, scales.get(layer.trace.axis)!, time, point, area) ?? []);
      return readoutOf(hits, time, tooltip);
    },
  };
}

/** Keeps only the fills that mean something: those of bars, stacks and bands. */
function plainTrace(trace: Trace): Trace {
  const { style } = trace;
  const needsFill = style.bars || trace.stack || trace.fillBelowTo || style.lineWidth === 0;
  const fillOpacity = needsFill ? (style.fillOpacity ?? 0) : 0;
  const lineWidth = style.bars && fillOpacity > 0 ? 0 : Math.min(1, style.lineWidth);
  return { ...trace, style: { ...style, lineWidth, fillOpacity, isFillFaded: false } };
}

/** Only the samples inside the window count. Bars and stacks rise from zero, so their scale includes it. */
function widen(extent: Extent, { trace, times, values }: Layer, { from, to }: TimeWindow): void {
  const include = (value: number | null) => {
    if (value === null || (trace.axis.isPositive && value <= 0)) return;
    if (value < extent.min) extent.min = value;
    if (value > extent.max) extent.max = value;
  };
  if (trace.stack || trace.style.bars) include(0);
  for (let i = 0; i < times.length; i += 1) if (times[i]! >= from && times[i]! <= to) include(values[i] ?? null);
}

function hitOf(layer: Layer, scale: Scale, time: TimeWindow, point: Point, area: Area): Hit | null {
  const { trace } = layer;
  const { bars } = trace.style;
  const ms = timeAt(time, point.x) - (bars ? (bars.align * (bars.stepMs ?? 0)) / 2 : 0);
  const index = nearestIndex(trace.times, ms);
  const value = trace.values[index] ?? null;
  if (value === null || trace.isHiddenFromTooltip) return null;

  // Between two samples of a line, the nearer one applies at any distance.
  const timeMs = trace.times[index]!;
  const isOnLine = (trace.values[ms < timeMs ? index - 1 : index + 1] ?? null) !== null;
  const reachMs = Math.max((bars?.stepMs ?? 0) / 2, (REACH_PX / area.width) * (time.to - time.from));
  if (!isOnLine && Math.abs(ms - timeMs) > reachMs) return null;

  // Inside a stack, the band under the cursor is the nearest, whichever line is closer.
  const drawnIndex = nearestIndex(layer.times, timeMs);
  const y = scale.position(layer.values[drawnIndex] ?? value);
  const baseY = trace.stack ? scale.position(layer.base?.[drawnIndex] ?? 0) : y;
  const distancePx = (point.y - y) * (point.y - baseY) < 0 ? 0 : Math.abs(point.y - y) * area.height;
  return { trace, timeMs, value, x: positionOfTime(time, timeMs), y, distancePx };
}

function readoutOf(hits: Hit[], time: TimeWindow, { mode, sort, hidesZeros }: TooltipOptions): Readout | null {
  if (hits.length === 0) return null;
  const nearest = hits.reduce((best, hit) => (hit.distancePx < best.distancePx ? hit : best));
  const lastWeekName = `${nearest.trace.name}, last week`;
  const listed = hits.filter((hit) =>
    mode === "multi" ? !hidesZeros || hit.value !== 0 : hit === nearest || hit.trace.name === lastWeekName,
  );
  if (sort) listed.sort((a, b) => (sort === "asc" ? a.value - b.value : b.value - a.value));

  const { links } = nearest.trace;
  return {
    title: time.to - time.from < 120_000 && nearest.timeMs % 1000 ? instant(nearest.timeMs) : moment(nearest.timeMs),
    rows: (mode === "none" ? [] : listed).map((hit) => ({
      name: hit.trace.name,
      text: formatWithBand(hit.trace, hit.value, hit.timeMs),
      color: hit.trace.color,
      isNearest: hit === nearest,
    })),
    dots: (listed.length > DOTS_MAX ? [nearest] : listed)
      .filter(({ x, y, trace }) => Math.min(x, y) >= 0 && Math.max(x, y) <= 1 && !trace.isLastWeek)
      .map(({ x, y, trace }) => ({ x, y, color: trace.color })),
    links: links && (() => links(nearest.timeMs, nearest.value)),
  };
}
