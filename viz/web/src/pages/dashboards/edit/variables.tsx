// The editor of a dashboard's variables. Each shows the values that it currently has.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { currentQuery, replaceQuery } from "../../../app/router";
import { isSameJson } from "../../../dashboards/json";
import type { Dashboard, Variable } from "../../../dashboards/model";
import type { Language } from "../../../dashboards/queries/data-sources";
import { queryText, type VariableSet } from "../../../dashboards/variables";
import { Actions, Button, Switch } from "../../../ui/button";
import { FormDialog, openDialog } from "../../../ui/dialog";
import { SelectField, TextField } from "../../../ui/field";
import { counted } from "../../../ui/format";
import { Hint } from "../../../ui/status";
import { DATA_SOURCES } from "../languages";
import { valueAt, withValue } from "./operations";
import { OptionFields, type OptionSpec } from "./option-field";
import { filterOf, hostFilter, hostVariable, type VariableChange, withoutFilters, withVariable } from "./variable-uses";

interface VariablesEditorProps {
  dashboard: Dashboard;
  variables: VariableSet;
  onChange(dashboard: Dashboard): void;
}

const PREVIEW_COUNT = 8;
const TYPES = {
  query: "Query",
  custom: "Custom list",
  textbox: "Text box",
  constant: "Constant",
  interval: "Interval",
  adhoc: "Ad hoc filters",
};
const QUERY_FIELDS: Record<string, { label: string; help: string }> = {
  query: { label: "Query", help: "For example: label_values(up, instance)" },
  custom: { label: "Values", help: "Comma-separated." },
  textbox: { label: "Default value", help: "" },
  constant: { label: "Value", help: "" },
  interval: { label: "Intervals", help: "For example: 1m,10m,1h" },
};
const LISTS = ["query", "custom"];
const IDENTITY: OptionSpec[] = [
  { label: "Name", path: "name", kind: "code" },
  { label: "Label", path: "label" },
  { label: "Type", path: "type", choices: TYPES },
];
const DETAILS: OptionSpec[] = [
  { label: "Regular expression", path: "regex", kind: "code", types: ["query"], help: "Keeps the values that match." },
  {
    label: "Show",
    path: "hide",
    kind: "number",
    fallback: "0",
    choices: { 0: "Label and value", 1: "Value", 2: "Nothing" },
  },
  { label: "Allow several values", path: "multi", kind: "switch", types: LISTS },
  { label: "Offer All", path: "includeAll", kind: "switch", types: LISTS },
];

export function VariablesEditor({ dashboard, variables, onChange }: VariablesEditorProps): VNode {
  const list = dashboard.templating?.list ?? [];
  const setList = (next: Variable[]) => onChange(withValue(dashboard, "templating.list", next));
  const edit = (first: VariableChange) => {
    const takenNames = list.filter((other) => other !== first.variable).map(({ name }) => name);
    const apply = (change: VariableChange) => {
      onChange(withVariable(dashboard, change, variables.scope()));
      keepSelection(first.variable.name, change.variable.name);
    };
    openDialog(<VariableDialog first={first} takenNames={takenNames} onApply={apply} />);
  };
  const add = (variable: Variable, filtersPanels: boolean) => edit({ index: list.length, variable, filtersPanels });
  const remove = (variable: Variable) => {
    const without = withValue(
      dashboard,
      "templating.list",
      list.filter((other) => other !== variable),
    );
    const unfiltered = { ...without, panels: withoutFilters(without.panels, variable.name) };
    if (isSameJson(without, unfiltered)) onChange(without);
    else
      openDialog(
        <RemoveDialog name={variable.name} onRemove={(unfilters) => onChange(unfilters ? unfiltered : without)} />,
      );
  };
  const moveUp = (index: number) =>
    setList([...list.slice(0, index - 1), list[index]!, list[index - 1]!, ...list.slice(index + 1)]);

  return (
    <>
      {list.length === 0 && (
        <Hint>A variable adds a selector to the dashboard. Queries and titles use it as $name.</Hint>
      )}
      <ul class="entries">
        {list.map((variable, index) => (
          <li key={variable.name} class="entry">
            <div class="entry-main">
              <b>${variable.name}</b>
              <Hint>{describe(variable, variables)}</Hint>
            </div>
            <Actions>
              {index > 0 && (
                <Button aria-label={`Move up ${variable.name}`} onClick={() => moveUp(index)}>
                  Move up
                </Button>
              )}
              <Button
                aria-label={`Edit ${variable.name}`}
                onClick={() => edit({ index, variable, filtersPanels: false })}
              >
                Edit
              </Button>
              <Button aria-label={`Remove ${variable.name}`} onClick={() => remove(variable)}>
                Remove
              </Button>
            </Actions>
          </li>
        ))}
      </ul>
      <Actions>
        {!hostFilter(list) && <Button onClick={() => add(hostVariable(), true)}>Add host variable</Button>}
        <Button onClick={() => add({ name: "", type: "query", refresh: 1, sort: 1 }, false)}>Add variable</Button>
      </Actions>
    </>
  );
}

/** The URL has the chosen values under the variable's name. The old name stays there, for Undo and Cancel. */
function keepSelection(from: string, to: string): void {
  const values = currentQuery().getAll(`var-${from}`);
  if (from === to || values.length === 0) return;
  const others = [...currentQuery()].filter(([name]) => name !== `var-${to}`);
  replaceQuery(new URLSearchParams([...others, ...values.map((value) => [`var-${to}`, value])]));
}

function describe({ name, type }: Variable, variables: VariableSet): string {
  const state = variables.list.value.find(({ definition }) => definition.name === name);
  if (!state?.options.length || state.error) return state?.error || type;
  const texts = state.options.slice(0, PREVIEW_COUNT).map(({ text }) => text);
  return `${type} · ${counted(state.options.length, "value")}: ${texts.join(", ")}${state.options.length > PREVIEW_COUNT ? ", …" : ""}`;
}

function RemoveDialog({ name, onRemove }: { name: string; onRemove(unfilters: boolean): void }): VNode {
  const [unfilters, setUnfilters] = useState(true);
  return (
    <FormDialog title={`Remove $${name}?`} verb="Remove" onSubmit={async () => onRemove(unfilters)}>
      <p>Panels that still filter by it will find nothing.</p>
      <Switch label="Remove its filters from the queries" isOn={unfilters} onToggle={() => setUnfilters(!unfilters)} />
    </FormDialog>
  );
}

interface VariableDialogProps {
  first: VariableChange;
  takenNames: string[];
  onApply(change: VariableChange): void;
}

function VariableDialog({ first, takenNames, onApply }: VariableDialogProps): VNode {
  const [draft, setDraft] = useState(first.variable);
  const [filtersPanels, setFiltersPanels] = useState(first.filtersPanels);
  const queryField = QUERY_FIELDS[draft.type];
  const filter = filterOf(draft);

  const setQuery = (text: string) => {
    const path = typeof valueAt(draft, "query.query") === "string" ? "query.query" : "query";

    // The saved options came from the former query. A saved choice that the new one lacks is dropped on loading.
    const current = draft.type === "textbox" || draft.type === "constant" ? { current: {} } : {};
    setDraft({ ...withValue(draft, path, text), definition: text, options: [], ...current });
  };
  const submit = async () => {
    const isNewName = draft.name !== first.variable.name || !draft.name;
    if (isNewName && !/^(?!__)\w+$/.test(draft.name ?? ""))
      throw new Error("Name: Use letters, digits and _, and do not start with __.");
    if (takenNames.includes(draft.name)) throw new Error(`Name: There is already a variable named ${draft.name}.`);
    onApply({ index: first.index, variable: draft, filtersPanels });
  };

  return (
    <FormDialog title="Variable" verb="Apply" onSubmit={submit}>
      <OptionFields specs={IDENTITY} object={draft} onChange={setDraft} />
      {["query", "adhoc"].includes(draft.type) && (
        <SelectField
          label="Data"
          choices={{ promql: "Metrics", logql: "Logs" }}
          value={valueAt(draft, "datasource.type") === "loki" ? "logql" : "promql"}
          onValue={(language) => setDraft({ ...draft, datasource: DATA_SOURCES[language as Language] })}
        />
      )}
      {queryField && <TextField {...queryField} code value={queryText(draft)} onValue={setQuery} />}
      <OptionFields specs={DETAILS} object={draft} onChange={setDraft} />
      {filter && (
        <Switch
          label={`Filter the queries of all panels by ${filter.label}`}
          isOn={filtersPanels}
          onToggle={() => setFiltersPanels(!filtersPanels)}
        />
      )}
    </FormDialog>
  );
}
