// The histogram of matching lines by level. Dragging over it selects a time range.

import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { useQuery } from "../../api/query";
import type { TimeSelection } from "../../app/time-selection";
import { StandalonePanel } from "../../charts/panels/standalone";
import type { Frame, PanelData, TimeRange } from "../../dashboards/frame";
import type { Panel } from "../../dashboards/model";
import { counted, format, span } from "../../ui/format";
import { Hint } from "../../ui/status";
import { joinFacts, sentence } from "../../ui/text";
import { bucketsOf } from "./buckets";
import { PanelLink } from "./panel-link";
import { countPanel } from "./panels";
import { loadVolume, type Volume } from "./requests";

interface VolumeChartProps {
  query: string;
  selection: TimeSelection;
  /** Changes when the search does. */
  searchKey: string;
  onZoom(range: TimeRange): void;
}

const HEIGHT_PX = 96;
const LIVE_EVERY_MS_MIN = 3000;
const RETRY_MS = 30_000;
/** Each refresh scans the whole range, so a long range is refreshed less often. */
const REFRESHES_PER_BUCKET = 12;

/** From the bottom of a bar to its top. Errors are at the bottom, where their heights can be compared. */
const LEVEL_COLORS: Record<string, string> = {
  fatal: "#a3276f",
  critical: "#8f5fe8",
  error: "#e0453e",
  warn: "#e39b1b",
  info: "#4f8fe8",
  debug: "#3aa893",
  trace: "#8fc1d4",
  unknown: "#98a2ae",
};

const PANEL: Panel = {
  id: 1,
  type: "timeseries",
  title: "Lines by level",
  gridPos: { x: 0, y: 0, w: 24, h: 4 },
  options: { legend: { showLegend: true, displayMode: "list", placement: "right", calcs: ["sum"] } },
  fieldConfig: {
    defaults: {
      min: 0,
      decimals: 0,
      unit: "locale",
      custom: {
        drawStyle: "bars",
        barWidthFactor: 0.85,
        fillOpacity: 100,
        lineWidth: 0,
        showPoints: "never",
        stacking: { mode: "normal" },
      },
    },
    overrides: Object.entries(LEVEL_COLORS).map(([level, fixedColor]) => ({
      matcher: { id: "byName", options: level },
      properties: [{ id: "color", value: { mode: "fixed", fixedColor } }],
    })),
  },
};

export function VolumeChart({ query, selection, searchKey, onZoom }: VolumeChartProps): VNode {
  const load = async (signal: AbortSignal) => {
    const startMs = performance.now();
    const volume = await loadVolume(query, bucketsOf(selection), signal);
    return { ...volume, query, tookMs: performance.now() - startMs };
  };
  const liveEveryMs = useMemo(
    () => Math.max(LIVE_EVERY_MS_MIN, bucketsOf(selection).stepMs / REFRESHES_PER_BUCKET),
    [searchKey],
  );
  const timing = selection.fixed ? {} : { everyMs: liveEveryMs, retryMs: RETRY_MS };
  const { data: newest, error, isLoading } = useQuery(load, [searchKey], { ...timing, keepsData: true });
  const panelData = useMemo(() => newest && panelDataOf(newest), [newest]);

  // The bars of the previous search stay, dimmed, so that the links after a drag do. Its numbers must not.
  const data = isLoading || error !== null ? undefined : newest;
  const total = [...(data?.counts.values() ?? [])].flat().reduce((sum, count) => sum + count, 0);
  const cost = data && `${format(data.bytesRead, "bytes")} read in ${Math.round(data.tookMs)} ms`;
  return (
    <section class="sheet log-volume" aria-label="Volume" aria-busy={isLoading}>
      <div class="controls">
        <h2>{data ? counted(total, "matching line") : "Volume"}</h2>
        <Hint>
          {error !== null && describeError(error)}
          {data && joinFacts(...data.warnings)}
        </Hint>
        <p class="hint foldable">{data && joinFacts(`${span(data.stepMs)} per bar`, cost)}</p>
        <div class="foldable">{error === null && <PanelLink subject="count" panel={countPanel(query)} />}</div>
      </div>
      {error === null && <StandalonePanel panel={PANEL} data={panelData} height={HEIGHT_PX} onZoom={onZoom} />}
    </section>
  );
}

/** The position of a syntax error would be in the counting query, which the user does not see. */
function describeError(error: string): string {
  return error.startsWith("parse error") ? "The query is invalid." : `Cannot count the lines. ${sentence(error)}`;
}

function panelDataOf({ from, to, stepMs, counts, query }: Volume & { query: string }): PanelData {
  const order = Object.keys(LEVEL_COLORS);
  const frameOf = ([level, values]: [string, number[]]): Frame => ({
    refId: "A",
    stepMs,
    fields: [
      { name: "Time", type: "time", values: values.map((_, i) => from + (i + 0.5) * stepMs), config: {} },
      { name: "Value", type: "number", values, config: { displayNameFromDS: level } },
    ],
  });
  const frames = [...counts].sort(([a], [b]) => order.indexOf(a) - order.indexOf(b)).map(frameOf);
  const queries = [{ language: "logql", kind: "logs", expr: query }] as const;
  return { range: { fromMs: from, toMs: to }, queries, frames, lines: [], errors: [], warnings: [] };
}
