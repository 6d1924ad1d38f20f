// The editor of a panel's thresholds: a base colour, and the values from which other colours apply.

import type { VNode } from "preact";
import { DEFAULT_THRESHOLDS } from "../../../charts/fields/apply";
import { isSameJson } from "../../../dashboards/json";
import type { FieldConfig, Panel } from "../../../dashboards/model";
import { Actions, Button } from "../../../ui/button";
import { FieldRow, SelectField } from "../../../ui/field";
import { withValue } from "./operations";
import { OptionField } from "./option-field";
import { COLORS } from "./panel-options";

type Step = NonNullable<NonNullable<FieldConfig["thresholds"]>["steps"]>[number];

const BASE: Step = { value: null, color: "green" };

export function ThresholdsEditor({ panel, onChange }: { panel: Panel; onChange(panel: Panel): void }): VNode {
  // A panel without thresholds is drawn with Grafana's, so those are shown.
  const { thresholds } = { thresholds: DEFAULT_THRESHOLDS, ...panel.fieldConfig?.defaults } as FieldConfig;
  const steps = Array.isArray(thresholds?.steps) && thresholds.steps.length > 0 ? thresholds.steps : [BASE];
  const setSteps = (next: Step[]) =>
    onChange(withValue(panel, "fieldConfig.defaults.thresholds", { mode: "absolute", ...thresholds, steps: next }));
  const change = (index: number, fields: Partial<Step>) =>
    setSteps(steps.map((step, at) => (at === index ? { ...step, ...fields } : step)));

  return (
    <>
      {steps.map((step, index) => (
        <FieldRow key={index}>
          {index > 0 && (
            <OptionField
              spec={{ label: `Threshold ${index}`, path: "value", kind: "number" }}
              value={step.value ?? undefined}
              onValue={(value) => change(index, { value: (value as number | undefined) ?? null })}
            />
          )}
          <SelectField
            label={index === 0 ? "Base colour" : `Colour ${index}`}
            choices={COLORS}
            value={step.color}
            onValue={(color) => change(index, { color })}
          />
          {index > 0 && (
            <Button
              aria-label={`Remove threshold ${index}`}
              onClick={() => setSteps(steps.filter((it) => it !== step))}
            >
              ×
            </Button>
          )}
        </FieldRow>
      ))}
      <Actions>
        <Button onClick={() => setSteps([...steps, { value: (steps.at(-1)!.value ?? 70) + 10, color: "red" }])}>
          Add threshold
        </Button>
      </Actions>
    </>
  );
}

/** The model wants ascending steps. They are sorted only now, since rows must not move while somebody types. */
export function withSortedThresholds(panel: Panel, before: Panel): Panel {
  const steps = panel.fieldConfig?.defaults?.thresholds?.steps;
  const isEdited = !isSameJson(steps, before.fieldConfig?.defaults?.thresholds?.steps);
  if (!isEdited || !Array.isArray(steps) || steps.length < 2) return panel;
  const upper = steps.slice(1).filter((step) => typeof step?.value === "number");
  upper.sort((a, b) => a.value! - b.value!);
  return withValue(panel, "fieldConfig.defaults.thresholds.steps", [steps[0], ...upper]);
}
