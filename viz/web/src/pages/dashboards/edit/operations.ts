// Changes to the panels of a dashboard. Each returns a new list, and keeps the fields that it does not know.

import type { GridPosition, JsonObject, Panel } from "../../../dashboards/model";
import { COLUMN_COUNT, fromSections, HEIGHT_MAX, inReadingOrder, toSections } from "../layout";

/** One step on the grid: each part is -1, 0 or 1. */
export interface GridStep {
  x: number;
  y: number;
}

const NEW_PANEL_SIZE = { w: 12, h: 8 };

export function allPanels(panels: readonly Panel[]): Panel[] {
  return panels.flatMap((panel) => [panel, ...(panel.type === "row" ? (panel.panels ?? []) : [])]);
}

export function newPanel(panels: readonly Panel[], fields: Partial<Panel> = {}): Panel {
  const id = allPanels(panels).reduce((highest, panel) => Math.max(highest, panel.id), 0) + 1;
  return { type: "timeseries", gridPos: { x: 0, y: 0, ...NEW_PANEL_SIZE }, ...fields, id };
}

/** Puts a panel or row at the end, a panel beside the last one if there is room. It never goes into a collapsed row. */
export function addPanel(panels: readonly Panel[], panel: Panel): Panel[] {
  const sections = toSections(panels);
  if (panel.type === "row") return fromSections([...sections, { row: panel, panels: [] }]);
  if (sections.at(-1)!.row?.collapsed) sections.push({ row: null, panels: [] });

  const members = sections.at(-1)!.panels;
  const last = members.at(-1)?.gridPos;
  const x = last && last.x + last.w + panel.gridPos.w <= COLUMN_COUNT ? last.x + last.w : 0;
  members.push({ ...panel, gridPos: { ...panel.gridPos, x } });
  return fromSections(sections);
}

export function duplicatePanel(panels: readonly Panel[], original: Panel): Panel[] {
  return settle([...panels, newPanel(panels, original)]);
}

export function replacePanel(panels: readonly Panel[], changed: Panel): Panel[] {
  return panels.map((panel) => {
    if (panel.id === changed.id) return changed;
    return panel.type === "row" && panel.panels ? { ...panel, panels: replacePanel(panel.panels, changed) } : panel;
  });
}

/** The panels of a removed row join the row above. */
export function removePanel(panels: readonly Panel[], id: number): Panel[] {
  const sections = toSections(panels).map(({ row, panels }) => ({ row, panels: panels.filter((it) => it.id !== id) }));
  const index = sections.findIndex(({ row }) => row?.id === id);
  if (index > 0) sections[index - 1]!.panels.push(...sections.splice(index, 1)[0]!.panels);
  return fromSections(sections);
}

export function toggleRow(panels: readonly Panel[], id: number): Panel[] {
  const toggled = (row: Panel | null) => (row?.id === id ? { ...row, collapsed: !row.collapsed } : row);
  return fromSections(toSections(panels).map((section) => ({ ...section, row: toggled(section.row) })));
}

/** Takes the positions that dragging gave, by panel id. */
export function placePanels(panels: readonly Panel[], positions: ReadonlyMap<number, GridPosition>): Panel[] {
  return settle(panels.map((panel) => withPosition(panel, positions.get(panel.id))));
}

/** Panels rise as far as they can, so a step up or down passes the nearest panel in that direction. */
export function movePanel(panels: readonly Panel[], id: number, step: GridStep): Panel[] {
  const settled = inReadingOrder(settle(panels));
  const { type, gridPos: own } = settled.find((panel) => panel.id === id)!;
  if (type === "row") return moveRow(settled, id, step.y);

  const inColumn = settled.map((it) => it.gridPos).filter(({ x, w }) => x < own.x + own.w && own.x < x + w);
  const passed = step.y === 0 ? undefined : inColumn[inColumn.indexOf(own) + step.y];

  // Half a unit decides the order, which `settle` turns into whole positions.
  const y = passed ? passed.y + step.y / 2 : own.y - 0.5;
  return step.y !== 0 && !passed ? settled : placePanels(settled, new Map([[id, { ...own, x: own.x + step.x, y }]]));
}

export function resizePanel(panels: readonly Panel[], id: number, step: GridStep): Panel[] {
  const own = panels.find((panel) => panel.id === id)!.gridPos;
  const size = { w: Math.min(COLUMN_COUNT - own.x, own.w + step.x), h: Math.min(HEIGHT_MAX, own.h + step.y) };
  return placePanels(panels, new Map([[id, { ...own, ...size }]]));
}

/** Closes gaps and resolves overlaps. */
export function settle(panels: readonly Panel[]): Panel[] {
  return fromSections(toSections(panels));
}

/** The value at a path such as "options.legend.placement". */
export function valueAt(object: unknown, path: string): unknown {
  return path.split(".").reduce((at, name) => (at as JsonObject | undefined)?.[name], object);
}

/** A copy with another value at a path. Undefined removes the field. */
export function withValue<T extends JsonObject>(object: T, path: string, value: unknown): T {
  const [name = "", ...rest] = path.split(".");
  const { [name]: inner, ...others } = object;
  if (rest.length === 0) return (value === undefined ? others : { ...object, [name]: value }) as T;
  const parent = typeof inner === "object" && inner !== null ? (inner as JsonObject) : {};
  return { ...object, [name]: withValue(parent, rest.join("."), value) };
}

/** Swaps a row and its panels with the next row in that direction. */
function moveRow(panels: readonly Panel[], id: number, direction: number): Panel[] {
  const sections = toSections(panels);
  const rows = sections.filter(({ row }) => row);
  const own = rows.find(({ row }) => row!.id === id)!;
  const other = rows[rows.indexOf(own) + direction] ?? own;
  return fromSections(sections.map((section) => (section === own ? other : section === other ? own : section)));
}

function withPosition(panel: Panel, position: GridPosition | undefined): Panel {
  return position ? { ...panel, gridPos: { ...panel.gridPos, ...position } } : panel;
}
