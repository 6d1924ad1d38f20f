// The heatmap panel: a distribution over time.

import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { colorScheme } from "../../app/theme";
import { asNumber, asObject, asText } from "../../dashboards/json";
import type { JsonObject } from "../../dashboards/model";
import type { PanelProps } from "../../dashboards/panel-type";
import { moment } from "../../ui/format";
import { applyFieldConfig } from "../fields/apply";
import { formatUnit } from "../fields/units";
import { emptyExtent, extentOf } from "../plot/scale";
import { type Axis, nameAxis, pixelX, pixelY, positionOfTime, type Scene, timeAt } from "../plot/scene";
import { nearestIndex } from "../traces/trace";
import { ChartLayout, omittedNote } from "./chart/layout";
import { numberOption } from "./chart/traces";
import { edgeAxis, formatTick } from "./chart/value-axes";
import { type HeatmapCells, heatmapCells } from "./heatmap/cells";
import { nativeAxis } from "./heatmap/native";
import { heatmapPalette } from "./heatmap/palette";

export { upgradeHeatmap as upgrade } from "./heatmap/upgrade";

interface Heatmap extends HeatmapCells {
  palette: string[];
  /** The values at the ends of the palette. */
  min: number;
  max: number;
  format(value: number): string;
}

/** Cells up to this value are not drawn, unless the panel says otherwise. */
const EMPTY_CELL_MAX = 1e-9;

export function View(props: PanelProps): VNode {
  const { panel, data, interpolate } = props;
  const heatmap = useMemo(() => heatmapOf(props), [data, panel, interpolate, colorScheme.value]);
  const scene = useMemo(() => heatmap && sceneOf(heatmap, props), [heatmap]);
  const isNative = data.frames.some(({ kind }) => kind === "heatmap-cells");
  const hasLegend = asObject(panel.options?.["legend"])["show"] !== false;

  return (
    <ChartLayout
      panelProps={props}
      scene={scene}
      problem={isNative ? "The histograms have no observations in this range." : "The data has no time series."}
      note={omittedNote(heatmap?.omitted ?? 0, "rows")}
    >
      {heatmap && hasLegend && (
        <p class="chart-scale">
          <span>{heatmap.format(heatmap.min)}</span>
          <i style={{ background: `linear-gradient(90deg, ${heatmap.palette})` }} />
          <span>{heatmap.format(heatmap.max)}</span>
        </p>
      )}
    </ChartLayout>
  );
}

function heatmapOf({ panel, data, interpolate }: PanelProps): Heatmap | null {
  const options = panel.options ?? {};
  const all = heatmapCells(applyFieldConfig(data.frames, panel, interpolate), options, data.range);
  if (!all) return null;

  const cells = withinLimits(all, asObject(options["yAxis"]));
  const { le, ge } = asObject(options["filterValues"] ?? { le: EMPTY_CELL_MAX });
  const low = asNumber(le) ?? -Infinity;
  const high = asNumber(ge) ?? Infinity;
  const rows = cells.rows.map((row) =>
    row.map((value) => (value !== null && value > low && value < high ? value : null)),
  );

  const color = asObject(options["color"]);
  const extent = rows.reduce((sum, row) => extentOf(row, sum), emptyExtent());
  const { unit, decimals } = asObject(options["cellValues"]);
  return {
    ...cells,
    rows,
    palette: heatmapPalette(color),
    min: asNumber(color["min"]) ?? (extent.min < extent.max ? extent.min : 0),
    max: asNumber(color["max"]) ?? (extent.min <= extent.max ? extent.max : 1),
    format: (value) => formatUnit(value, asText(unit) || "short", asNumber(decimals)),
  };
}

/** Drops the buckets that lie outside the limits of the y-axis. */
function withinLimits(cells: HeatmapCells, { min, max }: JsonObject): HeatmapCells {
  const { edges, rows } = cells;
  if (!edges) return cells;

  const first = edges.slice(1).filter((upper) => upper <= (asNumber(min) ?? -Infinity)).length;
  const end = edges.slice(0, -1).filter((lower) => lower < (asNumber(max) ?? Infinity)).length;
  return first < end ? { ...cells, rows: rows.slice(first, end), edges: edges.slice(first, end + 1) } : cells;
}

function sceneOf(heatmap: Heatmap, { panel, data, interpolate }: PanelProps): Scene {
  const { times, stepMs, rows, palette, min, max } = heatmap;
  const options = panel.options ?? {};
  const yAxis = asObject(options["yAxis"]);
  const time = { from: data.range.fromMs, to: data.range.toMs };
  const flipped = (y: number) => (yAxis["reverse"] ? 1 - y : y);
  const colorOf = (value: number) => {
    const index = Math.floor(((value - min) / (max - min || 1)) * palette.length);
    return palette[Math.max(0, Math.min(palette.length - 1, index))]!;
  };

  const spans = heatmap.buckets ?? rows.map((_, row) => ({ from: row / rows.length, to: (row + 1) / rows.length }));
  const { axis, titles } = rowAxis(heatmap, yAxis);
  const { mode, show } = asObject(options["tooltip"]);
  return {
    time,
    yAxes: [
      {
        ...axis,
        ticks: (lengthPx) => axis.ticks(lengthPx).map((tick) => ({ ...tick, at: flipped(tick.at) })),
        label: interpolate(asText(yAxis["axisLabel"])),
        isRight: yAxis["axisPlacement"] === "right",
        isHidden: yAxis["axisPlacement"] === "hidden",
      },
    ],
    draw: (context, area) => {
      const x = (ms: number) => Math.round(pixelX(area, positionOfTime(time, ms)));
      const y = (at: number) => Math.round(pixelY(area, flipped(at)));

      // Small cells would disappear behind their gaps.
      const gapPx = (cellPx: number) => Math.min(numberOption(options["cellGap"], 1, 0, 25), Math.floor(cellPx / 5));
      const columnGap = gapPx((stepMs / (time.to - time.from)) * area.width);
      rows.forEach((values, row) => {
        const { from, to } = spans[row]!;
        const top = Math.min(y(from), y(to));
        const height = Math.max(
          1,
          Math.abs(y(from) - y(to)) - gapPx(area.height * (heatmap.buckets ? to - from : 1 / rows.length)),
        );
        values.forEach((value, column) => {
          if (value === null) return;
          const left = x(times[column]!);
          context.fillStyle = colorOf(value);
          context.fillRect(left, top, Math.max(1, x(times[column]! + stepMs) - left - columnGap), height);
        });
      });
    },
    inspect: (point) => {
      const startMs = timeAt(time, point.x) - stepMs / 2;
      const column = nearestIndex(times, startMs);
      const at = flipped(point.y);
      const row = spans.findIndex(
        ({ from, to }, i) => at >= from && (at < to || to === 1) && rows[i]![column] !== null,
      );
      const value = rows[row]?.[column] ?? null;
      if (value === null || Math.abs(times[column]! - startMs) > stepMs || mode === "none" || show === false)
        return null;
      return {
        title: `${moment(times[column]!)} – ${moment(times[column]! + stepMs).slice(11)}`,
        rows: [{ name: titles[row]!, text: heatmap.format(value), color: colorOf(value) }],
      };
    },
  };
}

function rowAxis(
  { buckets, edges, names = [] }: HeatmapCells,
  { unit, decimals }: JsonObject,
): { axis: Axis; titles: string[] } {
  const format = (value: number, needed?: number) =>
    formatTick(value, asText(unit) || "short", needed ?? asNumber(decimals));
  if (buckets) return nativeAxis(buckets, format);
  if (edges) {
    const { axis, labels } = edgeAxis(edges, format, 18);
    return { axis, titles: labels.slice(1).map((upper, row) => `${labels[row]} – ${upper}`) };
  }

  const titles = names.map((name) => (unit && asNumber(name) !== undefined ? format(Number(name)) : name));
  return { axis: nameAxis(titles, 14), titles };
}
