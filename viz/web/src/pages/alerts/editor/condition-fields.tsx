// The fields of one condition, by its kind.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { type Binding, bindFields, FieldRow, SelectField, TextField } from "../../../ui/field";
import type { ConditionDraft } from "./draft";
import { isPreset, PRESETS } from "./presets";
import { QueryField } from "./query-field";
import { ScopeFields } from "./scope-fields";
import { StoppedFields } from "./stopped-fields";

export const METRIC_LIST_ID = "metric-names";

const SIDES = { above: "above", below: "below" };
const DIRECTIONS = { rises_to: "rise to", falls_to: "fall to" };

export interface ConditionProps {
  condition: ConditionDraft;
  onChange(changes: Partial<ConditionDraft>): void;
}

/** `exceptions` is a field of the whole rule, which stands beside the hosts. */
export function ConditionFields({
  condition,
  onChange,
  exceptions,
}: ConditionProps & { exceptions?: ComponentChildren }) {
  const bind = bindFields(condition, onChange);
  const where = (
    <ScopeFields condition={condition} onChange={onChange}>
      {exceptions}
    </ScopeFields>
  );

  switch (condition.kind) {
    case "threshold":
      return (
        <div key="threshold" class="column">
          <MetricFields {...bind("metric")} />
          <FieldRow>
            <SelectField label="Fires when" choices={SIDES} {...bind("side")} />
            <TextField label="Threshold" {...bind("limit")} />
            <TextField label="Recovery threshold" placeholder="same" {...bind("endsAt")} />
          </FieldRow>
          {where}
        </div>
      );
    case "trend":
      return (
        <div key="trend" class="column">
          <MetricFields {...bind("metric")} />
          <FieldRow>
            <SelectField label="Fires if it will" choices={DIRECTIONS} {...bind("direction")} />
            <TextField label="Value" {...bind("target")} />
          </FieldRow>
          <FieldRow>
            <TextField label="Within" {...bind("within")} />
            <TextField label="Based on the last" placeholder="default" {...bind("basedOn")} />
          </FieldRow>
          {where}
        </div>
      );
    case "anomaly":
      return (
        <div key="anomaly" class="column">
          <TextField label="Metric" placeholder="any" code list={METRIC_LIST_ID} {...bind("scoredMetric")} />
          {where}
          <FieldRow>
            <TextField label="Anomalous metrics per host" placeholder="default" {...bind("series")} />
            <TextField label="Minimum duration" placeholder="default" {...bind("heldFor")} />
          </FieldRow>
          <FieldRow>
            <TextField label="Group hosts by label" placeholder="such as site" {...bind("by")} />
            <TextField label="Share of hosts" placeholder="such as 30%" {...bind("share")} />
          </FieldRow>
        </div>
      );
    case "stopped":
      return <StoppedFields condition={condition} onChange={onChange} />;
    case "firing":
      return <TextField label="Alert name" placeholder="HostLost" {...bind("firing")} />;
    default:
      return (
        <>
          <QueryField label="Expression" language="promql" placeholder="node_load1 > 8" {...bind("expr")} />
          {exceptions}
        </>
      );
  }
}

/** A choice of common metrics, and a query field for any other. */
function MetricFields({ value, onValue }: Binding) {
  const [isCustom, setIsCustom] = useState(!isPreset(value));

  // What was typed is kept while a preset is tried.
  const [typed, setTyped] = useState("");
  const choose = (preset: string) => {
    if (isCustom) setTyped(value);
    setIsCustom(preset === "");
    onValue(preset || (isCustom ? value : typed));
  };
  return (
    <>
      <SelectField
        label="Metric"
        choices={{ ...PRESETS, "": "Another metric…" }}
        value={isCustom ? "" : value}
        onValue={choose}
      />
      {isCustom && (
        <QueryField
          label="Metric or expression"
          language="promql"
          placeholder="node_load1"
          value={value}
          onValue={onValue}
        />
      )}
    </>
  );
}
