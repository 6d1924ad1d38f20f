// Brings a stored dashboard of any schema version into the one form that the pages read.
//
// Afterwards there are no `rows`, every panel has a unique `id` and a `gridPos`, every query has a unique `refId`,
// and data sources are objects. Panel types convert their own options: see `PanelModule.upgrade`.

import { asNumber, asObject, asObjects, asText, isObject, lookUp } from "./json";
import type { Dashboard, DataSourceRef, GridPosition, JsonObject, Panel, Variable } from "./model";

const GRID_COLUMNS = 24;
/** A grid row and its margin. */
const GRID_ROW_PX = 38;
const OLD_ROW_HEIGHT_PX = 250;
const PANEL_ROWS_MAX = 200;

/** Returns a copy. It accepts any JSON value, and leaves out what is malformed. */
export function upgradeDashboard(stored: unknown): Dashboard {
  const outer = asObject(stored);
  const source = isObject(outer["dashboard"]) && !outer["panels"] ? outer["dashboard"] : outer;
  const { rows, ...dashboard } = copyWithConstants(source);
  const inputs = asObjects(dashboard["__inputs"]);

  const current = asObjects(dashboard["panels"]);
  const panels = current.length > 0 ? current : panelsOfRows(asObjects(rows));
  const everyPanel = panels.flatMap((panel) => {
    if (panel["panels"] !== undefined) panel["panels"] = asObjects(panel["panels"]);
    return [panel, ...asObjects(panel["panels"])];
  });
  for (const panel of everyPanel) {
    inlineLibraryPanel(panel, dashboard["__elements"]);
    normalizePanel(panel, inputs);
    if ((asNumber(dashboard["schemaVersion"]) ?? Infinity) < 31) addImpliedMerge(panel);
  }
  assignIds(everyPanel);
  placePanels(everyPanel);

  const variables = asObjects(asObject(dashboard["templating"])["list"]).filter(({ name }) => asText(name));
  for (const variable of variables) {
    variable["name"] = asText(variable["name"]);
    variable["type"] = asText(variable["type"]) || "query";
  }
  const annotations = asObjects(asObject(dashboard["annotations"])["list"]);
  for (const owner of [...variables, ...annotations]) normalizeDataSource(owner, inputs);

  if (dashboard["sharedCrosshair"] === true) dashboard["graphTooltip"] ??= 1;
  if (dashboard["links"] !== undefined) dashboard["links"] = asObjects(dashboard["links"]);
  const { from, to } = asObject(dashboard["time"]);
  return {
    ...dashboard,
    title: asText(dashboard["title"]),
    tags: Array.isArray(dashboard["tags"]) ? dashboard["tags"].map(asText) : [],
    time: { ...asObject(dashboard["time"]), from: asText(from) || "now-6h", to: asText(to) || "now" },
    panels: panels as Panel[],
    templating: { ...asObject(dashboard["templating"]), list: variables as Variable[] },
    annotations: { ...asObject(dashboard["annotations"]), list: annotations },
  };
}

/** An exported dashboard has placeholders for its constants, with their values in `__inputs`. */
function copyWithConstants(source: JsonObject): JsonObject {
  const constants = asObjects(source["__inputs"]).filter(({ type }) => type === "constant");
  if (constants.length === 0) return JSON.parse(JSON.stringify(source));

  const values = new Map(constants.map(({ name, value }) => [name, JSON.stringify(asText(value)).slice(1, -1)]));
  return JSON.parse(JSON.stringify(source).replace(/\$\{([\w-]+)\}/g, (whole, name) => values.get(name) ?? whole));
}

/** Before schema 16, panels flowed in rows that were 12 spans wide. */
function panelsOfRows(rows: JsonObject[]): JsonObject[] {
  const hasHeaders = rows.some((row) => row["showTitle"] || row["collapse"] || row["repeat"]);
  const panels: JsonObject[] = [];
  let y = 0;
  for (const row of rows.filter(({ repeatIteration }) => !repeatIteration)) {
    const members = asObjects(row["panels"]).filter(({ repeatPanelId }) => !repeatPanelId);
    const collapsed = hasHeaders && Boolean(row["collapse"]);
    if (hasHeaders) {
      const repeat = row["repeat"] ? { repeat: row["repeat"] } : {};
      const gridPos = { x: 0, y: y++, w: GRID_COLUMNS, h: 1 };
      panels.push({
        type: "row",
        title: row["title"],
        collapsed,
        gridPos,
        panels: collapsed ? members : [],
        ...repeat,
      });
    }

    const bottom = flowPanels(members, y, row["height"]);
    if (collapsed) continue;
    for (const member of members) panels.push(member);
    y = bottom;
  }
  return panels;
}

/** Puts each panel at the highest place where it fits, as floating boxes do. Returns the bottom of the lowest. */
function flowPanels(panels: JsonObject[], top: number, rowHeight: unknown): number {
  const bottoms = new Array<number>(GRID_COLUMNS).fill(top);
  let y = top;
  for (const panel of panels) {
    const heightPx = Number.parseInt(asText(panel["height"]) || asText(rowHeight), 10) || OLD_ROW_HEIGHT_PX;
    const w = clamp(Math.floor((asNumber(panel["span"]) || 4) * 2), 1, GRID_COLUMNS);
    const h = clamp(Math.ceil(heightPx / GRID_ROW_PX), 3, PANEL_ROWS_MAX);
    const tops = bottoms.slice(w - 1).map((_, x) => Math.max(y, ...bottoms.slice(x, x + w)));
    y = Math.min(...tops);
    const x = tops.indexOf(y);
    bottoms.fill(y + h, x, x + w);

    panel["gridPos"] = { x, y, w, h };
    const minSpan = asNumber(panel["minSpan"]);
    if (minSpan) panel["maxPerRow"] ??= Math.max(1, Math.floor(12 / minSpan));
    delete panel["span"];
  }
  return Math.max(...bottoms);
}

function inlineLibraryPanel(panel: JsonObject, elements: unknown): void {
  const { uid, name } = asObject(panel["libraryPanel"]);
  if (!uid || panel["type"]) return;

  const element = Array.isArray(elements)
    ? asObjects(elements).find((one) => one["uid"] === uid)
    : lookUp(asObject(elements), asText(uid));
  const { id, gridPos } = panel;
  Object.assign(panel, { title: name }, structuredClone(asObject(asObject(element)["model"])), { id, gridPos });
}

function normalizePanel(panel: JsonObject, inputs: JsonObject[]): void {
  panel["type"] = asText(panel["type"]) || (panel["libraryPanel"] ? "library panel" : "unknown");
  for (const name of ["title", "description", "interval", "timeFrom", "timeShift", "repeat"]) {
    if (panel[name] === null) delete panel[name];
    else if (panel[name] !== undefined) panel[name] = asText(panel[name]);
  }
  for (const name of ["targets", "transformations", "links"]) {
    if (panel[name] !== undefined) panel[name] = asObjects(panel[name]);
  }
  normalizeDataSource(panel, inputs);

  const targets = asObjects(panel["targets"]);
  const refIds = refIdsOf(targets);
  targets.forEach((target, index) => {
    target["refId"] = refIds[index];
    normalizeDataSource(target, inputs);
  });
}

/** Before schema 31, `labelsToFields` also merged its frames. */
function addImpliedMerge(panel: JsonObject): void {
  if (!panel["transformations"]) return;
  panel["transformations"] = asObjects(panel["transformations"]).flatMap((step, index, steps) => {
    const needsMerge = step["id"] === "labelsToFields" && steps[index + 1]?.["id"] !== "merge";
    return needsMerge ? [step, { id: "merge", options: {} }] : step;
  });
}

/** Names each query. One without a name of its own gets the first free letter. */
export function refIdsOf(targets: readonly JsonObject[]): string[] {
  const given = new Set(targets.map(({ refId }) => asText(refId)));
  const used = new Set([""]);
  let freeIndex = 0;
  return targets.map(({ refId }) => {
    let name = asText(refId);
    while (used.has(name)) {
      const letter = freeIndex < 26 ? String.fromCharCode(65 + freeIndex) : `Q${freeIndex}`;
      freeIndex += 1;
      if (!given.has(letter)) name = letter;
    }
    used.add(name);
    return name;
  });
}

function normalizeDataSource(owner: JsonObject, inputs: JsonObject[]): void {
  const stored = owner["datasource"];
  if (!stored) return;

  const source: DataSourceRef = isObject(stored) ? stored : { uid: asText(stored) };
  const input = inputs.find(({ name }) => source.uid === `\${${asText(name)}}`);
  if (input?.["pluginId"]) source.type = asText(input["pluginId"]);
  owner["datasource"] = source;
}

function assignIds(panels: JsonObject[]): void {
  const isValid = (id: unknown): id is number => Number.isInteger(id) && Math.abs(id as number) < 2 ** 48;
  let highest = panels.reduce((most, { id }) => (isValid(id) ? Math.max(most, id) : most), 0);
  const used = new Set<unknown>();
  for (const panel of panels) {
    if (!isValid(panel["id"]) || used.has(panel["id"])) panel["id"] = ++highest;
    used.add(panel["id"]);
  }
}

/** Generated dashboards often give only a part of a position. Such a panel follows the one before it. */
function placePanels(panels: JsonObject[]): void {
  let previous: GridPosition = { x: 0, y: 0, w: 0, h: 0 };
  let bottom = 0;
  for (const panel of panels) {
    const stored = asObject(panel["gridPos"]);
    const isRow = panel["type"] === "row";
    const w = isRow ? GRID_COLUMNS : clamp(asNumber(stored["w"]) || 12, 1, GRID_COLUMNS);
    const h = isRow ? 1 : clamp(asNumber(stored["h"]) || 8, 1, PANEL_ROWS_MAX);

    const storedY = asNumber(stored["y"]);
    const nextX = previous.x + previous.w;
    const canFollow = nextX + w <= GRID_COLUMNS && (storedY ?? previous.y) === previous.y;
    const x = clamp(asNumber(stored["x"]) ?? (canFollow ? nextX : 0), 0, GRID_COLUMNS - w);
    const y = clamp(storedY ?? (x >= nextX ? previous.y : bottom), 0, 1e6);

    previous = { x, y, w, h };
    bottom = Math.max(bottom, y + h);
    panel["gridPos"] = { ...stored, ...previous };
  }
}

function clamp(value: number, least: number, most: number): number {
  return Math.min(most, Math.max(least, Math.round(value)));
}
