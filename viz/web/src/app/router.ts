// Keeps the URL and the page on screen in step.

import { signal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { account } from "../api/account";
import { link } from "./links";
import { matchRoute, type Route, type RouteMatch, substituteFor } from "./route-match";

export { link } from "./links";
export type { PageProps } from "./route-match";

export interface Visit extends RouteMatch {
  /** Counts from 1. A new number mounts the page again. */
  id: number;
}

/** What is on screen. Null until the account is known. */
export const visit = signal<Visit | null>(null);

const TIME_PARAMETERS = ["from", "to", "range"];
/** The state of a history entry that has been shown. Back returns to such a one as it was. */
const VISITED = "visited";

let visitCount = 0;
/** The time parameters of the last page that has a time range. */
let lastTime: [string, string][] = [];

/** Shows the page of the current URL, or its substitute if the account may not see it. */
export function showLocation(routes: readonly Route[]): void {
  const wanted = matchRoute(routes, location.hash);
  const substitute = substituteFor(wanted.route, account());
  const match = substitute === null ? wanted : matchRoute(routes, substitute);

  // The URL normally stays, so that signing in leads to where a link pointed. After that it is replaced, which also
  // removes the first administrator's token from the tab's history.
  if (substitute !== null && wanted.route.audience === "signed-out") history.replaceState(null, "", "#/");

  if (match.route.hasTime) carryTime(match);

  const isSamePage = match.route.keepsState && match.path === visit.value?.path;
  if (!isSamePage) visitCount += 1;
  visit.value = { ...match, id: visitCount };
}

/** The next page opens at its own default range. */
export function forgetTime(): void {
  lastTime = [];
}

export function currentQuery(): URLSearchParams {
  return visit.value?.query ?? new URLSearchParams();
}

/** Changes parameters of the URL without mounting the page again. Null removes one. Back undoes a "push". */
export function setQuery(changes: Record<string, string | number | null>, mode: "replace" | "push" = "replace"): void {
  const current = visit.peek();
  if (!current) return;

  const query = new URLSearchParams(current.query);
  for (const [name, value] of Object.entries(changes)) {
    if (value === null) query.delete(name);
    else query.set(name, String(value));
  }
  replaceQuery(query, mode);
}

/** Like `setQuery`, but replaces all parameters. */
export function replaceQuery(query: URLSearchParams, mode: "replace" | "push" = "replace"): void {
  const current = visit.peek();
  if (!current) return;

  history[mode === "push" ? "pushState" : "replaceState"](VISITED, "", link(current.path, query));
  if (current.route.hasTime) lastTime = timeParameters(query);
  visit.value = { ...current, query };
}

export function useTitle(title: string): void {
  useLayoutEffect(() => {
    document.title = `${title} · Strobe`;
  }, [title]);
}

function carryTime({ path, query }: RouteMatch): void {
  const isCarried = history.state !== VISITED && lastTime.length > 0 && timeParameters(query).length === 0;
  if (isCarried) for (const [name, value] of lastTime) query.set(name, value);
  history.replaceState(VISITED, "", isCarried ? link(path, query) : null);
  lastTime = timeParameters(query);
}

function timeParameters(query: URLSearchParams): [string, string][] {
  return [...query].filter(([name]) => TIME_PARAMETERS.includes(name));
}
