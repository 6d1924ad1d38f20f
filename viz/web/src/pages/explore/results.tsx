// Runs the queries of Explore and shows their results: all series in one chart or a table for each query, and lines.

import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { currentQuery, setQuery } from "../../app/router";
import { currentWindow, fixedAt, selectionKey, type TimeSelection } from "../../app/time-selection";
import { selectTime, urlSelection } from "../../app/time-toolbar";
import { ApproximationMark } from "../../charts/approximation-mark";
import { StandalonePanel } from "../../charts/panels/standalone";
import type { PanelData, TimeRange } from "../../dashboards/frame";
import type { Panel } from "../../dashboards/model";
import { useEmptyReason, usePanelData } from "../../dashboards/queries";
import { isExpression, usePeaks } from "../../dashboards/queries/peaks";
import { EMPTY_SCOPE } from "../../dashboards/variables/scope";
import { Actions, Button, Switch } from "../../ui/button";
import { RadioGroup } from "../../ui/field";
import { counted, format } from "../../ui/format";
import { Notice } from "../../ui/status";
import { joinFacts, sentence } from "../../ui/text";
import { type NamedQuery, queryPanel } from "../dashboards/query-panel";
import { AddToDashboard } from "./add-to-dashboard";
import { type ExploreQuery, queryName, returnsLines, viewOf } from "./queries";

interface ResultsProps {
  queries: ExploreQuery[];
  /** Changes when the same queries are to run again. */
  runCount: number;
}

interface ResultProps {
  title: string;
  type: string;
  queries: NamedQuery[];
  range: TimeRange;
  runCount: number;
}

const VIEWS = { chart: "Chart", table: "Table" };
const LEGEND = {
  showLegend: true,
  displayMode: "table",
  placement: "bottom",
  calcs: innerWidth > 560 ? ["min", "mean", "max", "lastNotNull"] : ["lastNotNull"],
};
const HEIGHT_PX = 440;
const TABLE_ROW_PX = 31;
/** Sets the step. It is fixed, so that a link gives the same numbers on every screen. */
const POINTS_PER_SERIES = 720;
const LIVE_EVERY_MS_MIN = 2000;

export function Results({ queries, runCount }: ResultsProps): VNode {
  const range = useRange(urlSelection(), runCount);
  const view = viewOf(currentQuery());
  const named = queries.map((query, i) => ({ ...query, name: queryName(i) })).filter(({ text }) => text.trim());
  const metrics = named.filter((query) => !returnsLines(query));

  const result = (title: string, type: string, members: NamedQuery[]) => (
    <Result key={title} {...{ title, type, range, runCount }} queries={members} />
  );
  return (
    <>
      {metrics.length > 0 && (
        <div class="controls explore-views">
          <RadioGroup label="View" choices={VIEWS} value={view} onValue={(chosen) => setQuery({ view: chosen })} />
        </div>
      )}
      {view === "chart" && metrics.length > 0 && result("Series", "timeseries", metrics)}
      {view === "table" && metrics.map((query) => result(`Values of ${query.name}`, "table", [query]))}
      {named.filter(returnsLines).map((query) => result(`Lines of ${query.name}`, "logs", [query]))}
    </>
  );
}

function Result({ title, type, queries, range, runCount }: ResultProps): VNode {
  const panel = useMemo(() => panelOf(type, queries), [type, JSON.stringify(queries)]);
  const request = {
    panel,
    range,
    scope: EMPTY_SCOPE,
    widthPx: POINTS_PER_SERIES,
    isEnabled: true,
    refreshKey: runCount,
    showsHistograms: panel.type === "timeseries",
  };
  const loaded = usePanelData(request);
  const { isLoading, tookMs, stats } = loaded;
  const findsPeaks = currentQuery().has("peaks");
  const { data, error: peaksError } = usePeaks(loaded.data, {
    rangeKey: JSON.stringify([selectionKey(urlSelection()), runCount]),
    isLive: urlSelection().fixed === null,
    includesExpressions: findsPeaks,
    isEnabled: !isLoading,
  });
  const reason = useEmptyReason(loaded);
  const views = useMemo(() => viewsOf(panel, data), [panel, data]);
  const isEmpty = data !== undefined && data.frames.length === 0 && data.errors.length > 0;
  const facts = joinFacts(
    panel.type === "logs" ? counted(stats.lines, "line") : `${stats.series.toLocaleString("en")} series`,
    panel.type === "timeseries" && counted(stats.points, "point"),
    stats.bytesRead > 0 && `${format(stats.bytesRead, "bytes")} of logs read`,
    stats.samplesRead > 0 && `${counted(stats.samplesRead, "sample")} read`,
    `${Math.round(tookMs)} ms`,
  );
  const zoom = ({ fromMs, toMs }: TimeRange) => selectTime(fixedAt(urlSelection(), { from: fromMs, to: toMs }), "push");
  const exportCsv = async () => (await import("../../charts/export")).exportCsv(data!.frames, "explore");

  return (
    <section class="sheet explore-result" aria-label={title} aria-busy={isLoading}>
      <header>
        <h2>{title}</h2>
        <ApproximationMark approximations={data?.approximations} />
        <p class="hint">{data ? !isEmpty && facts : "Running…"}</p>
        <Actions end>
          {data?.queries?.some(isExpression) && (
            <Switch label="Find peaks" isOn={findsPeaks} onToggle={() => setQuery({ peaks: findsPeaks ? null : 1 })} />
          )}
          {queries.length > 1 && <AddToDashboard label="Add chart to dashboard" queries={queries} />}
          {data && data.frames.length > 0 && (
            <Button variant="plain" onClick={exportCsv}>
              Download CSV
            </Button>
          )}
        </Actions>
      </header>
      <div class="log-problems" role="status">
        {reason && <Notice tone="info">{reason}</Notice>}
        {data?.errors.map((error) => (
          <Notice key={error} tone="alarm">
            {sentence(error)}
          </Notice>
        ))}
        {data?.warnings.map((warning) => (
          <Notice key={warning} tone="warn">
            {sentence(warning)}
          </Notice>
        ))}
        {peaksError && <Notice tone="warn">Cannot find the peaks between points. {sentence(peaksError)}</Notice>}
        {data?.remarks?.map((remark) => (
          <Notice key={remark} tone="info">
            {sentence(remark)}
          </Notice>
        ))}
      </div>
      {!isEmpty &&
        views.map((view) => (
          <StandalonePanel key={view.panel.title} {...view} height={heightOf(panel, data)} onZoom={zoom} />
        ))}
    </section>
  );
}

/** Each query that returns native histograms gets a heatmap, below the chart of any other series. */
function viewsOf(panel: Panel, data: PanelData | undefined): { panel: Panel; data: PanelData | undefined }[] {
  const native = data?.frames.filter(({ kind }) => kind === "heatmap-cells") ?? [];
  if (!data || native.length === 0) return [{ panel, data }];

  const heatmaps = [...new Set(native.map(({ refId }) => refId))].map((name) => ({
    panel: {
      ...panel,
      type: "heatmap",
      title: `Histograms of ${name}`,
      options: { yAxis: { axisLabel: `Query ${name}` } },
      fieldConfig: { defaults: { unit: "short" } },
    },
    data: { ...data, frames: native.filter(({ refId }) => refId === name) },
  }));
  const frames = data.frames.filter(({ kind }) => kind !== "heatmap-cells");
  return frames.length > 0 ? [{ panel, data: { ...data, frames } }, ...heatmaps] : heatmaps;
}

/** The selected range. A live one moves on about once per step. */
function useRange(selection: TimeSelection, runCount: number): TimeRange {
  const [tickCount, setTickCount] = useState(0);
  const key = selectionKey(selection);
  const { from, to } = useMemo(() => currentWindow(selection), [key, tickCount, runCount]);
  useEffect(() => {
    if (selection.fixed) return undefined;
    const tick = () => document.hidden || setTickCount((count) => count + 1);
    const timer = setInterval(tick, Math.max(LIVE_EVERY_MS_MIN, (to - from) / POINTS_PER_SERIES));
    return () => clearInterval(timer);
  }, [key]);
  return { fromMs: from, toMs: to };
}

function panelOf(type: string, queries: NamedQuery[]): Panel {
  const panel = { ...queryPanel(type, queries), id: 1, title: "Result", gridPos: { x: 0, y: 0, w: 24, h: 12 } };
  if (type !== "timeseries") return panel;

  const defaults = { ...panel.fieldConfig?.defaults, custom: { lineWidth: 1.5 } };
  return { ...panel, options: { legend: LEGEND }, fieldConfig: { ...panel.fieldConfig, defaults } };
}

function heightOf({ type }: Panel, data: PanelData | undefined): number {
  const rowCount = data?.frames[0]?.fields[0]?.values.length ?? 0;
  return type === "table" ? Math.min(HEIGHT_PX, (Math.max(1, rowCount) + 1) * TABLE_ROW_PX) : HEIGHT_PX;
}
