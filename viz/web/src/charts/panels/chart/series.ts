// The series of a chart panel: each field that it can draw, with its name, colour and visibility.

import type { Field, Frame } from "../../../dashboards/frame";
import { asObject } from "../../../dashboards/json";
import type { JsonObject } from "../../../dashboards/model";
import type { PanelProps } from "../../../dashboards/panel-type";
import { seriesColor } from "../../fields/colors";
import { dataLinks } from "../../fields/links";
import type { ChartLink } from "../../plot/scene";

export interface PanelSeries {
  /** Stays the same between refreshes. Unlike the name, it is unique. */
  key: string;
  name: string;
  color: string;
  field: Field;
  frame: Frame;
  /** The field's options for this panel type. */
  custom: JsonObject;
}

export interface SeriesList {
  series: PanelSeries[];
  /** How many were left out. */
  omitted: number;
}

export const SERIES_MAX = 500;

/** `frames` have been through `applyFieldConfig`. */
export function seriesOf(frames: Frame[], isDrawn: (field: Field, frame: Frame) => boolean): SeriesList {
  const all = frames.flatMap((frame) =>
    frame.fields.filter((field) => isDrawn(field, frame)).map((field) => ({ field, frame })),
  );
  const counts = new Map<string, number>();
  const series = all.slice(0, SERIES_MAX).map(({ field, frame }, index): PanelSeries => {
    const name = field.config.displayName ?? field.name;
    counts.set(name, (counts.get(name) ?? 0) + 1);
    const key = `${counts.get(name)} ${name}`;
    return { key, name, color: seriesColor(field, index), field, frame, custom: asObject(field.config.custom) };
  });
  return { series, omitted: all.length - series.length };
}

export function isNumeric({ type }: Field): boolean {
  return type === "number" || type === "boolean";
}

export function timeFieldOf(frame: Frame): Field | undefined {
  return frame.fields.find(({ type }) => type === "time");
}

/** Whether the dashboard hides the series from that part of the panel. */
export function isHiddenFrom({ custom }: PanelSeries, part: "viz" | "legend" | "tooltip"): boolean {
  return asObject(custom["hideFrom"])[part] === true;
}

/** Null for what cannot be drawn, such as NaN and infinity. */
export function finiteValue(value: unknown): number | null {
  if (typeof value === "boolean") return Number(value);
  return typeof value === "number" && Number.isFinite(value) ? value : null;
}

export function linksOf(
  { field, frame }: PanelSeries,
  row: number,
  interpolate: PanelProps["interpolate"],
): ChartLink[] {
  return dataLinks({ field, frame, row }, interpolate).map(({ title, href, target }) => ({
    title,
    href,
    opensNewTab: target !== undefined,
  }));
}
