// The grid while a dashboard is edited. Gridstack handles the pointer; the keyboard goes through operations.ts.
//
// Preact creates the items, and gridstack owns their classes and styles. The draft is the only truth about positions:
// a drag reports to it, and each change of it is copied to gridstack.

import { type GridItemHTMLElement, GridStack } from "gridstack";
import type { VNode } from "preact";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { announce } from "../../../app/announcer";
import { type PanelEnvironment, PanelFrame } from "../../../charts/panel-frame";
import type { GridPosition, Panel } from "../../../dashboards/model";
import { openDialog } from "../../../ui/dialog";
import { Menu } from "../../../ui/popover";
import { Hint } from "../../../ui/status";
import { COLUMN_COUNT, HEIGHT_MAX } from "../layout";
import { colorPicker } from "../pick-color";
import { firstRepeat, RowHeader } from "../view/grid";
import * as edit from "./operations";
import { RowDialog } from "./row-dialog";

interface EditGridProps {
  panels: Panel[];
  environment: PanelEnvironment;
  onChange(panels: Panel[]): void;
  onEditPanel(panel: Panel): void;
}

/** A row of 30 px and a gap of 8 px, as in dashboards.css. */
const CELL_HEIGHT_PX = 38;
const MARGIN_PX = 4;
const STEPS: Record<string, edit.GridStep> = {
  ArrowLeft: { x: -1, y: 0 },
  ArrowRight: { x: 1, y: 0 },
  ArrowUp: { x: 0, y: -1 },
  ArrowDown: { x: 0, y: 1 },
};

export function EditGrid(props: EditGridProps): VNode {
  const panels = useMemo(() => edit.settle(props.panels), [props.panels]);
  const root = useGridStack(panels, (positions) => props.onChange(edit.placePanels(panels, positions)));

  // Gridstack sorts the elements into reading order. With a fixed order here, Preact never moves them.
  const byId = [...panels].sort((a, b) => a.id - b.id);
  return (
    <div class="edit-grid">
      <div id="move-help">
        <Hint>
          Drag a panel by its title, and resize it at a lower corner. On ⠿, arrow keys move and Shift + arrow keys
          resize.
        </Hint>
      </div>
      <div ref={root} class="grid-stack">
        {byId.map((panel) => (
          <div key={panel.id} class="grid-stack-item" data-id={panel.id}>
            <div class="grid-stack-item-content">
              <Item {...props} panels={panels} panel={panel} />
            </div>
          </div>
        ))}
      </div>
    </div>
  );
}

function Item({ panel, panels, environment, onChange, onEditPanel }: EditGridProps & { panel: Panel }): VNode {
  const isRow = panel.type === "row";
  const onKeyDown = (event: KeyboardEvent) => {
    const step = STEPS[event.key];
    if (!step || (isRow && (event.shiftKey || step.x !== 0))) return;
    event.preventDefault();
    const changed = (event.shiftKey ? edit.resizePanel : edit.movePanel)(panels, panel.id, step);
    const { x, y, w, h } = changed.find(({ id }) => id === panel.id)!.gridPos;
    announce(`Column ${x + 1}, line ${y + 1}, width ${w}, height ${h}`);
    onChange(changed);
  };
  const handle = (
    // biome-ignore lint/a11y/useSemanticElements: gridstack starts no drag on a <button>.
    <span
      class="move-handle"
      role="button"
      tabIndex={0}
      aria-label={`Move ${panel.title || "panel"}`}
      aria-describedby="move-help"
      onKeyDown={onKeyDown}
    >
      ⠿
    </span>
  );
  const remove = { label: "Remove", onSelect: () => onChange(edit.removePanel(panels, panel.id)) };
  const repeated = firstRepeat(panel, environment.variables);
  const apply = (changed: Panel) => onChange(edit.replacePanel(panels, changed));

  if (!isRow) {
    const actions = [
      { label: "Edit", onSelect: () => onEditPanel(panel) },
      { label: "Duplicate", onSelect: () => onChange(edit.duplicatePanel(panels, panel)) },
      remove,
    ];
    return (
      <PanelFrame
        panel={panel}
        environment={environment}
        repeated={repeated}
        handle={handle}
        actions={actions}
        onPickColor={colorPicker(panel, apply)}
      />
    );
  }

  const settings = () => openDialog(<RowDialog row={panel} variables={environment.variables} onApply={apply} />);
  return (
    <div class="row-line">
      {handle}
      <RowHeader
        title={panel.title ?? ""}
        isCollapsed={Boolean(panel.collapsed)}
        panelCount={panel.panels?.length ?? 0}
        onToggle={() => onChange(edit.toggleRow(panels, panel.id))}
      />
      <Menu
        class="icon-button"
        button="⋮"
        label={`Menu of ${panel.title}`}
        items={() => [{ label: "Edit", onSelect: settings }, remove]}
      />
    </div>
  );
}

function useGridStack(panels: Panel[], onPlace: (positions: Map<number, GridPosition>) => void) {
  const root = useRef<HTMLDivElement>(null);
  const grid = useRef<GridStack | null>(null);
  const latestOnPlace = useRef(onPlace);
  latestOnPlace.current = onPlace;

  useLayoutEffect(() => {
    const options = {
      column: COLUMN_COUNT,
      cellHeight: CELL_HEIGHT_PX,
      margin: MARGIN_PX,
      auto: false,
      animate: false,
    };
    const handles = { handle: ".panel-head, .row-line", resizable: { handles: "se,sw" }, alwaysShowResizeHandle: true };
    const stack = GridStack.init({ ...options, ...handles }, root.current!)!;
    grid.current = stack;

    // Gridstack finishes its own work on the nodes after the event.
    const report = () => {
      const nodes = stack.engine.nodes.map(
        ({ id, x = 0, y = 0, w = 1, h = 1 }) => [Number(id), { x, y, w, h }] as const,
      );
      latestOnPlace.current(new Map(nodes));
    };
    stack.on("dragstop resizestop", () => queueMicrotask(report));
    return () => void stack.destroy(false);
  }, []);

  useLayoutEffect(() => {
    const stack = grid.current!;
    const widgets = new Map(panels.map((panel) => [String(panel.id), widgetOf(panel)]));
    const focused = document.activeElement as HTMLElement | null;
    stack.batchUpdate();
    for (const { el } of [...stack.engine.nodes]) if (!el!.isConnected) stack.removeWidget(el!, false, false);
    for (const element of root.current!.querySelectorAll<GridItemHTMLElement>(":scope > [data-id]"))
      if (!element.gridstackNode) stack.makeWidget(element, { ...widgets.get(element.dataset["id"]!) });
    stack.batchUpdate(false);
    stack.load([...widgets.values()], false);

    // An element that moves loses the focus in browsers without `moveBefore`.
    if (focused?.matches(".move-handle")) {
      focused.focus();
      focused.scrollIntoView({ block: "nearest" });
    }
  }, [panels]);
  return root;
}

function widgetOf({ id, type, gridPos: { x, y, w, h } }: Panel) {
  return { id: String(id), x, y, w, h, maxH: HEIGHT_MAX, noResize: type === "row" };
}
