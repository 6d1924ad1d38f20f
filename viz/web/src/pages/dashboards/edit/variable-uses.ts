// Keeps a dashboard's queries and texts in step with its variables: filters by a label's variable, several values, and
// renames. The queries themselves are rewritten, so the dashboard means the same in Grafana.

import type { Dashboard, Panel, Target, Variable } from "../../../dashboards/model";
import { type Language, languageOf, sourceType } from "../../../dashboards/queries/data-sources";
import { type LabelMatcher, matchersOf, replaceSelectors, type Selector } from "../../../dashboards/queries/selectors";
import { EMPTY_SCOPE, queryText, type VariableScope } from "../../../dashboards/variables";
import { replaceReferences } from "../../../dashboards/variables/interpolate";
import { labelVariable } from "../built-in/panels";

/** A variable that chooses among the values of one label, as the matcher that applies it. */
export interface LabelFilter {
  label: string;
  operator: string;
  /** Such as `$host`. */
  value: string;
}

const HOST_LABEL = "instance";
/** The groups are the label's end, the negation, the string, and the variable's name in each of its 3 spellings. */
const EXACT_MATCHER = /(\w\s*)(!?)=(\s*(["'`])(?:\$(\w+)|\$\{(\w+)\}|\[\[(\w+)\]\])\4)/g;

/** It lists the hosts of the built-in dashboard. */
export function hostVariable(): Variable {
  return { ...labelVariable(HOST_LABEL, "node_memory_MemTotal_bytes"), name: "host" };
}

export function filterOf(variable: Variable): LabelFilter | undefined {
  const label =
    variable.type === "query" && /^\s*label_values\((?:.*,)?\s*(\w+)\s*\)\s*$/s.exec(queryText(variable))?.[1];
  return label ? { label, operator: allowsSeveral(variable) ? "=~" : "=", value: `$${variable.name}` } : undefined;
}

/** The filter of the first variable that chooses hosts. New panels begin with it. */
export function hostFilter(variables: readonly Variable[]): LabelFilter | undefined {
  return variables.map(filterOf).find((filter) => filter?.label === HOST_LABEL);
}

/** Adds the filter to each selector that has no matcher for its label. */
export function withFilter(expr: string, language: Language, { label, operator, value }: LabelFilter): string {
  // `$count` would be read as the name of a metric, so each reference is disguised as a number meanwhile.
  const references: string[] = [];
  const disguised = replaceReferences(expr, (reference) => `0_reference_${references.push(reference) - 1}_`);

  const filtered = replaceSelectors(disguised, language, (selector) => {
    if (matchersOf(selector).some((matcher) => matcher.label === label)) return selector.text;
    const name = selector.text.slice(0, selector.text.length - selector.matchers.length);
    const rest = /^(\{\s*\})?$/.test(selector.matchers) ? "}" : `, ${selector.matchers.slice(1)}`;
    return `${name}{${label}${operator}"${value}"${rest}`;
  });
  return filtered.replace(/0_reference_(\d+)_/g, (text, index) => references[Number(index)] ?? text);
}

/** A variable with several values becomes a regular expression, which `label="$name"` never matches. */
export function withRegexMatchers(expr: string, variables: readonly Variable[]): string {
  const names = variables.filter(allowsSeveral).map(({ name }) => name);
  return expr.replace(EXACT_MATCHER, (matcher, label, negation, literal, _quote, plain, braced, old) =>
    names.includes(plain ?? braced ?? old) ? `${label}${negation || "="}~${literal}` : matcher,
  );
}

export function filterPanel<P extends Partial<Panel>>(panel: P, filter: LabelFilter, scope = EMPTY_SCOPE): P {
  return rewriteQueries(panel, (expr, target, owner) => {
    const type = sourceType([target.datasource, owner.datasource], scope);
    return type === "prometheus" || type === "loki" ? withFilter(expr, languageOf(type, expr), filter) : expr;
  });
}

export interface VariableChange {
  /** Its position in the list. The length of the list adds one. */
  index: number;
  variable: Variable;
  /** Adds its filter to the queries of all panels. */
  filtersPanels: boolean;
}

/** Sets a variable, and changes what refers to it so that it keeps working. */
export function withVariable(original: Dashboard, change: VariableChange, scope: VariableScope): Dashboard {
  const { index, variable, filtersPanels } = change;
  const list = [...(original.templating?.list ?? [])];
  const before = list[index];
  list[index] = variable;

  let dashboard: Dashboard = { ...original, templating: { ...original.templating, list } };
  if (before && before.name !== variable.name) dashboard = renameUses(dashboard, before.name, variable.name);
  if (allowsSeveral(variable) && !(before && allowsSeveral(before))) dashboard = matchSeveral(dashboard, variable);

  const filter = filtersPanels && filterOf(variable);
  return filter
    ? { ...dashboard, panels: dashboard.panels.map((panel) => filterPanel(panel, filter, scope)) }
    : dashboard;
}

/** Removes the panels' matchers whose whole value is the variable, which would match nothing without it. */
export function withoutFilters(panels: readonly Panel[], name: string): Panel[] {
  const isUse = ({ value }: LabelMatcher) => [`$${name}`, `\${${name}}`, `[[${name}]]`].includes(value);
  const strip = (selector: Selector) => {
    const matchers = matchersOf(selector);
    const kept = matchers.filter((matcher) => !isUse(matcher));

    // A selector needs a name or a matcher, and only one that consists of matchers can be written again.
    const rest = matchers.reduce((text, matcher) => text.replace(matcher.text, ""), selector.matchers);
    if (kept.length === matchers.length || /[^{},\s]/.test(rest) || (!selector.name && kept.length === 0))
      return selector.text;
    return selector.name + (kept.length > 0 ? `{${kept.map(({ text }) => text).join(", ")}}` : "");
  };

  // A stream selector of LogQL reads as one of PromQL without a name.
  return panels.map((panel) => rewriteQueries(panel, (expr) => replaceSelectors(expr, "promql", strip)));
}

function allowsSeveral({ multi, includeAll }: Variable): boolean {
  return Boolean(multi || includeAll);
}

/** Any text may refer to a variable, also in a field that Strobe does not know. A repeat has its bare name. */
function renameUses(dashboard: Dashboard, from: string, to: string): Dashboard {
  const rename = (reference: string, name: string) => (name === from ? reference.replace(from, to) : reference);
  return JSON.parse(JSON.stringify(dashboard), (key, value: unknown) => {
    if (typeof value !== "string") return value;
    return key === "repeat" && value === from ? to : replaceReferences(value, rename);
  });
}

/** Rewrites the queries of panels, annotations and other variables. */
function matchSeveral(dashboard: Dashboard, variable: Variable): Dashboard {
  return JSON.parse(JSON.stringify(dashboard), (key, value: unknown) =>
    typeof value === "string" && ["expr", "query", "definition"].includes(key)
      ? withRegexMatchers(value, [variable])
      : value,
  );
}

function rewriteQueries<P extends Partial<Panel>>(
  panel: P,
  rewrite: (expr: string, target: Target, owner: Partial<Panel>) => string,
): P {
  const rewriteTarget = (target: Target) =>
    typeof target.expr === "string" ? { ...target, expr: rewrite(target.expr, target, panel) } : target;
  return {
    ...panel,
    ...(panel.targets && { targets: panel.targets.map(rewriteTarget) }),
    ...(panel.panels && { panels: panel.panels.map((member) => rewriteQueries(member, rewrite)) }),
  };
}
