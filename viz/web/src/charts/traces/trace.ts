// A trace is one series of a time series chart, with its style. The host page's charts and the dashboards' panels
// both describe their data as traces.

import type { ValueBand } from "../../dashboards/frame";
import type { Threshold } from "../plot/overlays";
import type { Extent, Scale } from "../plot/scale";
import type { Axis, ChartLink } from "../plot/scene";

export interface Samples {
  /** Unix milliseconds, ascending. */
  times: number[];
  /** Finite numbers; null interrupts the line. */
  values: (number | null)[];
}

export interface Trace extends Samples {
  name: string;
  color: string;
  style: TraceStyle;
  /** Traces with the same object share a scale. */
  axis: TraceAxis;
  format(value: number): string;
  stack?: { group: string; isPercent: boolean } | undefined;
  /** Drawn below zero, but labelled with its own sign. */
  isFlipped?: boolean;
  /** The name of the trace down to which the fill reaches. */
  fillBelowTo?: string | undefined;
  band?: ValueBand | undefined;
  /** Colours the trace by value: stops of a gradient, in ascending order. */
  colorStops?: ((scale: Scale) => { value: number; color: string }[]) | undefined;
  isHiddenFromTooltip?: boolean;
  isLastWeek?: boolean;
  links?: ((timeMs: number, value: number) => ChartLink[]) | undefined;
}

export interface TraceStyle {
  /** Zero draws no line, or no outline of bars. */
  lineWidth: number;
  dash?: number[];
  interpolation?: "linear" | "smooth" | "stepBefore" | "stepAfter";
  /** From 0 to 1. */
  fillOpacity?: number;
  /** The fill fades towards zero. */
  isFillFaded?: boolean;
  /** `auto` draws points if they are far apart. A sample without neighbours always gets one. */
  points?: "auto" | "always" | "never";
  pointSize?: number;
  /** Draws bars instead of a line. `align` is -1 for a bar that ends at its time, and 1 for one that starts there. */
  bars?: { widthFactor: number; align: number; stepMs: number | undefined } | undefined;
  showsValues?: boolean;
}

export interface TraceAxis extends Omit<Axis, "ticks"> {
  createScale(data: Extent): Scale;
  /** The scale cannot show zero or less. */
  isPositive?: boolean;
  thresholds?: ((scale: Scale) => Threshold[]) | undefined;
}

/** The same series a week earlier: a thin dotted line, stacked only on its own kind. */
export function lastWeekTrace(trace: Trace, samples: Samples): Trace {
  return {
    ...trace,
    ...samples,
    name: `${trace.name}, last week`,
    style: { lineWidth: 1, dash: [2, 3], interpolation: trace.style.interpolation ?? "linear" },
    stack: trace.stack && { ...trace.stack, group: `${trace.stack.group}\nlast week` },
    fillBelowTo: undefined,
    band: undefined,
    links: undefined,
    isLastWeek: true,
  };
}

/** The index of the time nearest to `ms`, or -1 if there are none. */
export function nearestIndex(times: readonly number[], ms: number): number {
  let low = 0;
  let high = times.length - 1;
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    if (times[middle]! <= ms) low = middle;
    else high = middle;
  }
  return high > 0 && ms - times[low]! < times[high]! - ms ? low : high;
}

/** The least distance between samples, or undefined if there are fewer than 2. */
export function smallestStep(times: readonly number[]): number | undefined {
  let step = Infinity;
  for (let i = 1; i < times.length; i += 1) step = Math.min(step, times[i]! - times[i - 1]! || Infinity);
  return step === Infinity ? undefined : step;
}
