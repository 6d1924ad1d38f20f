// Creates what the panels of a dashboard share, and keeps its variables in step with the URL.

import { useSignal } from "@preact/signals";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { replaceQuery, visit } from "../../../app/router";
import type { PanelEnvironment } from "../../../charts/panel-frame";
import { preloadPanelModule } from "../../../charts/panel-module";
import type { Dashboard } from "../../../dashboards/model";
import type { TimeMark } from "../../../dashboards/panel-type";
import { createVariables, type VariableSet } from "../../../dashboards/variables";
import { type DashboardTime, showRange } from "./time";

export interface DashboardEnvironment extends PanelEnvironment {
  setMarks(marks: readonly TimeMark[]): void;
}

const PREFIX = "var-";
/** About as many as a large screen shows. */
const PRELOADED_PANELS = 30;

export function usePanelEnvironment(
  dashboard: Dashboard,
  time: DashboardTime,
  query: URLSearchParams,
): DashboardEnvironment {
  const { range, reloadCount } = time;
  const variables = useVariables(dashboard, time, query);
  const marks = useSignal<readonly TimeMark[]>([]);
  const showsLastWeek = useSignal(query.has("lastWeek"));
  useLayoutEffect(() => {
    showsLastWeek.value = query.has("lastWeek");
  }, [query]);
  useLayoutEffect(
    () => dashboard.panels.slice(0, PRELOADED_PANELS).forEach(({ type }) => preloadPanelModule(type)),
    [],
  );

  return useMemo(() => {
    const setMarks = (next: readonly TimeMark[]) => {
      if (JSON.stringify(next) !== JSON.stringify(marks.peek())) marks.value = next;
    };
    return { variables, range, reloadCount, showsLastWeek, marks, setMarks, onZoom: showRange };
  }, [variables]);
}

/** The URL parameters of the variables' current values. */
export function variableParameters(variables: VariableSet): [string, string][] {
  return Object.entries(variables.urlValues.peek()).flatMap(([name, values]) =>
    values.map((value): [string, string] => [PREFIX + name, value]),
  );
}

export function queryWithVariables(variables: VariableSet): URLSearchParams {
  const others = [...(visit.peek()?.query ?? [])].filter(([name]) => !name.startsWith(PREFIX));
  return new URLSearchParams([...others, ...variableParameters(variables)]);
}

/** Call it after the user has changed a variable. Back undoes the change. */
export function writeVariablesToUrl(variables: VariableSet, mode: "push" | "replace" = "push"): void {
  changed.add(variables);
  const query = queryWithVariables(variables);
  written.set(variables, JSON.stringify(urlValuesOf(query)));
  replaceQuery(query, mode);
}

/** The URL values that each set has last agreed with. Others come from a link or Back, and make a new set. */
const written = new WeakMap<VariableSet, string>();
/** The sets in which the user has made a choice. Until then the URL stays as it was opened. */
const changed = new WeakSet<VariableSet>();

function useVariables(
  dashboard: Dashboard,
  { range, reloadCount }: DashboardTime,
  query: URLSearchParams,
): VariableSet {
  const urlValues = urlValuesOf(query);
  const urlKey = JSON.stringify(urlValues);
  const latest = useRef<{ dashboard: Dashboard; variables: VariableSet } | null>(null);
  if (
    !latest.current ||
    isOutdated(latest.current.dashboard, dashboard) ||
    written.get(latest.current.variables) !== urlKey
  ) {
    latest.current = { dashboard, variables: createVariables(dashboard, urlValues) };
    written.set(latest.current.variables, urlKey);
  }

  const { variables } = latest.current;
  useLayoutEffect(() => {
    const firstCount = reloadCount.peek();
    const subscriptions = [
      range.subscribe((next) => void variables.refresh(next)),
      reloadCount.subscribe((count) => void (count > firstCount && variables.refresh(range.peek(), true))),

      // The variables that depend on a choice get their values later.
      variables.isReady.subscribe((isReady) => {
        if (isReady && changed.has(variables)) writeVariablesToUrl(variables, "replace");
      }),
    ];
    return () => {
      for (const unsubscribe of subscriptions) unsubscribe();
      variables.dispose();
    };
  }, [variables]);
  return variables;
}

/** Most edits leave the variables alone. But they also carry the dashboard for panels that reuse another's results. */
function isOutdated(before: Dashboard, after: Dashboard): boolean {
  if (before === after) return false;
  return before.templating !== after.templating || JSON.stringify(after.panels).includes('"-- Dashboard --"');
}

function urlValuesOf(query: URLSearchParams): Record<string, string[]> {
  const names = [...new Set(query.keys())].filter((name) => name.startsWith(PREFIX));
  return Object.fromEntries(names.map((name) => [name.slice(PREFIX.length), query.getAll(name)]));
}
