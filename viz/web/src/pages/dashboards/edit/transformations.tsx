// The editor of a panel's transformations. One without a form can still be moved, turned off and removed.

import type { VNode } from "preact";
import { asObject, asObjects, asText, lookUp } from "../../../dashboards/json";
import type { JsonObject } from "../../../dashboards/model";
import { Actions, Switch } from "../../../ui/button";
import { Menu } from "../../../ui/popover";
import { Hint } from "../../../ui/status";
import { type StepEditorProps, useFieldNames } from "./field-names";
import { withValue } from "./operations";
import { StepList } from "./step-list";
import { TRANSFORMATION_FORMS } from "./transformation-forms";

export function TransformationsEditor(props: StepEditorProps): VNode {
  const { panel, onChange } = props;
  const names = useFieldNames(props);
  const steps = asObjects(panel.transformations);
  const setSteps = (next: JsonObject[]) => onChange(withValue(panel, "transformations", next));
  const kinds = () =>
    Object.entries(TRANSFORMATION_FORMS).map(([id, { name, initial = {} }]) => ({
      label: name,
      onSelect: () => setSteps([...steps, { id, options: initial }]),
    }));

  const form = (step: JsonObject, onStep: (step: JsonObject) => void, index: number) => {
    const Form = kindOf(step)?.Form;
    const isOn = !step["disabled"];
    return (
      <>
        {Form ? (
          <Form
            options={asObject(step["options"])}
            names={names[index]!}
            onChange={(options) => onStep({ ...step, options })}
          />
        ) : (
          <Hint>Its options can be changed in the JSON.</Hint>
        )}
        <Switch label="Enabled" isOn={isOn} onToggle={() => onStep(withValue(step, "disabled", isOn || undefined))} />
      </>
    );
  };
  return (
    <>
      <StepList
        steps={steps}
        titleOf={(step, index) => `${index + 1}. ${kindOf(step)?.name ?? asText(step["id"])}`}
        onChange={setSteps}
      >
        {form}
      </StepList>
      <Actions>
        <Menu class="action dropdown" button="Add transformation" items={kinds} />
        <Hint>Transformations reshape the results of the queries, in order.</Hint>
      </Actions>
    </>
  );
}

function kindOf({ id }: JsonObject) {
  return lookUp(TRANSFORMATION_FORMS, id === "seriesToColumns" ? "joinByField" : asText(id));
}
