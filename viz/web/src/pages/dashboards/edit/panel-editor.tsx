// The editor of one panel: a live preview, its queries, its options and its JSON.

import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { UNIT_CHOICES } from "../../../charts/fields/units";
import { type PanelEnvironment, PanelFrame } from "../../../charts/panel-frame";
import { usePanelModule } from "../../../charts/panel-module";
import { PANEL_TYPES } from "../../../charts/panels/registry";
import type { JsonObject, Panel } from "../../../dashboards/model";
import { upgradeDashboard } from "../../../dashboards/upgrade";
import { Actions, Button } from "../../../ui/button";
import { RadioGroup, SelectField } from "../../../ui/field";
import { Hint } from "../../../ui/status";
import { useDebounced } from "../../../ui/use-debounced";
import { colorPicker } from "../pick-color";
import { firstRepeat } from "../view/grid";
import { JsonEditor } from "./json-editor";
import { firstProblem, OptionFields, optionsOf } from "./option-field";
import { OverridesEditor } from "./overrides";
import * as options from "./panel-options";
import { PROPOSED_FIELDS, untouchedFields, withProposals } from "./proposals";
import { languageOfTarget, Queries } from "./queries";
import { ThresholdsEditor, withSortedThresholds } from "./thresholds";
import { TransformationsEditor } from "./transformations";

interface PanelEditorProps {
  panel: Panel;
  /** The panel as it was when this editor opened. */
  before: Panel;
  /** The dashboard does not have the panel yet. */
  isNew: boolean;
  environment: PanelEnvironment;
  onChange(panel: Panel): void;
  onApply(panel: Panel): void;
  onCancel(): void;
}

const TABS = { queries: "Queries", transformations: "Transformations", overrides: "Overrides", json: "JSON" };
const TYPING_MS = 400;
const UNIT = { label: "Unit", path: "fieldConfig.defaults.unit", choices: { "": "None", ...UNIT_CHOICES } };

export function PanelEditor(props: PanelEditorProps): VNode {
  const { panel, before, environment, onApply, onCancel } = props;
  const onChange = useProposals(props);
  const [tab, setTab] = useState("queries");
  const preview = useDebounced(panel, TYPING_MS);
  const isStatic = usePanelModule(panel.type).module?.isStatic;
  const heading = useRef<HTMLHeadingElement>(null);
  useLayoutEffect(() => heading.current?.focus(), []);

  const applyJson = (json: JsonObject) => {
    if (typeof json["type"] !== "string" || json["type"] === "row") throw new Error("The panel needs a type.");
    onChange({ ...upgradeDashboard({ panels: [json] }).panels[0]!, id: panel.id, gridPos: panel.gridPos });
  };
  const [isRefused, setIsRefused] = useState(false);
  const problem = firstProblem(options.TIME_OPTIONS, { before, after: panel });
  const apply = () => (problem ? setIsRefused(true) : onApply(withSortedThresholds(panel, before)));
  const run = () => {
    environment.reloadCount.value += 1;
  };

  return (
    <div class="panel-editor">
      <div class="controls">
        <h2 ref={heading} tabIndex={-1}>
          Edit panel
        </h2>
        <p class="form-error" role="alert">
          {(isRefused && problem) || null}
        </p>
        <Actions end>
          <Button onClick={onCancel}>Cancel</Button>
          <Button variant="primary" onClick={apply}>
            Apply
          </Button>
        </Actions>
      </div>
      <div class="column">
        <div class="panel-preview">
          <PanelFrame
            panel={preview}
            onPickColor={colorPicker(panel, onChange)}
            environment={environment}
            repeated={firstRepeat(preview, environment.variables)}
          />
        </div>
        <RadioGroup label="Part of the panel" value={tab} onValue={setTab} choices={TABS} />
        {tab === "json" && <JsonEditor label="Panel JSON" value={panel} onChange={applyJson} />}
        {tab === "transformations" && !isStatic && <TransformationsEditor {...{ panel, environment, onChange }} />}
        {tab === "overrides" && !isStatic && <OverridesEditor {...{ panel, environment, onChange }} />}
        {tab !== "json" && isStatic && <Hint>This type of panel has no queries.</Hint>}
        {tab === "queries" && !isStatic && (
          <Queries panel={panel} variables={environment.variables} onChange={onChange} onRun={run} />
        )}
      </div>
      <Options panel={panel} environment={environment} onChange={onChange} />
    </div>
  );
}

/** Returns an `onChange` that also updates those of a new panel's title and units that the user has never set. */
function useProposals({ panel, before, isNew, environment, onChange }: PanelEditorProps): (panel: Panel) => void {
  const fields = useRef(isNew ? untouchedFields(PROPOSED_FIELDS, before, panel) : []);
  return (next) => {
    fields.current = untouchedFields(fields.current, panel, next);
    if (fields.current.length === 0) return onChange(next);
    onChange(withProposals(next, fields.current, (target) => languageOfTarget(target, next, environment.variables)));
  };
}

function Options({
  panel,
  environment,
  onChange,
}: Pick<PanelEditorProps, "panel" | "environment" | "onChange">): VNode {
  const { module } = usePanelModule(panel.type);
  const current = Object.entries(PANEL_TYPES).filter(([, { isCurrent }]) => isCurrent);
  const isCurrent = current.some(([type]) => type === panel.type);
  const hasValues = isCurrent && !module?.isStatic && panel.type !== "logs";
  const fields = { object: panel, onChange };

  // Trying another type and going back loses nothing. Units and thresholds of an old type are converted first.
  const optionsByType = useRef(new Map<string, Panel["options"]>()).current;
  const setType = (type: string) => {
    const upgraded = module?.upgrade?.(panel) ?? panel;
    optionsByType.set(panel.type, panel.options);
    onChange(options.withType(upgraded, type, optionsByType.get(type)));
  };
  return (
    <div class="sheet option-groups">
      <Group title="Panel">
        <SelectField
          label="Type"
          value={panel.type}
          onValue={setType}
          choices={Object.fromEntries(current.map(([type, { name }]) => [type, name]))}
        />
        <OptionFields specs={options.GENERAL_OPTIONS} {...fields} />
        {!isCurrent && module?.upgrade && (
          <>
            <Hint>This is an older type of panel. Convert it to set its options here.</Hint>
            <Button onClick={() => onChange(module.upgrade!(panel))}>Convert</Button>
          </>
        )}
      </Group>
      {hasValues && (
        <Group title="Values">
          <OptionFields specs={[UNIT, ...options.VALUE_OPTIONS]} {...fields} />
        </Group>
      )}
      {optionsOf(options.DISPLAY_OPTIONS, panel).length > 0 && (
        <Group title="Display">
          <OptionFields specs={options.DISPLAY_OPTIONS} {...fields} />
        </Group>
      )}
      {hasValues && (
        <Group title="Thresholds">
          <ThresholdsEditor panel={panel} onChange={onChange} />
        </Group>
      )}
      <Group title="Time and repeats">
        {!module?.isStatic && <OptionFields specs={options.TIME_OPTIONS} {...fields} />}
        <OptionFields specs={[options.repeatOption(environment.variables)]} {...fields} />
        {panel.repeat && <OptionFields specs={options.REPEAT_OPTIONS} {...fields} />}
      </Group>
    </div>
  );
}

function Group({ title, children }: { title: string; children: ComponentChildren }): VNode {
  return (
    <section class="option-group">
      <h3>{title}</h3>
      {children}
    </section>
  );
}
