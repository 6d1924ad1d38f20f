// The parts from which the built-in dashboards are put together, in Grafana's JSON model.

import type { Dashboard, FieldConfig, Panel, Target, Variable } from "../../../dashboards/model";
import { SCHEMA_VERSION } from "../api";
import { DATA_SOURCES } from "../languages";

export interface PanelSpec {
  title: string;
  description?: string;
  /** One of Grafana's units. */
  unit: string;
  /** The PromQL of each query, by its legend. */
  queries: Record<string, string>;
}

/** A panel that has no id or place yet. */
export interface UnplacedPanel {
  height: number;
  model: Pick<Panel, "type"> & Partial<Panel>;
}

const GRID_COLUMNS = 24;
const HEIGHTS = { stat: 4, chart: 9 };

/** The panels of each row share its width. */
export function dashboardOf(title: string, variables: Variable[], rows: UnplacedPanel[][]): Dashboard {
  const panels: Panel[] = [];
  let y = 0;
  for (const row of rows) {
    const w = GRID_COLUMNS / row.length;
    row.forEach(({ model, height }, column) => {
      panels.push({ ...model, id: panels.length + 1, gridPos: { x: column * w, y, w, h: height } });
    });
    y += Math.max(...row.map(({ height }) => height));
  }

  const time = { from: "now-1h", to: "now" };
  return { title, schemaVersion: SCHEMA_VERSION, time, refresh: "30s", templating: { list: variables }, panels };
}

/** Chooses among the values of a label, and has its name. "All" includes the series that lack it. */
export function labelVariable(label: string, selector: string): Variable {
  return {
    name: label,
    type: "query",
    datasource: DATA_SOURCES.promql,
    query: `label_values(${selector}, ${label})`,
    refresh: 2,
    sort: 1,
    multi: true,
    includeAll: true,
    allValue: ".*",
    current: { text: "All", value: "$__all" },
  };
}

/** The value at the end of the time range. It turns red at `redFrom`. */
export function stat(spec: PanelSpec, redFrom?: number): UnplacedPanel {
  const steps = [{ color: "text" }, ...(redFrom === undefined ? [] : [{ color: "red", value: redFrom }])];
  const options = { reduceOptions: { calcs: ["lastNotNull"] }, textMode: "value", graphMode: "none" };
  const model = modelOf("stat", spec, { thresholds: { mode: "absolute", steps } });
  const targets = model.targets.map((target) => ({ ...target, instant: true }));
  return { height: HEIGHTS.stat, model: { ...model, targets, options } };
}

export function chart(spec: PanelSpec): UnplacedPanel {
  const legend = { showLegend: true, displayMode: "list", placement: "bottom" };
  const options = { legend, tooltip: { mode: "multi", sort: "desc" } };
  return { height: HEIGHTS.chart, model: { ...modelOf("timeseries", spec, { min: 0 }), options } };
}

/** A row of green and red for each series of 1 and 0. */
export function upAndDown(spec: PanelSpec): UnplacedPanel {
  const states = { 0: { text: "Down", color: "red" }, 1: { text: "Up", color: "green" } };
  const model = modelOf("state-timeline", spec, { mappings: [{ type: "value", options: states }] });
  return { height: HEIGHTS.chart, model: { ...model, options: { showValue: "never" } } };
}

function modelOf(type: string, { title, description = "", unit, queries }: PanelSpec, defaults: FieldConfig) {
  const targets = Object.entries(queries).map(
    ([legendFormat, expr], index): Target => ({ refId: String.fromCharCode(65 + index), expr, legendFormat }),
  );
  const fieldConfig = { defaults: { unit, ...defaults }, overrides: [] };
  return { type, title, description, datasource: DATA_SOURCES.promql, targets, fieldConfig };
}
