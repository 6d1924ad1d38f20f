// A dashboard while it is edited: the toolbar, and the grid, one panel or the settings. Nothing is stored until Save.

import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { parseHash } from "../../../app/links";
import { link, visit } from "../../../app/router";
import { offerUnsavedWork } from "../../../app/unsaved-work";
import type { PanelEnvironment } from "../../../charts/panel-frame";
import { isSameJson } from "../../../dashboards/json";
import type { Dashboard, Panel } from "../../../dashboards/model";
import { Actions, Button } from "../../../ui/button";
import { FormDialog, openDialog } from "../../../ui/dialog";
import { EmptyState, Notice, Tag } from "../../../ui/status";
import type { SavedDashboard } from "../api";
import { PANELS_MAX } from "../layout";
import { queryPanel } from "../query-panel";
import type { DashboardTime } from "../view/time";
import { EditGrid } from "./grid";
import { addPanel, allPanels, newPanel, replacePanel } from "./operations";
import { PanelEditor } from "./panel-editor";
import { SaveDialog } from "./save-dialog";
import { Settings } from "./settings";

export interface EditorProps {
  /** The newest saved version, which may be somebody else's. */
  saved: SavedDashboard;
  /** The version that the draft began as. */
  base: SavedDashboard;
  /** `base` in the current model. The first draft may already differ from it. */
  original: Dashboard;
  draft: Dashboard;
  /** Null ends the editing. */
  setDraft(draft: Dashboard | null): void;
  /** The panel whose editor opens at once. */
  firstPanel: Panel | null;
  environment: PanelEnvironment;
  time: DashboardTime;
  reload(): Promise<void>;
}

/** What is kept of the editor when a session ends. */
export interface UnsavedDashboard {
  baseVersion: number;
  draft: Dashboard;
  /** The panel whose editor was open. */
  panel: Panel | null;
}

const UNDO_STEPS_MAX = 100;
const NEW_PANEL = { ...queryPanel("timeseries", [{ language: "promql", text: "" }]), title: "New panel" };
const NEW_ROW = { type: "row", title: "New row", collapsed: false };

export function Editor(props: EditorProps): VNode {
  const { saved, base, draft, setDraft, firstPanel, environment } = props;
  const { change, undo, canUndo } = useUndo(props);
  const [panel, setPanel] = useState(firstPanel);
  const [showsSettings, setShowsSettings] = useState(false);
  const isChanged = draft !== props.original;
  const existing = allPanels(draft.panels).find(({ id }) => id === panel?.id);
  const before = existing ?? newPanel(draft.panels, NEW_PANEL);

  // The grid hands out its panels with their gaps closed.
  const isPanelChanged = panel !== null && !isSameJson({ ...panel, gridPos: before.gridPos }, before);
  const isUnsaved = isChanged || isPanelChanged;
  useLeaveWarning(isUnsaved);
  useLayoutEffect(() => {
    const work: UnsavedDashboard = { baseVersion: base.version, draft, panel };
    return isUnsaved ? offerUnsavedWork(`dashboard ${base.uid}`, work) : undefined;
  }, [isUnsaved, draft, panel]);

  useRevealNewPanel(draft.panels);

  const setPanels = (panels: Panel[]) => change({ ...draft, panels });
  const applyPanel = (changed: Panel) => {
    if (!existing) setPanels(addPanel(draft.panels, changed));
    else if (isPanelChanged) setPanels(replacePanel(draft.panels, { ...changed, gridPos: existing.gridPos }));
    setPanel(null);
  };
  const cancelPanel = () =>
    confirmDiscard(isPanelChanged && "This panel has changes that are not applied.", () => setPanel(null));
  if (panel)
    return (
      <PanelEditor
        {...{ panel, before, environment }}
        isNew={!existing}
        onChange={setPanel}
        onApply={applyPanel}
        onCancel={cancelPanel}
      />
    );

  const addRow = () => setPanels(addPanel(draft.panels, newPanel(draft.panels, NEW_ROW)));
  const save = () => openDialog(<SaveDialog {...props} />);
  const cancel = () =>
    confirmDiscard(isChanged && "The dashboard has changes that are not saved.", () => setDraft(null));

  const closeSettings = () => setShowsSettings(false);
  const content = () => {
    if (showsSettings)
      return <Settings dashboard={draft} variables={environment.variables} onChange={change} onClose={closeSettings} />;
    if (draft.panels.length === 0) return <EmptyState title="No panels">Choose Add panel to begin.</EmptyState>;
    if (draft.panels.length > PANELS_MAX)
      return <Notice tone="warn">More than {PANELS_MAX} panels cannot be arranged here. Edit the JSON instead.</Notice>;
    return <EditGrid panels={draft.panels} environment={environment} onChange={setPanels} onEditPanel={setPanel} />;
  };
  return (
    <div class="column">
      <EditBar>
        <Button onClick={() => setPanel(newPanel(draft.panels, NEW_PANEL))}>Add panel</Button>
        <Button onClick={addRow}>Add row</Button>
        <Button onClick={() => setShowsSettings(true)}>Settings</Button>
        <Button aria-disabled={!canUndo} onClick={undo}>
          Undo
        </Button>
        <Actions end>
          {isChanged && <Tag tone="warn">Unsaved changes</Tag>}
          <Button onClick={cancel}>Cancel</Button>
          <Button variant="primary" onClick={save}>
            Save
          </Button>
        </Actions>
      </EditBar>
      {saved.version !== base.version && (
        <Notice tone="warn" role="status">
          {saved.updated_by || "Somebody"} has saved version {saved.version} since you began editing. Saving merges your
          changes with it.
        </Notice>
      )}
      {content()}
    </div>
  );
}

function useUndo({ original, draft, setDraft }: EditorProps) {
  const [undoSteps, setUndoSteps] = useState(draft === original ? [] : [original]);
  const change = (next: Dashboard) => {
    setUndoSteps([...undoSteps.slice(1 - UNDO_STEPS_MAX), draft]);
    setDraft(next);
  };
  const undo = () => {
    setDraft(undoSteps.at(-1) ?? draft);
    setUndoSteps(undoSteps.slice(0, -1));
  };
  return { change, undo, canUndo: undoSteps.length > 0 };
}

/** A new panel or row goes to the end, which may be far below. */
function useRevealNewPanel(panels: Panel[]): void {
  const known = useRef(panels);
  useEffect(() => {
    const ids = new Set(allPanels(known.current).map(({ id }) => id));
    const added = panels.find(({ id }) => !ids.has(id));
    known.current = panels;
    if (added) document.querySelector(`.grid-stack-item[data-id="${added.id}"]`)?.scrollIntoView({ block: "nearest" });
  }, [panels]);
}

/** The button that led here is gone, so the bar takes the focus. */
function EditBar({ children }: { children: VNode[] }): VNode {
  const bar = useRef<HTMLElement>(null);
  useLayoutEffect(() => bar.current?.focus({ preventScroll: true }), []);
  return (
    <section ref={bar} class="controls edit-bar" tabIndex={-1} aria-label="Editing">
      <h2 class="sr">Editing</h2>
      {children}
    </section>
  );
}

/** `loss` says what would be lost. Without one, nothing is asked. */
function confirmDiscard(loss: string | false, discard: () => void): void {
  if (!loss) discard();
  else
    openDialog(
      <FormDialog title="Discard your changes?" verb="Discard" onSubmit={async () => discard()}>
        <p>{loss}</p>
      </FormDialog>,
    );
}

/** Asks before a link, Back or closing the tab would drop the changes. */
function useLeaveWarning(isChanged: boolean): void {
  useLayoutEffect(() => {
    if (!isChanged) return undefined;

    const onNavigation = () => {
      const { path, query } = visit.peek()!;
      const next = parseHash(location.hash);
      if (next.path === path && !next.query.has("version")) return;
      if (!confirm("This dashboard has unsaved changes. Leave and discard them?"))
        history.pushState(null, "", link(path, query));
    };

    // This event comes before `hashchange`, so the router finds the URL already put back.
    const listening = new AbortController();
    addEventListener("popstate", onNavigation, listening);

    // The end of a session takes the page away and reloads, after it has stored the changes.
    addEventListener("beforeunload", (event) => visit.peek() && event.preventDefault(), listening);
    return () => listening.abort();
  }, [isChanged]);
}
