// Finds the route for a URL, and decides whether an account may see it.

import type { ComponentType } from "preact";
import type { RequesterDescription } from "../api/generated";
import { parseHash } from "./links";

export interface PageProps {
  /** The decoded `:name` segments of the route's path. An absent optional segment is empty. */
  params: Record<string, string>;
  query: URLSearchParams;
}

export interface Route {
  /** Segments are literal, or `:name`, the optional `:name?`, or `:name(one|other)`. */
  path: string;
  /** The default window title, and the label in the menu. */
  title: string;
  load(): Promise<{ default: ComponentType<PageProps> }>;
  /** Who may open the page. By default, any account that may read. The broker enforces the permissions. */
  audience?: "everyone" | "signed-out" | "whole-fleet";
  isInMenu?: boolean;
  /** The path of the menu entry that is marked on this page, if it is not the page's own. */
  menuPath?: string;
  /** Shown after the label in the menu. */
  badge?: ComponentType;
  /** The page stays mounted when a link or Back changes only the query. */
  keepsState?: boolean;
  /** The page has a time range, and takes over that of the previous such page unless its link has one. */
  hasTime?: boolean;
  /** The page has no forms, so it may be shown before a slow broker has said who is signed in. */
  startsEarly?: boolean;
}

export interface RouteMatch extends PageProps {
  route: Route;
  path: string;
}

/** An unknown path leads to the route of "/". */
export function matchRoute(routes: readonly Route[], hash: string): RouteMatch {
  const { path, query } = parseHash(hash);

  // Notification templates written for Alertmanager link to its silence pages.
  if (/^\/silences(\/|$)/.test(path)) {
    if (path === "/silences/new") query.set("new", "1");
    return matchRoute(routes, `#/alerts/silences?${query}`);
  }

  for (const route of routes) {
    const match = patternOf(route).exec(path);
    if (!match) continue;
    const params = Object.entries(match.groups ?? {}).map(([name, value]) => [name, decode(value ?? "")]);
    return { route, path, params: Object.fromEntries(params), query };
  }
  return matchRoute(routes, `#/?${query}`);
}

/** Returns the hash of the page to show in place of `route`, or null if the account may see it. */
export function substituteFor({ audience }: Route, { identity, via, may, only }: RequesterDescription): string | null {
  if (audience === "everyone") return null;

  // A local link is not an account, so its browser may still sign in to one.
  if (audience === "signed-out" && (identity === null || via === "link")) return null;
  if (!may.read) return identity === null ? "#/sign-in" : "#/access";
  return audience === "signed-out" || (audience === "whole-fleet" && only) ? "#/" : null;
}

/** The part of a route's path before its parameters. */
export function basePath({ path }: Route): string {
  return path.split("/:")[0]!;
}

function patternOf({ path }: Route): RegExp {
  const source = path.replace(/\/:(\w+)(?:\((.+?)\))?(\?)?/g, (_, name, choices, isOptional) =>
    isOptional ? `(?:/(?<${name}>${choices ?? "[^/]*"}))?` : `/(?<${name}>${choices ?? "[^/]+"})`,
  );
  return new RegExp(`^${source}$`);
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
