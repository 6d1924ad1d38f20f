// Saves an edited dashboard. If others have saved since the edit began, their changes are merged in.

import { isSameJson } from "../../../dashboards/json";
import type { Dashboard } from "../../../dashboards/model";
import { upgradeDashboard } from "../../../dashboards/upgrade";
import { hasStatus, loadDashboard, type SavedDashboard, saveDashboard } from "../api";
import { type MergedDashboard, mergeDashboards } from "./merge";

export interface DashboardEdit {
  /** The version that the edit began with. Only its number is relied on. */
  base: SavedDashboard;
  draft: Dashboard;
  message: string;
  /** Undefined leaves the dashboard in the folder that it is in by then. */
  folder?: string | undefined;
  /** The user has agreed that the draft wins its conflicts with this version. */
  overwrittenVersion?: number | undefined;
}

export interface SaveConflict {
  newest: SavedDashboard;
  conflicts: string[];
}

/** `mergedWith` is the version whose changes the saved one includes. */
export type SaveOutcome = { version: number; mergedWith: SavedDashboard | null } | SaveConflict;

/** Each further attempt means that yet another save came between loading and saving. */
const ATTEMPTS_MAX = 5;

export async function saveEdit(edit: DashboardEdit): Promise<SaveOutcome> {
  const { base, message, folder } = edit;
  let parent = base;
  let { draft } = edit;
  for (let attempt = 1; ; attempt += 1) {
    // The draft has been upgraded. Without changes, the dashboard stays exactly as it was imported.
    const isChanged = !isSameJson(draft, upgradeDashboard(parent.dashboard));
    const dashboard = { ...(isChanged ? draft : (parent.dashboard as object)), uid: base.uid };
    try {
      const body = { dashboard, message, base_version: parent.version, folder: folder ?? parent.folder };
      return { version: (await saveDashboard(body)).version, mergedWith: parent === base ? null : parent };
    } catch (error) {
      if (!hasStatus(error, 409) || attempt === ATTEMPTS_MAX) throw error;
    }

    parent = await loadDashboard(base.uid, null);
    const { dashboard: merged, conflicts } = await mergeWith(parent, edit);
    if (conflicts.length > 0 && parent.version !== edit.overwrittenVersion) return { newest: parent, conflicts };
    draft = merged;
  }
}

async function mergeWith(newest: SavedDashboard, { base, draft }: DashboardEdit): Promise<MergedDashboard> {
  try {
    // A draft that has outlived its session knows only the number of its base.
    const ancestor = upgradeDashboard((await loadDashboard(base.uid, base.version)).dashboard);
    return mergeDashboards({ base: ancestor, mine: draft, theirs: upgradeDashboard(newest.dashboard) });
  } catch (error) {
    // Once the base has left the history, nothing shows who has changed what.
    if (!hasStatus(error, 404)) throw error;
    return { dashboard: draft, conflicts: ["the whole dashboard"] };
  }
}
