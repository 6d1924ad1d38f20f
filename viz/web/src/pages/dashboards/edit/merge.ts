// Merges two edits of one dashboard: the draft here, and the version that somebody else has saved meanwhile.
//
// The units are a panel, a variable, and each other field of the dashboard. A unit that only one side has changed takes
// that change. One that both have changed differently is a conflict, and takes the draft's. A panel's place is apart
// from its content and never conflicts, since moving one panel shifts others.

import { isSameJson } from "../../../dashboards/json";
import type { Dashboard, GridPosition, JsonObject, Panel, Variable } from "../../../dashboards/model";
import { referencedNames } from "../../../dashboards/variables/interpolate";
import { fromSections, inReadingOrder, type Section, toSections } from "../layout";
import { allPanels } from "./operations";

export interface Versions<T> {
  /** What both sides began with. */
  base: T;
  mine: T;
  theirs: T;
}

export interface MergedDashboard {
  dashboard: Dashboard;
  /** What both have changed, in the editor's words, such as `the panel "CPU"`. */
  conflicts: string[];
}

interface Placement {
  /** The id of the row above the panel, or null at the top. */
  rowId: number | null;
  /** The row is collapsed, and the panel is not one of those that it holds. */
  isBelowRow: boolean;
  /** `y` counts from the top of the section. */
  gridPos: GridPosition;
}

const FIELD_NAMES: Record<string, string> = {
  title: "the title",
  description: "the description",
  tags: "the tags",
  time: "the default time range",
  timezone: "the time zone",
  refresh: "the default refresh interval",
};

/** All three must have been upgraded. */
export function mergeDashboards(given: Versions<Dashboard>): MergedDashboard {
  const versions = { ...given, mine: withFreeIds(given) };
  const conflicts = new Set<string>();
  const fields = mergeByKey(
    each(versions, (dashboard) => new Map(Object.entries(withoutUnits(dashboard)))),
    (_, name) => conflicts.add(Object.hasOwn(FIELD_NAMES, name) ? FIELD_NAMES[name]! : "other settings"),
  );
  const variables = mergeByKey(
    each(versions, (dashboard) => new Map(variablesOf(dashboard).map((variable) => [variable.name, variable]))),
    (_, name) => conflicts.add(`the variable $${name}`),
  );
  const panels = mergePanels(
    each(versions, (dashboard) => dashboard.panels),
    ({ type, title }) =>
      conflicts.add(title ? `the ${type === "row" ? "row" : "panel"} "${title}"` : "an untitled panel"),
  );

  const merged = Object.fromEntries(fields) as Dashboard;
  const dashboard = { ...merged, panels, templating: { ...merged.templating, list: [...variables.values()] } };
  for (const name of orphanedVariables(versions, dashboard)) conflicts.add(`the variable $${name}`);
  return { dashboard, conflicts: [...conflicts] };
}

/** Both sides give their first new panel the same id. */
function withFreeIds({ base, mine, theirs }: Versions<Dashboard>): Dashboard {
  const baseIds = new Set(allPanels(base.panels).map(({ id }) => id));
  const theirPanels = new Map(allPanels(theirs.panels).map((panel) => [panel.id, panel]));
  let highest = [base, mine, theirs]
    .flatMap(({ panels }) => allPanels(panels))
    .reduce((most, { id }) => Math.max(most, id), 0);

  // An equal panel is this draft's own, from a save whose response was lost.
  const newIds = new Map<unknown, number>();
  for (const panel of allPanels(mine.panels)) {
    const other = theirPanels.get(panel.id);
    if (other && !baseIds.has(panel.id) && !isSameJson(contentOf(panel), contentOf(other)))
      newIds.set(panel.id, ++highest);
  }

  const renumber = (panel: Panel): Panel => ({
    ...panel,
    id: newIds.get(panel.id) ?? panel.id,
    ...(panel.panels && { panels: panel.panels.map(renumber) }),
    // A query may reuse the results of another panel.
    ...(panel.targets && {
      targets: panel.targets.map((target) =>
        newIds.has(target["panelId"]) ? { ...target, panelId: newIds.get(target["panelId"]) } : target,
      ),
    }),
  });
  return { ...mine, panels: mine.panels.map(renumber) };
}

function mergePanels(versions: Versions<Panel[]>, onConflict: (panel: Partial<Panel>) => void): Panel[] {
  const sections = each(versions, toSections);
  const contents = mergeByKey(
    each(sections, (all) => new Map(all.flatMap(membersOf).map((panel) => [panel.id, contentOf(panel)]))),
    onConflict,
  );
  const placements = mergeByKey(each(sections, placementsOf));
  const myPlacements = placementsOf(sections.mine);
  const theirPlacements = placementsOf(sections.theirs);
  const rows = each(sections, (all) => new Map(all.flatMap(({ row }) => (row ? [[row.id, row]] : []))));

  // `mergeByKey` has put the rows in order. Each is followed by the section of the panels below it.
  const merged = new Map<number | null, { own: Section; below: Section }>();
  const addRow = (row: Panel | null) =>
    merged.set(row?.id ?? null, { own: { row, panels: [] }, below: { row: null, panels: [] } });
  addRow(null);
  for (const id of mergeOrder(each(rows, (byId) => [...byId.keys()]))) {
    const content = contents.get(id);
    const collapsed = pick(each(rows, (byId) => byId.get(id)?.collapsed));
    if (content) addRow({ ...content, ...(collapsed !== undefined && { collapsed }) } as Panel);
  }

  for (const [id, content] of contents) {
    if (content.type === "row") continue;
    const { rowId, isBelowRow, gridPos } = (placements.get(id) ?? myPlacements.get(id) ?? theirPlacements.get(id))!;

    // A panel whose row the other side has removed goes to the end.
    const target = merged.get(rowId);
    const section = target && !isBelowRow ? target.own : (target ?? [...merged.values()].at(-1)!).below;
    section.panels.push({ ...content, gridPos } as Panel);
  }
  const all = [...merged.values()].flatMap(({ own, below }) => [own, below]);
  return fromSections(all.map(({ row, panels }) => ({ row, panels: inReadingOrder(panels) })));
}

function placementsOf(sections: Section[]): Map<number, Placement> {
  const placements = new Map<number, Placement>();
  let rowId: number | null = null;
  for (const { row, panels } of sections) {
    rowId = row?.id ?? rowId;
    const isBelowRow = !row && rowId !== null;

    // Gaps are closed first, as any edit of the grid does, so that this does not count as a move.
    for (const { id, gridPos } of fromSections([{ row: null, panels }]))
      placements.set(id, { rowId, isBelowRow, gridPos });
  }
  return placements;
}

/** The variables that one side has renamed or removed, while the other has added a use of them. */
function orphanedVariables({ base, mine, theirs }: Versions<Dashboard>, merged: Dashboard): string[] {
  const has = (dashboard: Dashboard, name: string) => variablesOf(dashboard).some((one) => one.name === name);
  const useCount = (dashboard: Dashboard, name: string) =>
    referencedNames(JSON.stringify(dashboard)).filter((used) => used === name).length;
  return variablesOf(base)
    .map(({ name }) => name)
    .filter((name) => !has(merged, name) && useCount(merged, name) > useCount(has(mine, name) ? theirs : mine, name));
}

/** An absent entry has been removed, or not been added. */
function mergeByKey<K, V>(versions: Versions<Map<K, V>>, onConflict?: (value: V, key: K) => void): Map<K, V> {
  const merged = new Map<K, V>();
  for (const key of mergeOrder(each(versions, (entries) => [...entries.keys()]))) {
    const values = each(versions, (entries) => entries.get(key));
    const { base, mine, theirs } = values;
    const isConflict = !isSameJson(base, mine) && !isSameJson(base, theirs) && !isSameJson(mine, theirs);
    if (isConflict) onConflict?.((mine ?? theirs)!, key);

    const value = pick(values);
    if (value !== undefined) merged.set(key, value);
  }
  return merged;
}

function pick<T>({ base, mine, theirs }: Versions<T>): T {
  return isSameJson(base, mine) ? theirs : mine;
}

/** The keys of both sides. Their order counts unless I have reordered. A key of only one side follows its predecessor. */
function mergeOrder<K>({ base, mine, theirs }: Versions<K[]>): K[] {
  const shared = (keys: K[], others: K[]) => keys.filter(Set.prototype.has, new Set(others));
  const hasReordered = !isSameJson(shared(base, mine), shared(mine, base));
  const order = [...(hasReordered ? mine : theirs)];
  const others = hasReordered ? theirs : mine;
  const known = new Set(order);
  const old = new Set([...base, ...others]);

  others.forEach((key, index) => {
    if (known.has(key)) return;
    let at = index === 0 ? 0 : order.indexOf(others[index - 1]!) + 1;

    // What the leading side has added at the same place stays first.
    while (at < order.length && !old.has(order[at]!)) at += 1;
    order.splice(at, 0, key);
  });
  return order;
}

function each<T, U>({ base, mine, theirs }: Versions<T>, read: (version: T) => U): Versions<U> {
  return { base: read(base), mine: read(mine), theirs: read(theirs) };
}

function membersOf({ row, panels }: Section): Panel[] {
  return row ? [row, ...panels] : panels;
}

function contentOf(panel: Panel): Partial<Panel> {
  const { gridPos: _position, ...content } = panel;
  const { panels: _members, collapsed: _isCollapsed, ...rowContent } = content;
  return panel.type === "row" ? rowContent : content;
}

/** The panels and variables keep their keys, and so their place in an export. */
function withoutUnits(dashboard: Dashboard): JsonObject {
  return { ...dashboard, panels: [], templating: { ...dashboard.templating, list: [] } };
}

function variablesOf({ templating }: Dashboard): Variable[] {
  return templating?.list ?? [];
}
