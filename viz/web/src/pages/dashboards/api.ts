// The requests for saved dashboards that several pages share, and the links to them.

import { get, postJson, type RequestFields, ResponseError } from "../../api/client";
import type { Body, Result } from "../../api/route-types";
import { link } from "../../app/links";

export type DashboardListing = Result<"GET", "/api/strobe/v1/dashboards">;
export type SavedDashboard = Result<"GET", "/api/strobe/v1/dashboards/get">;
export type DashboardSummary = DashboardListing["dashboards"][number];
type SaveRequest = Body<"POST", "/api/strobe/v1/dashboards/save">;

/** The version of Grafana's model that new dashboards are written in. */
export const SCHEMA_VERSION = 39;
/** Begins the uid of a dashboard that ships with Strobe. The broker is not asked for such a one. */
export const BUILT_IN_PREFIX = "built-in:";

export function listDashboards(signal: AbortSignal): Promise<DashboardListing> {
  return get("/api/strobe/v1/dashboards", {}, signal);
}

/** A null version is the current one. */
export async function loadDashboard(
  uid: string,
  version: number | null,
  signal?: AbortSignal,
): Promise<SavedDashboard> {
  if (isBuiltIn(uid)) return (await import("./built-in")).loadBuiltIn(uid);
  return get("/api/strobe/v1/dashboards/get", { uid, version }, signal);
}

export function saveDashboard(body: SaveRequest): Promise<{ uid: string; version: number }> {
  return postJson("/api/strobe/v1/dashboards/save", body);
}

export function emptyDashboard(title: string) {
  return { title, schemaVersion: SCHEMA_VERSION, panels: [], time: { from: "now-15m", to: "now" }, refresh: "5s" };
}

/** A browser takes spaces for a filled-in field. `label` is the field's. */
export function requireTitle(text: string, label = "Title"): string {
  if (!text.trim()) throw new Error(`${label}: Enter a title.`);
  return text.trim();
}

export function isBuiltIn(uid: string): boolean {
  return uid.startsWith(BUILT_IN_PREFIX);
}

export function hasStatus(error: unknown, status: number): boolean {
  return error instanceof ResponseError && error.status === status;
}

export function dashboardLink(uid: string, query: RequestFields | URLSearchParams = {}): string {
  return link(`/d/${encodeURIComponent(uid)}`, query);
}
