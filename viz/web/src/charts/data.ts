// The data that a time series chart draws.

import type { Series } from "../api/promql";
import type { Labels } from "../api/types/prometheus";
import type { ValueBand } from "../dashboards/frame";
import type { Tone } from "../ui/tone";
import { shortNames } from "./series-names";

export interface ChartData {
  /** Seconds since 1970. */
  times: number[];
  lines: ChartLine[];
  /** How many series were left out. */
  omitted?: number;
  /** The 2 lines are the edges of one area. */
  isBand?: boolean;
  /** The source has stopped reporting, so the last values are not the present ones. */
  hasEnded?: boolean;
  /** The broker's infos on the rollups that it read. */
  approximations?: string[];
}

export interface ChartLine {
  name: string;
  /** One for each time; null is a gap. */
  values: (number | null)[];
  /** Drawn in grey, such as free memory on top of a stack. */
  isMuted?: boolean;
  /** As in `ChartData`, for a line with a source of its own. */
  hasEnded?: boolean;
}

/** By the name of the line. */
export type LineBands = ReadonlyMap<string, ValueBand>;

/** A period to highlight, such as one in which an alert fired. */
export interface ChartMark {
  fromMs: number;
  /** Null while it lasts. */
  toMs: number | null;
  tone: Tone;
  /** Written on the chart. */
  name?: string;
  /** Shown in the tooltip instead of the name. */
  description?: string;
  /** Replaces the colour of the tone. */
  color?: string | undefined;
}

/** In seconds. */
export interface TimeGrid {
  start: number;
  step: number;
  count: number;
}

/** The number of line colours in the style sheet. */
export const COLOR_COUNT = 8;

/** Puts series on one grid. If there are more than colours, those with a `preferred` set of labels are kept. */
export function chartData(series: Series[], grid: TimeGrid, preferred: Labels[]): ChartData {
  const isPreferred = ({ labels }: Series) =>
    preferred.some((set) => Object.keys(labels).every((name) => name === "__name__" || labels[name] === set[name]));
  const shown = [...new Set([...series.filter(isPreferred), ...series])].slice(0, COLOR_COUNT);
  const names = shortNames(shown.map(({ labels }) => labels));

  const lines = shown.map((one, i) => {
    const values = new Array<number | null>(grid.count).fill(null);
    one.values.forEach((value, at) => {
      if (Number.isFinite(value)) values[Math.round((one.times[at]! - grid.start) / grid.step)] = value;
    });
    return { name: names[i] || "value", values };
  });
  const times = Array.from({ length: grid.count }, (_, i) => grid.start + i * grid.step);
  return { times, lines, omitted: series.length - shown.length };
}

/** A scale that holds all `values` with a margin, even if they are all equal. */
export function chartRange(values: (number | null)[]): [number, number] {
  const known = values.filter((value) => value !== null);
  if (known.length === 0) return [0, 1];
  const min = Math.min(...known);
  const max = Math.max(...known);
  const margin = (max - min || Math.abs(max) || 1) * 0.12;
  return [min - margin, max + margin];
}
