// The body of a chart panel: the plot, with its legend below or beside it.

import type { ComponentChildren, VNode } from "preact";
import { useMemo } from "preact/hooks";
import { asNumber, asObject, asText } from "../../../dashboards/json";
import type { PanelProps } from "../../../dashboards/panel-type";
import { resolveColor } from "../../fields/colors";
import { chartMark } from "../../marks";
import { sharedCursor } from "../../plot/cursor";
import { Plot } from "../../plot/plot";
import type { Scene } from "../../plot/scene";
import { subjectOf } from "../../subject";
import type { TooltipOptions } from "../../traces/scene";
import { ChartLegend, isLegendShown, type LegendItem, type Visibility } from "./legend";

interface ChartLayoutProps {
  panelProps: PanelProps;
  /** Null if there is nothing to draw. */
  scene: Scene | null;
  /** Why there is nothing to draw although the queries returned data. */
  problem?: string | undefined;
  items?: LegendItem[];
  visibility?: Visibility;
  /** Says what the chart leaves out. */
  note?: string | undefined;
  /** Goes below the plot. */
  children?: ComponentChildren;
}

/** A narrower panel has its legend below, wherever the dashboard puts it. */
const SIDE_LEGEND_PANEL_PX_MIN = 480;

export function ChartLayout(props: ChartLayoutProps): VNode {
  const { panelProps, scene, problem, items = [], visibility, note, children } = props;
  const { panel, data, width, height, interpolate, onZoom } = panelProps;
  const marks = useMemo(
    () => panelProps.marks?.map((mark) => chartMark(mark.color ? { ...mark, color: resolveColor(mark.color) } : mark)),
    [panelProps.marks],
  );

  const size = { width: `${width}px`, height: `${height}px` };
  if (!scene) {
    const hasData = data.frames.some(({ fields }) => fields[0]?.values.length);
    return (
      <p class="chart-empty" style={size}>
        {(hasData && problem) || interpolate(asText(panel.fieldConfig?.defaults?.noValue)) || "No data"}
      </p>
    );
  }

  // A series that was isolated in the legend is the one whose spike is selected.
  const subject = () => {
    const shown = items.flatMap(({ key, field }) => (field && visibility?.isShown(key) ? field : []));
    const fields = shown.length > 0 ? shown : data.frames.flatMap((frame) => frame.fields);
    return subjectOf(
      fields.map(({ labels }) => labels ?? {}),
      data.queries,
    );
  };
  const legend = asObject(panel.options?.["legend"]);
  const isBeside = legend["placement"] === "right" && width >= SIDE_LEGEND_PANEL_PX_MIN;
  const legendPx = asNumber(legend["width"]);
  return (
    <div
      class="chart-panel"
      data-legend={isBeside ? "right" : "bottom"}
      data-fixed-legend={legendPx ? "" : undefined}
      style={{ ...size, "--legend-width": legendPx ? `${legendPx}px` : "auto" }}
    >
      <div class="chart-main">
        <Plot
          scene={scene}
          label={`${interpolate(asText(panel.title)) || "Query result"}: chart`}
          marks={marks}
          cursorMs={scene.time && sharedCursor("panels")}
          subject={subject}
          onZoom={onZoom && (({ from, to }) => onZoom({ fromMs: from, toMs: to }))}
        />
        {children}
        {note && <p class="chart-note">{note}</p>}
      </div>
      {isLegendShown(panel.options?.["legend"]) && items.length > 0 && (
        <ChartLegend options={legend} items={items} visibility={visibility} onPickColor={panelProps.onPickColor} />
      )}
    </div>
  );
}

export function tooltipOptions({ panel }: PanelProps): TooltipOptions {
  const { mode, sort, hideZeros } = asObject(panel.options?.["tooltip"]);
  return {
    mode: mode === "multi" || mode === "none" ? mode : "single",
    sort: sort === "asc" || sort === "desc" ? sort : undefined,
    hidesZeros: hideZeros === true,
  };
}

export function omittedNote(count: number, noun = "series"): string | undefined {
  return count > 0 ? `${count.toLocaleString("en")} more ${noun} are not drawn` : undefined;
}
