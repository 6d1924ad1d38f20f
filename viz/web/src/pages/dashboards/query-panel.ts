// Makes a panel of queries. Explore draws such panels, so that what it shows is what a dashboard gets.

import type { FieldOverride, JsonObject, Panel, Target } from "../../dashboards/model";
import type { PanelQuery } from "./add-link";
import { DATA_SOURCES, panelSource } from "./languages";
import { guessUnit } from "./query-meaning";

/** `name` is its letter. By default, that follows from its position. */
export type NamedQuery = PanelQuery & { name?: string };

/** A panel without thresholds would have Grafana's, and turn red at 80 of any unit. */
const NO_THRESHOLDS = { mode: "absolute", steps: [{ value: null, color: "green" }] };
const SINGLE_VALUE_TYPES = ["stat", "gauge", "bargauge"];

/** The panel has no id or title yet. */
export function queryPanel(type: string, queries: readonly NamedQuery[]): Partial<Panel> & Pick<Panel, "type"> {
  const targets = queries.map((query, index) => targetOf(query, type, index));

  // A table has the exact numbers.
  const units = queries.map((query) => (type === "table" || type === "logs" ? "" : guessUnit(query) || "short"));
  const overrides = targets.flatMap(({ refId }, index): FieldOverride | [] => {
    const properties = [{ id: "unit", value: units[index] }];
    return units[index] === units[0] ? [] : { matcher: { id: "byFrameRefID", options: refId }, properties };
  });
  const unit = queries[0]?.text ? units[0] : "";

  return {
    type,
    datasource: panelSource(queries.map(({ language }) => language)),
    targets,
    namesQueries: true,
    // In half the width, the column of values would be scrolled out of sight.
    ...((type === "table" || type === "logs") && { gridPos: { x: 0, y: 0, w: 24, h: 8 } }),
    options: optionsOf(type, targets),
    fieldConfig: { defaults: { ...(unit && { unit }), thresholds: NO_THRESHOLDS }, overrides },
  };
}

function targetOf({ name, language, text, legend }: NamedQuery, type: string, index: number): Target {
  const target = {
    refId: name ?? String.fromCharCode(65 + index),
    expr: text,
    datasource: DATA_SOURCES[language],
    ...(legend && { legendFormat: legend }),
  };
  if (type === "table") return { ...target, ...instantFields(language), format: "table" };

  // The last point of a count of lines would cover only its last seconds.
  const countsLines = language === "logql" && SINGLE_VALUE_TYPES.includes(type);
  return countsLines ? { ...target, ...instantFields(language) } : target;
}

function instantFields(language: PanelQuery["language"]): Target {
  return language === "logql" ? { instant: true, queryType: "instant" } : { instant: true };
}

function optionsOf(type: string, targets: Target[]): JsonObject {
  if (type === "logs") return { showTime: true, wrapLogMessage: true };
  if (!SINGLE_VALUE_TYPES.includes(type)) return {};

  // An instant LogQL query returns a table, with a row for each series.
  const showsRows = targets.every(({ instant }) => instant);
  const reduceOptions = { calcs: ["lastNotNull"], ...(showsRows && { values: true }) };
  return { reduceOptions, ...(type === "bargauge" && { orientation: "horizontal" }) };
}
