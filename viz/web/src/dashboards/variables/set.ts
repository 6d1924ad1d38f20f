// The variables of an open dashboard.
//
// `refresh` and `select` mark variables as pending, together with all that depend on them. A pending variable loads
// once its dependencies have. Variables in a cycle get an error and keep their saved values.

import { computed, type ReadonlySignal, signal } from "@preact/signals";
import { now } from "../../api/clock";
import { timeZone } from "../../app/time-zone";
import type { TimeRange } from "../frame";
import { asText, lookUp } from "../json";
import type { Dashboard, Variable } from "../model";
import { languageOf, sourceType } from "../queries/data-sources";
import { roundInterval } from "../time-range";
import { interpolate, referencedNames } from "./interpolate";
import { AUTO_VALUE, queryOptions, staticOptions } from "./options";
import { type Lookup, labelNames, labelValues, queryText, runVariableQuery } from "./query";
import {
  type AdHocFilter,
  extendScope,
  intervalVariables,
  rangeVariables,
  SCRAPE_INTERVAL_MS,
  type VariableOption,
  type VariableScope,
  type VariableValue,
} from "./scope";
import {
  decodeFilter,
  encodeFilter,
  initialState,
  selectedOptions,
  type VariableState,
  variableValue,
  withFilters,
  withOptions,
} from "./state";

const VARIABLES_MAX = 200;
/** The value of `hide` for a variable without a control. */
const HIDDEN = 2;
/** How often the options are reloaded while the time range slides. */
const RELOAD_MS = 30_000;
/** Constants that each refer to the next twice would otherwise double in length 200 times. */
const TYPED_LENGTH_MAX = 1_000_000;
const TYPES = ["query", "custom", "constant", "textbox", "interval", "datasource", "adhoc", "switch"];

/** Nothing is requested before the first `refresh`. `urlValues` is keyed by name, without `var-`. */
export function createVariables(dashboard: Dashboard, urlValues: Record<string, string[]> = {}): VariableSet {
  return new VariableSet(dashboard, urlValues);
}

export class VariableSet {
  private readonly states = signal<VariableState[]>([]);
  private readonly range = signal<TimeRange>({ fromMs: now() - 3_600_000, toMs: now() });
  private readonly dependencies = new Map<string, string[]>();
  private readonly pending = new Set<string>();
  private readonly requests = new Map<string, AbortController>();
  /** Variables whose selection survives new options, because a URL or a user gave it, or it has been shown. */
  private readonly pinned: Set<string>;
  private loadedRange: TimeRange | undefined;

  readonly list: ReadonlySignal<VariableState[]> = this.states;
  /** False at first and after a selection, until the dependent variables have loaded. */
  readonly isReady = computed(() => this.states.value.every(({ isLoading }) => !isLoading));
  readonly urlValues: ReadonlySignal<Record<string, string[]>> = computed(() => {
    const shown = this.states.value.filter(
      ({ definition }) => definition.type !== "constant" && !definition["skipUrlSync"],
    );
    return Object.fromEntries(shown.map((state) => [state.definition.name, urlValuesOf(state)]));
  });
  private readonly currentScope = computed(() => buildScope(this.dashboard, this.states.value, this.range.value));

  constructor(
    private readonly dashboard: Dashboard,
    urlValues: Record<string, string[]>,
  ) {
    const byName = new Map((dashboard.templating?.list ?? []).map((variable) => [variable.name, variable]));
    const definitions = [...byName.values()].slice(0, VARIABLES_MAX);
    for (const variable of definitions) {
      const names = referencedNames(templateOf(variable));
      this.dependencies.set(
        variable.name,
        [...new Set(names)].filter((name) => name !== variable.name),
      );
    }

    this.pinned = new Set(Object.keys(urlValues));
    this.states.value = definitions.map((variable) => initialState(variable, lookUp(urlValues, variable.name)));
    if (byName.size > VARIABLES_MAX) {
      const error = `Only the first ${VARIABLES_MAX} of ${byName.size} variables are used.`;
      const definition = { name: "…", type: "custom" };
      this.states.value = [...this.states.peek(), { ...initialState(definition, []), error, isLoading: false }];
    }
  }

  /** The current values. A component that calls it is rendered again when they change. */
  scope(extra?: Record<string, string | VariableOption>): VariableScope {
    return extra ? extendScope(this.currentScope.value, extra) : this.currentScope.value;
  }

  /** The options that a row or panel is repeated for. */
  repeatOptions(name: string): VariableOption[] {
    const state = this.states.value.find(({ definition }) => definition.name === name);
    return state ? selectedOptions(state) : [];
  }

  /** Sets the time range. It is cheap to call every second. */
  refresh(range: TimeRange, isForced = false): void {
    const before = this.range.peek();
    if (before.fromMs !== range.fromMs || before.toMs !== range.toMs) this.range.value = range;

    const loaded = this.loadedRange;
    const movedMs = loaded
      ? Math.max(
          Math.abs(range.fromMs - loaded.fromMs),
          Math.abs(range.toMs - loaded.toMs),
          (range.refreshedAtMs ?? 0) - (loaded.refreshedAtMs ?? 0),
        )
      : Infinity;
    if (!isForced && (movedMs < RELOAD_MS || (loaded && movedMs < 2 * RELOAD_MS && this.pending.size > 0))) return;
    this.loadedRange = range;

    // Empty lists are retried too, so that a dashboard that was opened before its first data recovers.
    const isDue = ({ definition, options, error, selected }: VariableState): boolean =>
      definition["refresh"] === 2 || error !== null || options.length <= 1 || selected[0] === AUTO_VALUE;
    const due = this.states.peek().filter((state) => !loaded || isForced || isDue(state));
    this.reload(due.map(({ definition }) => definition.name));
  }

  select(name: string, values: string[]): void {
    const state = this.find(name);
    if (!state) return;
    if (state.definition.type === "adhoc") {
      this.setFilters(name, values.filter(Boolean).map(decodeFilter));
      return;
    }

    const chosen = initialState(state.definition, values).selected;
    const selected = chosen.length > 0 ? chosen : state.options.slice(0, 1).map(({ value }) => value);
    if (JSON.stringify(selected) === JSON.stringify(state.selected)) return;

    // One update, so that no panel queries the new value together with outdated dependent ones.
    const dependents = this.dependentsOf([name]);
    dependents.delete(name);
    for (const dependent of dependents) this.pinned.delete(dependent);
    this.pinned.add(name);
    this.states.value = this.states.peek().map((one) => {
      if (one === state) return { ...one, selected };
      return dependents.has(one.definition.name) ? { ...one, isLoading: true } : one;
    });
    this.reload([...dependents]);
  }

  setFilters(name: string, filters: AdHocFilter[]): void {
    this.update(name, (state) => withFilters(state, filters));
  }

  /** The labels that an ad hoc variable can filter by. */
  async filterKeys(name: string): Promise<string[]> {
    return (await labelNames("", this.filterLookup(name))).values;
  }

  async filterValues(name: string, key: string): Promise<string[]> {
    return (await labelValues(key, "", this.filterLookup(name))).values;
  }

  /** Cancels the requests that are running. */
  dispose(): void {
    for (const request of this.requests.values()) request.abort();
    this.requests.clear();
    this.pending.clear();
  }

  private reload(names: string[]): void {
    for (const name of this.dependentsOf(names)) {
      this.requests.get(name)?.abort();
      this.requests.delete(name);
      if (this.dependencies.has(name)) this.pending.add(name);
    }
    if (this.loadedRange) this.loadPending();
  }

  private loadPending(): void {
    for (const name of this.pending) {
      const isBlocked = this.dependencies.get(name)!.some((dependency) => this.pending.has(dependency));
      if (!isBlocked && !this.requests.has(name)) void this.load(name);
    }
    if (this.requests.size > 0 || this.pending.size === 0) return;

    // Nothing can start, so the rest is in a cycle or waits for one.
    const cycle = [...this.pending].filter((name) => {
      const dependents = this.dependentsOf([name]);
      return this.dependencies.get(name)!.some((dependency) => dependents.has(dependency));
    });
    for (const name of cycle)
      this.finish(name, (state) => ({ ...state, error: `These variables depend on each other: ${cycle.join(", ")}.` }));
    this.loadPending();
  }

  private async load(name: string): Promise<void> {
    const request = new AbortController();
    this.requests.set(name, request);
    const { definition } = this.find(name)!;
    let change: (state: VariableState) => VariableState;
    try {
      const lookup = { range: this.range.peek(), signal: request.signal };
      const { options, warnings } = await loadOptions(definition, this.currentScope.peek(), lookup);
      change = (state) => {
        const isComputed = queryText(definition).trim().startsWith("query_result");
        const next = withOptions(state, options, this.pinned.has(name) && !isComputed);
        return {
          ...next,
          error: null,
          warning: [...new Set([next.warning, ...warnings])].filter(Boolean).join(" ") || null,
        };
      };
    } catch (error) {
      change = (state) => ({
        ...(state.selected.length > 0 ? state : withOptions(state, [], true)),
        error: (error as Error).message,
      });
    }
    if (request.signal.aborted) return;

    this.finish(name, change);
    this.loadPending();
  }

  private finish(name: string, change: (state: VariableState) => VariableState): void {
    this.requests.delete(name);
    this.pending.delete(name);
    this.update(name, (state) => ({ ...change(state), isLoading: false }));

    // When a host stops reporting, the page must not switch to another one by itself. But a hidden variable follows
    // its query, since nobody could correct it.
    const { definition, error, options } = this.find(name)!;
    if (definition.hide === HIDDEN) this.pinned.delete(name);
    else if (error === null && options.length > 0) this.pinned.add(name);
  }

  /** Includes `names`. */
  private dependentsOf(names: string[]): Set<string> {
    const found = new Set(names);
    for (const name of found) {
      for (const [other, dependencies] of this.dependencies) if (dependencies.includes(name)) found.add(other);
    }
    return found;
  }

  private filterLookup(name: string): Lookup {
    const type = sourceType([this.find(name)?.definition["datasource"]], this.currentScope.peek());
    return { language: languageOf(type, ""), range: this.range.peek(), signal: new AbortController().signal };
  }

  private find(name: string): VariableState | undefined {
    return this.states.peek().find(({ definition }) => definition.name === name);
  }

  private update(name: string, change: (state: VariableState) => VariableState): void {
    this.states.value = this.states.peek().map((state) => (state.definition.name === name ? change(state) : state));
  }
}

async function loadOptions(
  definition: Variable,
  scope: VariableScope,
  lookup: Omit<Lookup, "language">,
): Promise<{ options: VariableOption[]; warnings: string[] }> {
  if (!TYPES.includes(definition.type)) throw new Error(`Variables of type "${definition.type}" are not supported.`);
  if (definition.type !== "query") return { options: staticOptions(definition, scope), warnings: [] };

  const { values, warnings } = await runVariableQuery(definition, scope, lookup);
  return { options: queryOptions(definition, values, scope), warnings };
}

/** All the text in which a variable can refer to others. */
function templateOf(variable: Variable): string {
  if (variable.type === "datasource") return "";
  return [variable.type === "query" ? queryText(variable) : variable["query"], variable["regex"], variable["allValue"]]
    .map(asText)
    .join(" ");
}

function urlValuesOf({ definition, selected, filters }: VariableState): string[] {
  if (definition.type !== "adhoc") return selected;

  // An empty parameter says that the saved filters were removed.
  const hasSavedFilters = Array.isArray(definition["filters"]) && definition["filters"].length > 0;
  return filters.length === 0 && hasSavedFilters ? [""] : filters.map(encodeFilter);
}

function buildScope(dashboard: Dashboard, states: VariableState[], range: TimeRange): VariableScope {
  // A panel's queries replace this interval with their own.
  const intervalMs = Math.max(SCRAPE_INTERVAL_MS, roundInterval((range.toMs - range.fromMs) / 1000));
  const builtIn = extendScope(
    { values: new Map(), filters: [] },
    {
      ...rangeVariables(range),
      ...intervalVariables(intervalMs, SCRAPE_INTERVAL_MS),
      __dashboard: dashboard.title,
      "__dashboard.uid": asText(dashboard.uid),
      __org: "1",
      "__org.name": "Strobe",
      __timezone: timeZone.value,
    },
  );
  const values = new Map<string, VariableValue>(builtIn.values);
  for (const state of states) values.set(state.definition.name, variableValue(state, range));

  // What an author typed may refer to other variables, as a custom All value of `$cluster-.*` does.
  const scope: VariableScope = { values, filters: [], dashboard };
  for (const { definition } of states) {
    const variable = values.get(definition.name)!;
    const isTyped = variable.isVerbatim || definition.type === "constant" || definition.type === "textbox";
    if (!isTyped || !variable.values[0]?.includes("$")) continue;
    values.set(definition.name, {
      ...variable,
      values: [interpolate(variable.values[0], scope, "pipe").slice(0, TYPED_LENGTH_MAX)],
    });
  }

  const filters = states.flatMap(({ definition, filters }) => {
    const language = languageOf(sourceType([definition["datasource"]], scope), "");
    return filters.map((filter) => ({ ...filter, language }));
  });
  return { ...scope, filters };
}
