// The scene of the host and alert pages' charts, whose style follows from their mode and unit.

import type { TimeWindow } from "../app/time-window";
import type { ValueBand } from "../dashboards/frame";
import { compact, format, moment, tick, type Unit } from "../ui/format";
import { type ChartData, chartRange, type LineBands } from "./data";
import type { LineSelection, StyledLine } from "./lines";
import { canvasColor } from "./plot/canvas";
import { createScale, type Extent } from "./plot/scale";
import { nameAxis, pixelX, pixelY, positionOfTime, type Scene, timeAt } from "./plot/scene";
import { traceScene } from "./traces/scene";
import { lastWeekTrace, nearestIndex, type Trace, type TraceAxis, type TraceStyle } from "./traces/trace";

export interface LineModel extends TimeWindow {
  /** With a unit, the scale includes zero. Without one, it fits the data. */
  unit: Unit | undefined;
  /** The scale of a chart with a unit reaches at least this value, so that small numbers look small. */
  atLeast: number | undefined;
  data: ChartData;
  lastWeek: ChartData | undefined;
  bands: LineBands | undefined;
  selection: LineSelection;
  /** The names of the lines that the user has turned off. */
  hidden: ReadonlySet<string>;
  thresholds: number[];
}

/** The same for all charts, so that their cursors line up. */
const AXIS_PX = 70;

export function lineScene(model: LineModel): Scene {
  const { data, lastWeek, selection, hidden, from, to } = model;
  const times = inMilliseconds(data);
  if (selection.mode === "heat") return heatScene(model, times);

  const axis = valueAxis(model);
  const traces = selection.lines
    .filter(({ name }) => !hidden.has(name))
    .map((line): Trace => {
      return {
        name: line.name,
        times,
        values: line.values,
        color: `var(${line.color})`,
        style: styleOf(line, model),
        axis,
        format: (value) => formatValue(value, model),
        stack: selection.mode === "stacked" ? { group: "", isPercent: false } : undefined,
        band: bandOf(line.name, model),
        fillBelowTo: data.isBand ? selection.lines[1]?.name : undefined,
      };
    });

  const earlierTimes = lastWeek ? inMilliseconds(lastWeek) : [];
  const earlier = traces.flatMap((trace) => {
    const values = lastWeek?.lines.find(({ name }) => name === trace.name)?.values;
    return values ? [lastWeekTrace(trace, { times: earlierTimes, values })] : [];
  });
  return traceScene([...traces, ...earlier], { from, to }, { mode: "multi" });
}

/** In a stack, only the lowest line is drawn at its own values. */
export function bandOf(name: string, { bands, selection }: LineModel): ValueBand | undefined {
  return selection.mode === "stacked" && name !== selection.lines[0]?.name ? undefined : bands?.get(name);
}

export function formatValue(value: number | null, model: LineModel): string {
  const shown = value === null ? null : magnitude(value, model);
  return model.unit ? format(shown, model.unit) : compact(shown);
}

export function magnitude(value: number, { selection }: LineModel): number {
  return selection.mode === "mirrored" ? Math.abs(value) : value;
}

function inMilliseconds({ times }: ChartData): number[] {
  return times.map((seconds) => Math.round(seconds * 1000));
}

function styleOf(line: StyledLine, { selection, unit, data, hidden }: LineModel): TraceStyle {
  if (selection.mode === "stacked") return { lineWidth: 1, dash: line.dash, fillOpacity: line.isMuted ? 0.1 : 0.55 };

  const style = { lineWidth: 1.5, dash: line.dash };
  if (data.isBand) return { ...style, fillOpacity: line === selection.lines[0] && hidden.size === 0 ? 0.25 : 0 };
  return { ...style, fillOpacity: selection.mode === "lines" && selection.lines.length <= 2 && unit ? 0.12 : 0 };
}

function valueAxis(model: LineModel): TraceAxis {
  const { unit, selection, thresholds } = model;
  const label = (value: number) => {
    const sign = value < 0 && selection.mode !== "mirrored" ? "-" : "";
    return sign + (unit ? tick(value, unit) : compact(Math.abs(value)));
  };
  return {
    widthPx: AXIS_PX,
    thresholds: () => thresholds.map((value) => ({ value, lineColor: "--alarm", isDashed: true })),
    createScale: (data) => {
      const [min, max] = valueRange(model, data);
      const steps = unit?.startsWith("bytes") ? "binary" : "decimal";
      return createScale(data, { min, max, steps, spacingPx: 28, format: label });
    },
  };
}

function valueRange({ selection, thresholds, unit, atLeast = 0 }: LineModel, data: Extent): [number, number] {
  const known = [...(data.min <= data.max ? [data.min, data.max] : []), ...thresholds];
  if (!unit && selection.mode === "lines") return chartRange(known);

  const low = Math.min(0, ...known);
  const high = Math.max(0, ...known);
  if (selection.mode === "mirrored") {
    const margin = Math.max(-low, high, 1) * 0.08;
    return [Math.min(-margin, low * 1.1), Math.max(margin, high * 1.1)];
  }

  // A scale that ends at 100 % needs no margin above it.
  const top = Math.max(atLeast, high * (unit === "percent" && high <= atLeast ? 1 : 1.06));
  return [low * 1.06, top > 0 || low < 0 ? top : 1];
}

/** One row per line, with an opacity that follows the value. Gaps stay empty. */
function heatScene(model: LineModel, times: number[]): Scene {
  const { lines } = model.selection;
  const names = lines.map(({ name }) => name);
  return {
    time: { from: model.from, to: model.to },
    yAxes: [{ ...nameAxis(names, 18), widthPx: AXIS_PX }],
    draw: (context, area) => {
      const edges = times.map((ms) => Math.floor(pixelX(area, positionOfTime(model, ms))));
      const edgeOfRow = (row: number) => Math.round(pixelY(area, row / lines.length));
      context.fillStyle = canvasColor("--line-1");
      lines.forEach(({ name, values }, row) => {
        if (model.hidden.has(name)) return;
        const top = edgeOfRow(row + 1);
        const height = Math.max(1, edgeOfRow(row) - top - (area.height / lines.length > 5 ? 1 : 0));
        for (let i = 1; i < edges.length; i += 1) {
          const value = values[i] ?? null;
          if (value === null) continue;
          context.globalAlpha = 0.06 + 0.94 * Math.min(1, Math.max(0, value)) ** 1.4;
          context.fillRect(edges[i - 1]!, top, Math.max(1, edges[i]! - edges[i - 1]!), height);
        }
      });
    },
    inspect: ({ x, y }) => {
      const { name, values } = lines[Math.min(lines.length - 1, Math.floor(y * lines.length))]!;
      const index = nearestIndex(times, timeAt(model, x));
      const value = values[index] ?? null;
      return value === null
        ? null
        : { title: moment(times[index]!), rows: [{ name, text: formatValue(value, model) }] };
    },
  };
}
