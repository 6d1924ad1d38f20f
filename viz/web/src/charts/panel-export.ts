// Saves a dashboard's panel as it is shown. The host page uses export.ts alone, and so does not load field options.

import type { PanelProps } from "../dashboards/panel-type";
import { exportCsv } from "./export";
import { applyFieldConfig } from "./fields/apply";
import { columnsOf } from "./panels/table/columns";
import { isOldTable, styleOldTable } from "./panels/table/old-table";

export { exportPng } from "./export";

/** Columns have the names that the panel gives them, and those that it hides are left out. */
export function exportPanelCsv(props: Pick<PanelProps, "panel" | "data" | "interpolate">, name: string): void {
  const { panel, data, interpolate } = props;
  const isTable = panel.type.startsWith("table");
  const styled = isTable && isOldTable(panel) ? styleOldTable(data.frames, panel, interpolate) : data.frames;
  const frames = applyFieldConfig(styled, panel, interpolate).map((frame) => {
    const shown = new Set(columnsOf(frame).map(({ field }) => field));

    // A chart keeps its time axis, whatever an override matches.
    return {
      ...frame,
      fields: frame.fields.filter((field) => shown.has(field) || (!isTable && field.type === "time")),
    };
  });
  exportCsv(
    frames.filter(({ fields }) => fields.some(({ type }) => isTable || type !== "time")),
    name,
  );
}
