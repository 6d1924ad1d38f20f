// The time series chart. It draws a PromQL query or data that the page supplies, and does no work while it is
// off screen.
//
//     <TimeSeriesChart label="Load" query="node_load1" window={{ from: startMs, to: null }} />

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useId, useMemo, useRef, useState } from "preact/hooks";
import type { Labels } from "../api/types/prometheus";
import type { ChartSubject } from "../app/log-links";
import type { TimeMark } from "../dashboards/panel-type";
import type { Unit } from "../ui/format";
import { isLogqlChart } from "../ui/query-editor/tokens";
import { useVisibility } from "../ui/use-visibility";
import { ApproximationMark } from "./approximation-mark";
import { type ChartWindow, useChartQuery } from "./chart-query";
import type { ChartData, ChartMark, LineBands } from "./data";
import { ExportButtons } from "./export-buttons";
import { ChartSummary, Legend } from "./legend";
import { type LineModel, lineScene } from "./line-scene";
import { type ChartMode, selectLines } from "./lines";
import { chartMark } from "./marks";
import { sharedCursor } from "./plot/cursor";
import { Plot, type PlotProps } from "./plot/plot";
import { subjectOf } from "./subject";

export interface TimeSeriesProps
  extends Pick<PlotProps, "shadesMarks" | "subject" | "onZoom" | "onReset" | "onCursor"> {
  /** The accessible name. */
  label: string;
  /** The prefix of the ids inside the chart. */
  id?: string;
  window: ChartWindow;

  /** The PromQL query to draw. */
  query?: string;
  /** The labels of the series to keep if the query returns too many. */
  preferred?: Labels[];
  /** What to draw if there is no query; undefined while it loads. Pass a new object only when it changes. */
  data?: ChartData | undefined;
  /** The same lines a week earlier, with their times moved to the present. */
  lastWeek?: ChartData | undefined;
  /** The extremes between the points of `data`. */
  bands?: LineBands | undefined;
  /** Why there is no `data`. */
  error?: string | null;
  /** Shown if there is no series at all. */
  emptyText?: string;

  /** With a unit, the scale includes zero. Without one, it fits the data. */
  unit?: Unit;
  /** The scale of a chart with a unit reaches at least this value, so that small numbers look small. */
  atLeast?: number | undefined;
  mode?: ChartMode | undefined;
  thresholds?: number[];
  marks?: ChartMark[] | undefined;
  /** More marks, as `useStrobeMarks` gives them. */
  events?: readonly TimeMark[] | undefined;
  /** Charts with the same key share a cursor. */
  syncKey?: string;
  /** Adds buttons that save the chart as PNG and CSV, under this file name. */
  exportName?: string | undefined;
  /** Reserves this many rows for the legend, so that the page does not move when it fills. */
  legendRows?: 1 | 2 | 3;
}

const NO_SAMPLES = "No samples in this time range.";

export function TimeSeriesChart(props: TimeSeriesProps): VNode {
  const { query, window, preferred = [], thresholds = [], mode = "lines", unit, atLeast, lastWeek, bands } = props;
  const generatedId = useId();
  const summaryId = `${props.id ?? generatedId}-summary`;
  const root = useRef<HTMLElement>(null);
  const isVisible = useVisibility(root);
  const ownCursorMs = useSignal<number | null>(null);
  const cursorMs = props.syncKey ? sharedCursor(props.syncKey) : ownCursorMs;
  const [hidden, setHidden] = useState<ReadonlySet<string>>(new Set());

  const queried = useChartQuery({ query: query ?? "", preferred, window }, query !== undefined && isVisible);
  const error = query === undefined ? props.error : queried.error && `Cannot load the chart: ${queried.error}`;
  const latest = query === undefined ? props.data : queried.data;

  // Off screen, the chart keeps what it last drew.
  const drawn = useRef({ data: undefined as ChartData | undefined, window });
  if (isVisible || error) drawn.current = { data: error ? undefined : latest, window };
  const { data, window: shown } = drawn.current;
  const selection = useMemo(() => data && selectLines(data, mode), [data, mode]);

  // A query may cover less than the window, so its data decides the time axis.
  const from = query === undefined ? shown.from : (data?.times[0] ?? 0) * 1000;
  const to = (query === undefined ? shown.to : null) ?? (data?.times.at(-1) ?? 0) * 1000;
  const model = useMemo(
    (): LineModel | null =>
      data && selection?.lines.length
        ? { unit, atLeast, data, lastWeek, bands, selection, hidden, thresholds, from, to }
        : null,
    [unit, atLeast, selection, lastWeek, bands, hidden, String(thresholds), from, to],
  );
  const scene = useMemo(() => model && lineScene(model), [model]);
  const marks = [...(props.marks ?? []), ...(props.events ?? []).map(chartMark)];

  const toggle = (name: string) => {
    const next = new Set(hidden);
    if (!next.delete(name)) next.add(name);
    setHidden(next);
  };
  const emptyText = data?.lines.length ? NO_SAMPLES : (props.emptyText ?? NO_SAMPLES);
  const shortened = queried.data?.shortenedBecause;

  return (
    <figure class="chart" ref={root}>
      <div class="stage">
        <Plot
          subject={() => querySubject(query ?? "", preferred)}
          {...props}
          scene={scene}
          describedBy={summaryId}
          marks={marks}
          cursorMs={cursorMs}
        />
        <p class="note" hidden={model !== null} data-kind={error ? "error" : data ? "empty" : "loading"}>
          {model ? "" : error || (data ? emptyText : "Loading…")}
        </p>
      </div>
      <Legend
        model={model}
        cursorMs={cursorMs}
        rows={props.legendRows}
        isWide={mode === "mirrored"}
        onToggle={toggle}
      />
      {model && query !== undefined && <ApproximationMark approximations={model.data.approximations} />}
      {model && shortened && <p class="more">Showing only the last 10 minutes. The full range failed: {shortened}</p>}
      {model && props.exportName && <ExportButtons name={props.exportName} data={model.data} />}
      <ChartSummary id={summaryId} model={model} />
    </figure>
  );
}

function querySubject(expr: string, series: Labels[]): ChartSubject {
  return subjectOf(series, [{ language: isLogqlChart(expr) ? "logql" : "promql", kind: "range", expr }]);
}
