// The slices of a pie chart, and the settings of the plugin that came before it.

import { asNumber, asObject, asObjects, asText } from "../../dashboards/json";
import type { FieldConfig, FieldOverride, Panel } from "../../dashboards/model";
import type { PanelProps } from "../../dashboards/panel-type";
import { displayValue } from "../fields/display";
import type { ResolvedLink } from "../fields/links";
import { oldUnit } from "./values/old-options";
import { type Reading, readingsOf } from "./values/readings";

export interface Slice {
  /** Names may repeat. */
  key: string;
  name: string;
  /** Never negative. */
  size: number;
  text: string;
  color: string;
  links: ResolvedLink[];
  isInLegend: boolean;
  isInPie: boolean;
}

const SLICES_MAX = 100;
const SERIES_MAX = 10_000;
const GREY = "#8a94a0";

/** The smallest slices are added up, so that the shares of the others stay right. */
export function slicesOf(props: PanelProps): { slices: Slice[]; omitted: number; emptyText: string } {
  const { panel } = props;
  const defaults: FieldConfig = { color: { mode: "palette-classic" }, ...panel.fieldConfig?.defaults };
  const colored = { ...props, panel: { ...panel, fieldConfig: { ...panel.fieldConfig, defaults } } };
  const { readings, omitted, isEmpty } = readingsOf(colored, SERIES_MAX);
  if (isEmpty) return { slices: [], omitted, emptyText: readings[0]?.display.text ?? "" };

  const all = readings.map(sliceOf);
  const bySize = [...all].sort((a, b) => b.size - a.size);
  const combine = asObject(panel.options?.["combine"]);
  const sizeMin = (asNumber(combine["threshold"]) ?? 0) * totalSize(all);
  const small = new Set(bySize.filter(({ size }, index) => index >= SLICES_MAX || size < sizeMin));

  const order = panel.options?.["sort"];
  const slices = (order === "none" ? all : order === "asc" ? bySize.reverse() : bySize).filter((it) => !small.has(it));
  if (small.size > 0) {
    const size = totalSize([...small]);
    const name = asText(combine["label"]) || `${small.size.toLocaleString("en")} others`;
    const { text } = displayValue(size, readings[0]!.field);
    slices.push({ key: "", name, size, text, color: GREY, links: [], isInLegend: true, isInPie: true });
  }
  return { slices, omitted, emptyText: "" };
}

export function totalSize(slices: Slice[]): number {
  return slices.reduce((sum, { size, isInPie }) => (isInPie ? sum + size : sum), 0);
}

export function upgradePie(panel: Panel): Panel {
  if (panel.type !== "grafana-piechart-panel") return panel;

  const legend = asObject(panel["legend"]);
  const values = [legend["values"] !== false && "value", legend["percentage"] && "percent"].filter(Boolean);
  const isOnPie = panel["legendType"] === "On graph";
  const options = {
    pieType: panel["pieType"],
    reduceOptions: { calcs: [asText(panel["valueName"]) || "current"] },
    displayLabels: isOnPie && legend["show"] !== false ? ["name", ...values] : [],
    combine: panel["combine"],
    legend: {
      showLegend: legend["show"] !== false && !isOnPie,
      displayMode: "table",
      placement: panel["legendType"] === "Right side" ? "right" : "bottom",
      values,
    },
  };
  const overrides = Object.entries(asObject(panel["aliasColors"])).map(([name, fixedColor]) => ({
    matcher: { id: "byName", options: name },
    properties: [{ id: "color", value: { mode: "fixed", fixedColor } }],
  }));
  return {
    ...panel,
    options,
    fieldConfig: {
      defaults: oldUnit(panel, "format"),
      overrides: [...overrides, ...(asObjects(panel.fieldConfig?.overrides) as unknown as FieldOverride[])],
    },
  };
}

function sliceOf({ name, number = 0, display, field, links }: Reading, index: number): Slice {
  const hidden = asObject(field.config.custom?.["hideFrom"]);
  return {
    key: `${index} ${name}`,
    name,
    size: Number.isFinite(number) ? Math.max(0, number) : 0,
    text: display.text,
    color: display.color ?? GREY,
    links,
    isInLegend: !hidden["legend"],
    isInPie: !hidden["viz"],
  };
}
