// What a plot draws besides the data: marks on the time axis, and thresholds on a value axis.

import type { TimeWindow } from "../../app/time-window";
import type { ChartMark } from "../data";
import { canvasColor, fitText } from "./canvas";
import type { Scale } from "./scale";
import { type Area, pixelX, pixelY, positionOfTime } from "./scene";

/** A line at `value`, an area from there to `fillTo`, or both. */
export interface Threshold {
  value: number;
  lineColor?: string | undefined;
  isDashed?: boolean;
  fillTo?: number | undefined;
  fillColor?: string | undefined;
}

const NAME_PX_MAX = 180;

export function markColor({ color, tone }: ChartMark): string {
  return color ?? (tone === "alarm" ? "var(--alarm)" : "var(--warn)");
}

/** Draws a line at each start and a bar along the top. `area` also shades the period. */
export function drawMarks(
  context: CanvasRenderingContext2D,
  area: Area,
  time: TimeWindow,
  marks: readonly ChartMark[],
  extent: "edge" | "area",
): void {
  const end = area.left + area.width;
  const x = (ms: number) => Math.round(pixelX(area, positionOfTime(time, ms)));
  context.textAlign = "left";

  let tintedTo = area.left;
  let namedTo = area.left;
  for (const mark of [...marks].sort((a, b) => a.fromMs - b.fromMs)) {
    const start = x(mark.fromMs);
    const left = Math.max(area.left, start);
    const right = Math.min(end, mark.toMs === null ? end : x(mark.toMs));
    if (right < left) continue;

    context.fillStyle = canvasColor(markColor(mark));
    context.fillRect(left - 1, area.top - 4, Math.max(3, right - left + 1), 3);
    context.globalAlpha = extent === "area" ? 0.3 : 0.7;
    if (start === left) context.fillRect(left, area.top - 1, 1, area.height + 1);

    // Tint each moment once: a hundred alerts at a time would otherwise hide the lines. The tint goes behind
    // them, so that they keep the colours of the legend.
    context.globalAlpha = 0.09;
    context.globalCompositeOperation = "destination-over";
    const tintFrom = Math.max(left, tintedTo);
    if (extent === "area" && tintFrom < right) context.fillRect(tintFrom, area.top, right - tintFrom, area.height);
    tintedTo = Math.max(tintedTo, right);
    context.globalAlpha = 1;
    context.globalCompositeOperation = "source-over";

    // Near the right edge a name goes left of its line. It is omitted if it would overlap another.
    if (!mark.name || start !== left) continue;
    const name = fitText(context, mark.name, NAME_PX_MAX);
    const width = context.measureText(name).width + 8;
    const from = left + width < end ? left + 1 : left - width;
    if (from < namedTo) continue;

    // It has no background, which would hide the peak that the event has caused.
    context.fillStyle = canvasColor("--ink-soft");
    context.fillText(name, from + 4, area.top + 8);
    namedTo = from + width;
  }
}

/** The marks whose line is within a few pixels of `x`, or whose bar is there if the cursor is near the top. */
export function marksAt(marks: readonly ChartMark[], time: TimeWindow, area: Area, x: number, y: number): ChartMark[] {
  const pastPx = (ms: number) => (x - positionOfTime(time, ms)) * area.width;
  const isAtTop = (1 - y) * area.height < 12;
  return marks.filter(({ fromMs, toMs }) => pastPx(fromMs) > -5 && pastPx(isAtTop ? (toMs ?? Infinity) : fromMs) < 5);
}

export function drawThresholds(
  context: CanvasRenderingContext2D,
  area: Area,
  scale: Scale,
  thresholds: readonly Threshold[],
): void {
  const y = (value: number) => Math.round(pixelY(area, Math.min(1, Math.max(0, scale.position(value)))));
  for (const { value, lineColor, isDashed, fillTo, fillColor } of thresholds) {
    if (fillColor && fillTo !== undefined) {
      context.fillStyle = canvasColor(fillColor);
      context.fillRect(area.left, y(value), area.width, y(fillTo) - y(value));
    }
    if (!lineColor || value < scale.min || value > scale.max) continue;

    context.strokeStyle = canvasColor(lineColor);
    context.lineWidth = 1;
    context.setLineDash(isDashed ? [5, 4] : []);
    context.beginPath();
    context.moveTo(area.left, y(value) + 0.5);
    context.lineTo(area.left + area.width, y(value) + 0.5);
    context.stroke();
  }
  context.setLineDash([]);
}
