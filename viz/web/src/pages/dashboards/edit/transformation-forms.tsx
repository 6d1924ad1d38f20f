// The forms of the common transformations. Each edits the `options` that Grafana's model has for it.

import type { VNode } from "preact";
import { useId } from "preact/hooks";
import { asNumber, asObject, asObjects, asText, asTexts, isObject, lookUp } from "../../../dashboards/json";
import type { JsonObject } from "../../../dashboards/model";
import { Actions, Button, IconButton, Switch } from "../../../ui/button";
import { FieldRow, SelectField, TextField } from "../../../ui/field";
import { Hint } from "../../../ui/status";
import { nameChoices } from "./field-names";
import { withValue } from "./operations";
import { OptionFields, type OptionSpec } from "./option-field";
import { CALCULATIONS } from "./panel-options";
import { movedUp, replacedAt } from "./step-list";

interface FormProps {
  options: JsonObject;
  /** The fields that reach this step. */
  names: string[];
  onChange(options: JsonObject): void;
}

interface TransformationForm {
  name: string;
  initial?: JsonObject;
  Form(props: FormProps): VNode;
}

const CONDITIONS = {
  greater: ">",
  greaterOrEqual: "≥",
  lower: "<",
  lowerOrEqual: "≤",
  equal: "=",
  notEqual: "≠",
  regex: "Matches",
  isNull: "Is empty",
  isNotNull: "Is not empty",
};
const NEW_FILTER = { config: { id: "greater", options: { value: 0 } } };

export const TRANSFORMATION_FORMS: Record<string, TransformationForm> = {
  organize: { name: "Organize fields", Form: Organize },
  merge: { name: "Merge tables", Form: () => <Hint>Combines the rows that agree in their shared fields.</Hint> },
  joinByField: {
    name: "Join by field",
    Form: formOf((names) => [
      { label: "Field", path: "byField", choices: nameChoices(names, "The time") },
      { label: "Mode", path: "mode", fallback: "outer", choices: { outer: "Outer", inner: "Inner" } },
    ]),
  },
  reduce: { name: "Reduce", initial: { reducers: ["lastNotNull"] }, Form: Reduce },
  groupBy: { name: "Group by", Form: GroupBy },
  filterByValue: {
    name: "Filter by value",
    initial: { type: "include", match: "all", filters: [NEW_FILTER] },
    Form: FilterByValue,
  },
  filterFieldsByName: {
    name: "Filter fields by name",
    Form: formOf(() => [
      { label: "Names to keep", path: "include.names", kind: "list", fallback: "Time, Value" },
      { label: "Pattern to keep", path: "include.pattern", kind: "code" },
    ]),
  },
  calculateField: {
    name: "Add field from calculation",
    initial: { mode: "binary", binary: { operator: "/" } },
    Form: Calculate,
  },
  renameByRegex: {
    name: "Rename by regex",
    Form: formOf(() => [
      { label: "Pattern", path: "regex", kind: "code", fallback: "(.*)" },
      { label: "Replacement", path: "renamePattern", kind: "code", fallback: "$1" },
    ]),
  },
  labelsToFields: {
    name: "Labels to fields",
    Form: formOf(() => [{ label: "Labels to keep", path: "keepLabels", kind: "list", fallback: "all" }]),
  },
  sortBy: { name: "Sort by", Form: SortBy },
  limit: { name: "Limit", Form: formOf(() => [{ label: "Rows", path: "limitField", kind: "number", fallback: "10" }]) },
};

function formOf(specsOf: (names: string[]) => OptionSpec[]): TransformationForm["Form"] {
  return ({ names, ...props }) => <OptionRow specs={specsOf(names)} {...props} />;
}

function OptionRow({ specs, options, onChange }: Omit<FormProps, "names"> & { specs: OptionSpec[] }): VNode {
  return (
    <FieldRow wide>
      <OptionFields specs={specs} object={options} onChange={onChange} />
    </FieldRow>
  );
}

/** A field's name may have dots, so it cannot be part of a path. */
function withEntry(options: JsonObject, table: string, name: string, value: unknown): JsonObject {
  return { ...options, [table]: { ...asObject(options[table]), [name]: value } };
}

function Organize({ options, names, onChange }: FormProps): VNode {
  const entry = (table: string, name: string) => lookUp(asObject(options[table]), name);
  const position = (name: string) => asNumber(entry("indexByName", name)) ?? Number.MAX_SAFE_INTEGER;
  const ordered = [...names].sort((a, b) => position(a) - position(b));
  const moveUp = (index: number) =>
    onChange({ ...options, indexByName: Object.fromEntries(movedUp(ordered, index).map((name, at) => [name, at])) });

  const row = (name: string, index: number) => {
    const isShown = !entry("excludeByName", name);
    return (
      <fieldset key={name} class="field-row" aria-label={`Field ${name}`}>
        <TextField
          label={name}
          placeholder="New name"
          value={asText(entry("renameByName", name))}
          onValue={(text) => onChange(withEntry(options, "renameByName", name, text))}
        />
        <Switch
          label="Show"
          isOn={isShown}
          onToggle={() => onChange(withEntry(options, "excludeByName", name, isShown))}
        />
        <Button aria-label={`Move ${name} up`} disabled={index === 0} onClick={() => moveUp(index)}>
          ↑
        </Button>
      </fieldset>
    );
  };
  return <>{ordered.map(row)}</>;
}

function Reduce({ options, onChange }: FormProps): VNode {
  const chosen = asTexts(options["reducers"] ?? "max");
  const toggle = (id: string) =>
    onChange({ ...options, reducers: chosen.includes(id) ? chosen.filter((other) => other !== id) : [...chosen, id] });
  return (
    <Actions>
      {[...new Set([...Object.keys(CALCULATIONS), ...chosen])].map((id) => (
        <Button key={id} variant="chip" aria-pressed={chosen.includes(id)} onClick={() => toggle(id)}>
          {lookUp(CALCULATIONS, id) ?? id}
        </Button>
      ))}
    </Actions>
  );
}

function GroupBy({ options, names, onChange }: FormProps): VNode {
  const choices = { "": "Leave out", groupby: "Group by", ...CALCULATIONS };
  const select = (name: string) => {
    const { operation, aggregations } = asObject(lookUp(asObject(options["fields"]), name));
    const value = operation === "aggregate" ? asTexts(aggregations).join() : asText(operation);
    const settingOf = (choice: string) =>
      choice === "" || choice === "groupby"
        ? { operation: choice || null, aggregations: [] }
        : { operation: "aggregate", aggregations: choice.split(",") };
    const onValue = (choice: string) => onChange(withEntry(options, "fields", name, settingOf(choice)));
    return <SelectField key={name} label={name} {...{ choices, value, onValue }} />;
  };
  return <>{names.map(select)}</>;
}

function FilterByValue({ options, names, onChange }: FormProps): VNode {
  const filters = asObjects(options["filters"]);
  const setFilters = (next: JsonObject[]) => onChange({ ...options, filters: next });
  const general: OptionSpec[] = [
    { label: "Matching rows", path: "type", fallback: "include", choices: { include: "Keep", exclude: "Remove" } },
    { label: "Must meet", path: "match", fallback: "any", choices: { all: "All conditions", any: "Any condition" } },
  ];
  const condition: OptionSpec[] = [
    { label: "Field", path: "fieldName", choices: nameChoices(names) },
    { label: "Condition", path: "config.id", choices: CONDITIONS },
    { label: "Value", path: "config.options.value" },
  ];
  return (
    <>
      <OptionRow specs={general} options={options} onChange={onChange} />
      {filters.map((filter, index) => (
        <FieldRow key={index} wide>
          <OptionFields
            specs={condition}
            object={filter}
            onChange={(changed) => setFilters(replacedAt(filters, index, changed))}
          />
          <IconButton
            icon="×"
            label={`Remove condition ${index + 1}`}
            onClick={() => setFilters(replacedAt(filters, index))}
          />
        </FieldRow>
      ))}
      <Actions>
        <Button onClick={() => setFilters([...filters, NEW_FILTER])}>Add condition</Button>
      </Actions>
    </>
  );
}

function Calculate({ options, names, onChange }: FormProps): VNode {
  const listId = useId();
  const mode = asText(options["mode"]) || (options["binary"] ? "binary" : "reduceRow");
  const general: OptionSpec[] = [
    { label: "Mode", path: "mode", fallback: mode, choices: { binary: "Two operands", reduceRow: "All fields" } },
    { label: "New field's name", path: "alias" },
    { label: "Replace all fields", path: "replaceFields", kind: "switch" },
  ];
  const operator = {
    label: "Operator",
    path: "binary.operator",
    fallback: "+",
    choices: { "+": "+", "-": "−", "*": "×", "/": "÷" },
  };
  const reducer = { label: "Calculation", path: "reduce.reducer", fallback: "sum", choices: CALCULATIONS };

  // Newer dashboards wrap an operand in an object. Plain text is valid in all versions.
  const operand = (side: string, label: string) => {
    const stored = asObject(options["binary"])[side];
    const value = asText(isObject(stored) ? stored["fixed"] || asObject(stored["matcher"])["options"] : stored);
    const onValue = (text: string) => onChange(withValue(options, `binary.${side}`, text));
    return <TextField placeholder="Field or number" list={listId} {...{ label, value, onValue }} />;
  };
  return (
    <>
      <OptionRow specs={general} options={options} onChange={onChange} />
      {mode === "reduceRow" && <OptionRow specs={[reducer]} options={options} onChange={onChange} />}
      {mode === "binary" && (
        <FieldRow wide>
          {operand("left", "Left")}
          <OptionFields specs={[operator]} object={options} onChange={onChange} />
          {operand("right", "Right")}
          <datalist id={listId}>
            {names.map((name) => (
              <option key={name} value={name} />
            ))}
          </datalist>
        </FieldRow>
      )}
    </>
  );
}

function SortBy({ options, names, onChange }: FormProps): VNode {
  const specs: OptionSpec[] = [
    { label: "Field", path: "field", choices: nameChoices(names) },
    { label: "Descending", path: "desc", kind: "switch" },
  ];
  const [first = {}] = asObjects(options["sort"]);
  return <OptionRow specs={specs} options={first} onChange={(changed) => onChange({ ...options, sort: [changed] })} />;
}
