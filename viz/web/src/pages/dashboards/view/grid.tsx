// The panels of a dashboard for viewing: a CSS grid for each row, and one column on a phone.

import type { VNode } from "preact";
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { setQuery } from "../../../app/router";
import { type PanelEnvironment, PanelFrame } from "../../../charts/panel-frame";
import type { Panel } from "../../../dashboards/model";
import { interpolate, type VariableSet } from "../../../dashboards/variables";
import { Actions, Button } from "../../../ui/button";
import { counted } from "../../../ui/format";
import { Notice } from "../../../ui/status";
import { layOut, type PlacedPanel, type RepeatValues, toSections } from "../layout";
import { colorPicker } from "../pick-color";

interface GridProps {
  panels: Panel[];
  environment: PanelEnvironment;
  /** Absent if the user may not edit. */
  onEditPanel: ((panel: Panel) => void) | undefined;
  /** Begins editing with this change made. Absent if the user may not edit. */
  onChangePanel: ((panel: Panel) => void) | undefined;
}

/** What the grid returns to after one panel has been enlarged, or after editing. */
export interface GridMemory {
  /** Whether a row is collapsed, by its key, if the user has toggled it. */
  toggled: ReadonlyMap<string, boolean>;
  scrollY: number;
}

export function Grid({
  panels,
  environment,
  onEditPanel,
  onChangePanel,
  memory,
}: GridProps & { memory: GridMemory }): VNode {
  const { variables } = environment;
  const [toggled, setToggled] = useState(memory.toggled);
  memory.toggled = toggled;
  useLayoutEffect(() => {
    const remember = () => {
      memory.scrollY = scrollY;
    };
    if (memory.scrollY > 0) scrollTo(0, memory.scrollY);
    addEventListener("scroll", remember);
    return () => removeEventListener("scroll", remember);
  }, []);

  const states = variables.list.value;
  const { sections, omissions } = useMemo(() => {
    const isCollapsed = (key: string, row: Panel) => toggled.get(key) ?? Boolean(row.collapsed);
    return layOut(panels, { valuesOf: (name) => variables.repeatOptions(name), isCollapsed });
  }, [panels, toggled, states]);

  return (
    <div class="dashboard-grid">
      {omissions.map((omission) => (
        <Notice key={omission} tone="warn">
          {omission}
        </Notice>
      ))}
      {sections.map(({ key, row, repeated, isCollapsed, panelCount, panels }) => (
        <section key={key}>
          {row ? (
            <RowHeader
              title={interpolate(row.title ?? "", variables.scope(repeated), "text")}
              isCollapsed={isCollapsed}
              panelCount={panelCount}
              onToggle={() => setToggled(new Map(toggled).set(key, !isCollapsed))}
            />
          ) : (
            <h2 class="sr">Panels</h2>
          )}
          <div class="panel-grid">
            {panels.map((placed) => (
              <Cell key={placed.key} placed={placed} environment={environment} {...{ onEditPanel, onChangePanel }} />
            ))}
          </div>
        </section>
      ))}
    </div>
  );
}

/** One panel, enlarged. `panelKey` is a `PlacedPanel.key`, or Grafana's `panel-ID`. */
export function SinglePanel({
  panelKey,
  panels,
  environment,
  onEditPanel,
  onChangePanel,
}: GridProps & { panelKey: string }): VNode {
  const [id = "", ...values] = panelKey.replace(/^panel-/, "").split("=");
  const isWanted = (panel: Panel) => String(panel.id) === id;
  const section = toSections(panels).find((it) => it.panels.some(isWanted));
  const panel = section?.panels.find(isWanted);

  const defaults =
    section && panel
      ? { ...firstRepeat(section.row, environment.variables), ...firstRepeat(panel, environment.variables) }
      : {};
  const repeated = Object.entries(defaults).map(([name, first], index) => {
    const wanted = new URLSearchParams(`v=${values[index]}`).get("v");
    return [name, environment.variables.repeatOptions(name).find(({ value }) => value === wanted) ?? first];
  });
  return (
    <div class="column">
      <h2 class="sr">Panel</h2>
      <Actions>
        <Button onClick={() => setQuery({ viewPanel: null }, "push")}>‹ All panels</Button>
      </Actions>
      {panel ? (
        <div class="single-panel">
          <PanelFrame
            panel={panel}
            environment={environment}
            repeated={Object.fromEntries(repeated)}
            onPickColor={onChangePanel && colorPicker(panel, onChangePanel)}
            actions={onEditPanel ? [{ label: "Edit", onSelect: () => onEditPanel(panel) }] : []}
          />
        </div>
      ) : (
        <Notice tone="warn">This dashboard has no panel {id}.</Notice>
      )}
    </div>
  );
}

interface RowHeaderProps {
  title: string;
  isCollapsed: boolean;
  panelCount: number;
  onToggle(): void;
}

export function RowHeader({ title, isCollapsed, panelCount, onToggle }: RowHeaderProps): VNode {
  return (
    <h2 class="row-title">
      <button type="button" aria-expanded={!isCollapsed} onClick={onToggle}>
        <span>{title.trim() || "Row"}</span> {isCollapsed && <span class="hint">{counted(panelCount, "panel")}</span>}
      </button>
    </h2>
  );
}

/** The values of a repeated panel's first copy, which stands for all of them in the editor. */
export function firstRepeat(panel: Panel | null, variables: VariableSet): RepeatValues {
  const first = panel?.repeat ? variables.repeatOptions(panel.repeat)[0] : undefined;
  return first === undefined ? {} : { [panel!.repeat!]: first };
}

function Cell({
  placed,
  environment,
  onEditPanel,
  onChangePanel,
}: Omit<GridProps, "panels"> & { placed: PlacedPanel }): VNode {
  const { key, panel, gridPos, repeated } = placed;
  const style = { "--x": gridPos.x + 1, "--y": gridPos.y + 1, "--w": gridPos.w, "--h": gridPos.h };
  const actions = [
    { label: "View", onSelect: () => setQuery({ viewPanel: key }, "push") },
    ...(onEditPanel ? [{ label: "Edit", onSelect: () => onEditPanel(panel) }] : []),
  ];
  const isSmall = gridPos.w <= 6 && ["stat", "singlestat", "gauge"].includes(panel.type);
  return (
    <div class="panel-cell" style={style} data-small={isSmall || undefined}>
      <PanelFrame
        panel={panel}
        environment={environment}
        repeated={repeated}
        onPickColor={onChangePanel && colorPicker(panel, onChangePanel)}
        actions={actions}
      />
    </div>
  );
}
