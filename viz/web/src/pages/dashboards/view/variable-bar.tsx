// The bar below a dashboard's title: its variables, the switches for what the charts overlay, and its links.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Dashboard } from "../../../dashboards/model";
import type { VariableSet, VariableState } from "../../../dashboards/variables";
import { ALL_VALUE } from "../../../dashboards/variables/scope";
import { selectedOptions } from "../../../dashboards/variables/state";
import { Actions } from "../../../ui/button";
import { useIsPhone } from "../../../ui/phone";
import { Notice } from "../../../ui/status";
import { joinFacts, sentence } from "../../../ui/text";
import { AdHocFilters } from "./ad-hoc-filters";
import { type DashboardEnvironment, writeVariablesToUrl } from "./environment";
import { DashboardLinks } from "./links";
import { Overlays } from "./overlays";
import type { DashboardTime } from "./time";
import { VariablePicker } from "./variable-picker";

interface VariableBarProps {
  dashboard: Dashboard;
  environment: DashboardEnvironment;
  time: DashboardTime;
  /** Problems are shown even so. */
  hidesControls: boolean;
}

const HIDE_LABEL = 1;
const HIDE_VARIABLE = 2;
const PROBLEMS_MAX = 5;

export function VariableBar({ dashboard, environment, time, hidesControls }: VariableBarProps): VNode {
  const { variables } = environment;
  const [isUnfolded, setUnfolded] = useState(false);
  const isPhone = useIsPhone();
  const states = variables.list.value;
  const problems = states.flatMap(({ definition, error, warning }) =>
    error || warning ? [`$${definition.name}: ${sentence((error || warning)!)}`] : [],
  );
  if (problems.length > PROBLEMS_MAX)
    problems.splice(PROBLEMS_MAX, Infinity, `${problems.length - PROBLEMS_MAX} more variables have problems.`);

  return (
    <>
      {isPhone && !hidesControls && (
        <button
          type="button"
          class="action dropdown variable-summary"
          aria-expanded={isUnfolded}
          onClick={() => setUnfolded(!isUnfolded)}
        >
          <span>Options</span> <span class="grow one-line">{summarize(states)}</span>
        </button>
      )}
      <div class="variable-bar" hidden={hidesControls || (isPhone && !isUnfolded)}>
        {states.filter(isShown).map((state) => (
          <VariableControl key={state.definition.name} state={state} variables={variables} />
        ))}
        <Actions end>
          <Overlays dashboard={dashboard} environment={environment} />
          <DashboardLinks dashboard={dashboard} variables={variables} time={time} />
        </Actions>
      </div>
      <div class="variable-problems" role="status">
        {problems.length > 0 && <Notice tone="warn">{problems.join("\n")}</Notice>}
      </div>
    </>
  );
}

/** The folded bar still says what the panels are about. */
function summarize(states: VariableState[]): string {
  const values = states.filter(isShown).map((state) => {
    if (state.filters.length > 0)
      return state.filters.map(({ key, operator, value }) => key + operator + value).join(", ");
    return state.selected.includes(ALL_VALUE)
      ? "All"
      : selectedOptions(state)
          .map(({ text }) => text)
          .join(", ");
  });
  return joinFacts(...values);
}

/** Strobe is the only data source, so there is nothing to choose in a data source variable. */
function isShown({ definition: { type, hide } }: VariableState): boolean {
  return Number(hide) !== HIDE_VARIABLE && type !== "constant" && type !== "datasource";
}

function VariableControl({ state, variables }: { state: VariableState; variables: VariableSet }): VNode {
  const { name, type, hide, description } = state.definition;
  const label = String(state.definition.label || name);
  const onSelect = (values: string[]) => {
    variables.select(name, values);
    writeVariablesToUrl(variables);
  };
  const onFilters = (filters: Parameters<VariableSet["setFilters"]>[1]) => {
    variables.setFilters(name, filters);
    writeVariablesToUrl(variables);
  };

  const control = () => {
    if (type === "adhoc") return <AdHocFilters state={state} variables={variables} onChange={onFilters} />;
    if (type !== "textbox") return <VariablePicker state={state} label={label} onSelect={onSelect} />;
    return <TextBox label={label} value={state.selected[0] ?? ""} onCommit={(text) => onSelect([text])} />;
  };
  return (
    <div class="variable" data-failed={Boolean(state.error) || undefined}>
      {Number(hide) !== HIDE_LABEL && (
        <span class="variable-name" title={typeof description === "string" ? description : undefined}>
          {label}
        </span>
      )}
      {control()}
    </div>
  );
}

/** Reports its text on Enter, and when it is left. */
function TextBox({ label, value, onCommit }: { label: string; value: string; onCommit(text: string): void }): VNode {
  const [typed, setTyped] = useState<string | null>(null);
  const commit = (text: string) => {
    onCommit(text);
    setTyped(null);
  };
  return (
    <input
      aria-label={label}
      size={14}
      value={typed ?? value}
      onInput={(event) => setTyped(event.currentTarget.value)}
      onChange={(event) => commit(event.currentTarget.value)}
    />
  );
}
