// The editor of a panel's overrides: which fields each one matches, and what it sets. What has no control is kept.

import type { VNode } from "preact";
import { UNIT_CHOICES } from "../../../charts/fields/units";
import { asObject, asObjects, asText, lookUp } from "../../../dashboards/json";
import type { JsonObject } from "../../../dashboards/model";
import { refIdsOf } from "../../../dashboards/upgrade";
import { Actions, Button, IconButton } from "../../../ui/button";
import { FieldRow, SelectField } from "../../../ui/field";
import { Menu } from "../../../ui/popover";
import { Hint } from "../../../ui/status";
import { ColorField } from "./color-dialog";
import { nameChoices, type StepEditorProps, useFieldNames } from "./field-names";
import { withValue } from "./operations";
import { OptionFields, type OptionSpec } from "./option-field";
import { DRAW_STYLES } from "./panel-options";
import { replacedAt, StepList } from "./step-list";

interface PartProps {
  object: JsonObject;
  onChange(object: JsonObject): void;
}

const MATCHERS = { byName: "Name", byRegexp: "Regular expression", byFrameRefID: "Query", byType: "Type" };
const SERIES = ["timeseries", "graph"];
const TABLE = ["table"];

// biome-ignore format: one line per property
const PROPERTIES: Record<string, Omit<OptionSpec, "path"> & { path?: string; initial?: unknown }> = {
  displayName: { label: "Display name" },
  color: { label: "Colour", initial: { mode: "fixed", fixedColor: "red" } },
  unit: { label: "Unit", choices: { "": "None", ...UNIT_CHOICES } },
  decimals: { label: "Decimals", kind: "number" },
  min: { label: "Minimum", kind: "number" },
  max: { label: "Maximum", kind: "number" },
  "custom.axisPlacement": { label: "Axis", types: SERIES, initial: "right", choices: { left: "Left", right: "Right", hidden: "Hidden" } },
  "custom.drawStyle": { label: "Style", types: SERIES, initial: "line", choices: DRAW_STYLES },
  "custom.lineWidth": { label: "Line width", types: SERIES, kind: "number" },
  "custom.fillOpacity": { label: "Fill opacity (0–100)", types: SERIES, kind: "number" },
  "custom.transform": { label: "Transform", types: SERIES, initial: "negative-Y", choices: { "negative-Y": "Below the axis", constant: "Constant" } },
  "custom.hideFrom": { label: "Hide the series", types: SERIES, path: "value.viz", kind: "switch", initial: { viz: true, legend: false, tooltip: false } },
  "custom.hidden": { label: "Hide the column", types: TABLE, kind: "switch", initial: true },
  "custom.width": { label: "Column width", types: TABLE, kind: "number" },
  "custom.cellOptions": { label: "Cell type", types: TABLE, path: "value.type", initial: { type: "color-text" }, choices: { auto: "Text", "color-text": "Coloured text", "color-background": "Coloured background", gauge: "Gauge" } },
};

export function OverridesEditor(props: StepEditorProps): VNode {
  const { panel, onChange } = props;
  const overrides = asObjects(panel.fieldConfig?.overrides);
  const setOverrides = (next: JsonObject[]) => onChange(withValue(panel, "fieldConfig.overrides", next));
  const operands: Record<string, Omit<OptionSpec, "path">> = {
    byName: { label: "Field", choices: nameChoices(useFieldNames(props).at(-1)!) },
    byRegexp: { label: "Pattern", kind: "code", fallback: "/errors/" },
    byFrameRefID: { label: "Query", choices: nameChoices(refIdsOf(asObjects(panel.targets))) },
    byType: { label: "Field type", choices: nameChoices(["number", "string", "time"]) },
  };

  const form = (override: JsonObject, onOverride: PartProps["onChange"]) => {
    const matcherId = asText(asObject(override["matcher"])["id"]);
    const operand = lookUp(operands, matcherId);
    return (
      <>
        <FieldRow wide>
          <SelectField
            label="Match by"
            choices={MATCHERS}
            value={matcherId}
            onValue={(id) => onOverride({ ...override, matcher: { id } })}
          />
          {operand && (
            <OptionFields
              key={matcherId}
              specs={[{ ...operand, path: "matcher.options" }]}
              object={override}
              onChange={onOverride}
            />
          )}
        </FieldRow>
        <Properties panelType={panel.type} object={override} onChange={onOverride} />
      </>
    );
  };
  return (
    <>
      <StepList steps={overrides} titleOf={(_, index) => `Override ${index + 1}`} onChange={setOverrides}>
        {form}
      </StepList>
      <Actions>
        <Button onClick={() => setOverrides([...overrides, { matcher: { id: "byName" }, properties: [] }])}>
          Add override
        </Button>
        <Hint>An override changes the options of some series or columns. A later one wins.</Hint>
      </Actions>
    </>
  );
}

function Properties({ panelType, object, onChange }: PartProps & { panelType: string }): VNode {
  const list = asObjects(object["properties"]);
  const setList = (properties: JsonObject[]) => onChange({ ...object, properties });
  const unused = () =>
    Object.entries(PROPERTIES)
      .filter(([id, { types }]) => (!types || types.includes(panelType)) && !list.some((one) => one["id"] === id))
      .map(([id, { label, initial }]) => ({ label, onSelect: () => setList([...list, { id, value: initial }]) }));

  const row = (property: JsonObject, index: number) => {
    const id = asText(property["id"]);
    return (
      <FieldRow key={`${index} ${id}`}>
        <div class="grow">
          <Property object={property} onChange={(changed) => setList(replacedAt(list, index, changed))} />
        </div>
        <IconButton
          icon="×"
          label={`Remove ${lookUp(PROPERTIES, id)?.label ?? id}`}
          onClick={() => setList(replacedAt(list, index))}
        />
      </FieldRow>
    );
  };
  return (
    <>
      {list.map(row)}
      <Menu class="action dropdown" button="Add property" items={unused} />
    </>
  );
}

function Property({ object, onChange }: PartProps): VNode {
  const id = asText(object["id"]);
  const known = lookUp(PROPERTIES, id);
  if (!known) return <Hint>{id} can be changed in the JSON.</Hint>;
  if (id === "color") {
    const setColor = (fixedColor: string) =>
      onChange({ id, value: fixedColor ? { mode: "fixed", fixedColor } : undefined });
    return <ColorField value={asText(asObject(object["value"])["fixedColor"])} onValue={setColor} />;
  }

  const { types: _, ...spec } = known;
  return <OptionFields specs={[{ path: "value", ...spec }]} object={object} onChange={onChange} />;
}
