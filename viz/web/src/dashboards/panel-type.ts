// What a panel type receives, and what its module exports.

import type { ComponentType } from "preact";
import type { PanelData, TimeRange } from "./frame";
import type { Panel } from "./model";

export interface PanelProps {
  /** In its current form: see `PanelModule.upgrade`. */
  panel: Panel;
  data: PanelData;
  /** The same queries a week earlier, with their times moved to the present. */
  lastWeek?: PanelData | undefined;
  marks?: readonly TimeMark[] | undefined;
  /** The size of the panel's body, in CSS pixels. */
  width: number;
  height: number;
  /** Replaces the dashboard's variables in a text. `extra` adds some, and `format` is their default format. */
  interpolate: (text: string, extra?: Record<string, string>, format?: string) => string;
  onZoom?: ((range: TimeRange) => void) | undefined;
  /** Lets the user choose the colour of a series. Absent if the panel cannot be edited. */
  onPickColor?: ((series: NamedColor) => void) | undefined;
}

export interface NamedColor {
  name: string;
  color: string;
}

/** An event on the time axis. */
export interface TimeMark {
  kind: "alert" | "burst" | "configuration" | "annotation";
  fromMs: number;
  toMs?: number;
  text: string;
  color?: string;
}

export interface PanelModule {
  View: ComponentType<PanelProps>;
  /** Converts an older form of the panel, such as `graph`, for display. It does not change its argument. */
  upgrade?: (panel: Panel) => Panel;
  /** The panel has no queries. */
  isStatic?: boolean;
}
