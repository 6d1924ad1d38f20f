// Query results in the form that transformations and panels work on: tables of named columns.

import type { FieldConfig } from "./model";

export type FieldValue = number | string | boolean | null;

/** A column. Times are in Unix milliseconds, and a missing value is null. */
export interface Field {
  name: string;
  type: "time" | "number" | "string" | "boolean";
  values: FieldValue[];
  labels?: Record<string, string>;
  config: FieldConfig;
  band?: ValueBand;
}

/** The extremes of a series in the step up to each of `times`, which are in Unix milliseconds. */
export interface ValueBand {
  times: number[];
  lows: number[];
  highs: number[];
}

/** A series has a time field and a value field. All fields of a frame have the same length. */
export interface Frame {
  name?: string;
  /** The query that it came from. */
  refId?: string;
  /** The distance between the points of a range query. A larger one is a gap. */
  stepMs?: number;
  /**
   * `heatmap-rows` has a time field, then the count of each histogram bucket, named after its upper bound.
   * `heatmap-cells` has a row for each bucket of a native histogram: its time, lower bound, upper bound and count.
   */
  kind?: "heatmap-rows" | "heatmap-cells" | "logs";
  fields: Field[];
}

export interface HistogramBucket {
  lower: number;
  upper: number;
  count: number;
}

export interface TimeRange {
  fromMs: number;
  toMs: number;
  /** Changes with each refresh, so that a range whose ends stay put, such as today, is loaded again too. */
  refreshedAtMs?: number;
}

export interface LogLine {
  /** Unix nanoseconds, which do not fit a number. */
  timeNs: string;
  text: string;
  /** The labels of its stream. */
  labels: Record<string, string>;
  /** Structured metadata and parsed labels. */
  fields: Record<string, string>;
}

export interface SentQuery {
  language: "promql" | "logql";
  kind: "range" | "instant" | "logs";
  expr: string;
}

/** The result of a panel's queries and transformations. */
export interface PanelData {
  range: TimeRange;
  /** As they were sent. */
  queries?: readonly SentQuery[];
  frames: Frame[];
  /** The lines of log queries. They are also in `frames`, for tables. */
  lines: LogLine[];
  errors: string[];
  /** What the result lacks: the broker's warnings, and whatever the browser left out. */
  warnings: string[];
  /** What PromQL notes about the queries. The result is complete regardless. */
  remarks?: string[];
  /** The broker's infos on the rollups that it read. */
  approximations?: string[];
}
