// Shapes query results into frames, with the field names that Grafana's data sources give them. Dashboards refer to
// those names in overrides and transformations.

import { formatLabels } from "../field-names";
import type { Field, FieldValue, Frame, HistogramBucket, LogLine } from "../frame";
import { lookUp } from "../json";
import { lineTimeMs } from "./lines";
import type { PlannedQuery } from "./plan";
import type { Labels } from "./requests";
import type { Series } from "./series";

/** `tableCount` is the number of the panel's queries in table format. */
export function seriesFrames(query: PlannedQuery, series: Series[], tableCount: number): Frame[] {
  if (series.length === 0) return [];
  if (query.language === "logql" && query.kind === "instant")
    return [tableFrame(query, series, `Value #${query.refId}`)];
  if (query.format === "table") return [tableFrame(query, series, tableCount > 1 ? `Value #${query.refId}` : "Value")];
  if (query.format === "heatmap") return heatmapFrames(query, series);

  return series.map((one) => ({
    ...frameBase(query),
    ...(query.language === "logql" && { name: legendOf(query, one.labels ?? {}) }),
    fields: [makeField("Time", "time", one.times), valueField(query, one)],
  }));
}

/** Native histograms have this shape in every format. A sample without buckets keeps one row, without bounds. */
export function histogramFrame(query: PlannedQuery, { labels, times, values }: Series<HistogramBucket[]>): Frame {
  const column = (read: (bucket: HistogramBucket | null, index: number) => FieldValue) =>
    values.flatMap((buckets, index) => (buckets.length > 0 ? buckets : [null]).map((bucket) => read(bucket, index)));
  const ends = column((_, index) => times[index]!);
  const lowers = column((bucket) => bucket?.lower ?? null);
  const uppers = column((bucket) => bucket?.upper ?? null);
  const counts = column((bucket) => bucket?.count ?? 0);

  const fields = [
    makeField("xMax", "time", ends),
    makeField("yMin", "number", lowers),
    makeField("yMax", "number", uppers),
    { ...makeField("count", "number", counts), labels: labels ?? {} },
  ];
  return { ...frameBase(query), kind: "heatmap-cells", fields };
}

/** The field `labels` holds JSON, for `extractFields`. */
export function linesFrame(refId: string, lines: LogLine[]): Frame {
  const column = (name: string, type: Field["type"], read: (line: LogLine) => FieldValue): Field =>
    makeField(name, type, lines.map(read));
  const fields = [
    column("labels", "string", ({ labels, fields }) => JSON.stringify({ ...labels, ...fields })),
    column("Time", "time", lineTimeMs),
    column("Line", "string", ({ text }) => text),
    column("tsNs", "string", ({ timeNs }) => timeNs),
  ];
  return { refId, kind: "logs", fields };
}

/** Replaces each `{{label}}`. */
export function renderLegend(format: string, labels: Labels): string {
  return format.replace(/\{\{([^{}]*)\}\}/g, (_, name: string) => lookUp(labels, name.trim()) ?? "");
}

export function makeField(name: string, type: Field["type"], values: FieldValue[]): Field {
  return { name, type, values, config: {} };
}

function frameBase({ refId, stepMs }: PlannedQuery): Omit<Frame, "fields"> {
  return stepMs > 0 ? { refId, stepMs } : { refId };
}

function valueField(query: PlannedQuery, { labels, values }: Series): Field {
  const legend = legendOf(query, labels ?? {});
  return {
    name: labels?.["__name__"] ?? "Value",
    type: typeof values[0] === "string" ? "string" : "number",
    values,
    labels: labels ?? {},
    config: legend ? { displayNameFromDS: legend } : {},
  };
}

/** Returns "" where `displayName` should choose. */
function legendOf({ legendFormat, language, expr, name: queryName }: PlannedQuery, labels: Labels): string {
  const isAuto = legendFormat === "__auto";
  if (legendFormat && !isAuto) return renderLegend(legendFormat, labels) || (language === "promql" ? expr : "");

  const { __name__: name = "", ...others } = labels;
  const fullName = name + formatLabels(others);
  if (queryName && !saysName(name, queryName)) return fullName ? `${queryName}: ${fullName}` : queryName;
  if (!fullName) return language === "promql" ? expr : "{}";
  return isAuto && language === "promql" ? "" : fullName;
}

/** A series that still has its metric's name may need no other. */
function saysName(metric: string, queryName: string): boolean {
  return queryName.split(" ").every((word) => metric.split(/[_:]/).includes(word));
}

/** Has a row for each point, and a column for each label. */
function tableFrame({ refId }: PlannedQuery, series: Series[], valueName: string): Frame {
  const names = [...new Set(series.flatMap(({ labels }) => Object.keys(labels ?? {})))].sort();
  const labelFields = names.map((name) => {
    const isBound = name === "le";
    const values = series.flatMap(({ labels, times }) => {
      const text = lookUp(labels ?? {}, name) ?? "";
      return new Array<FieldValue>(times.length).fill(isBound ? upperBound(text) : text);
    });
    return makeField(name, isBound ? "number" : "string", values);
  });

  const values = series.flatMap((one) => one.values);
  const time = makeField(
    "Time",
    "time",
    series.flatMap(({ times }) => times),
  );
  return {
    refId,
    fields: [time, ...labelFields, makeField(valueName, typeof values[0] === "string" ? "string" : "number", values)],
  };
}

/** Makes one frame for each histogram, and turns its cumulative buckets into separate ones. */
function heatmapFrames(query: PlannedQuery, series: Series[]): Frame[] {
  const histograms = new Map<string, Series[]>();
  const hasBounds = series.every(({ labels }) => labels?.["le"] !== undefined);
  for (const one of series) {
    const { le: _, ...others } = one.labels ?? {};
    const key = hasBounds ? formatLabels(others) : "";
    if (!histograms.has(key)) histograms.set(key, []);
    histograms.get(key)!.push(one);
  }

  return [...histograms.values()].map((buckets) => {
    const times = [...new Set(buckets.flatMap((bucket) => bucket.times))].sort((a, b) => a - b);
    const cumulative = buckets.map((bucket) => {
      const byTime = new Map(bucket.times.map((time, index) => [time, bucket.values[index]!]));
      const field = valueField(query, bucket);
      const name = bucket.labels?.["le"] ?? field.config.displayNameFromDS ?? field.name;
      return { ...field, name, values: times.map((time) => byTime.get(time) ?? null) };
    });
    cumulative.sort((a, b) => upperBound(a.name) - upperBound(b.name) || 0);

    const below = times.map(() => 0);
    const fields = cumulative.map((field) => {
      const values = field.values.map((value, index) => {
        if (typeof value !== "number") return null;
        const count = value - below[index]!;
        below[index] = value;
        return count < 1e-9 ? 0 : count;
      });
      return { ...field, values, config: { displayNameFromDS: field.name, ...(query.legendFormat && field.config) } };
    });
    return { ...frameBase(query), kind: "heatmap-rows", fields: [makeField("Time", "time", times), ...fields] };
  });
}

function upperBound(text: string): number {
  return /^\+?inf(inity)?$/i.test(text) ? Infinity : Number.parseFloat(text);
}
