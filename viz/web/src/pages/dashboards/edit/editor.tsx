// A dashboard while it is edited: the toolbar, and the grid, one panel or the settings. Nothing is stored until Save.

import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { parseHash } from "../../../app/links";
import { link, visit } from "../../../app/router";
import { offerUnsavedWork } from "../../../app/unsaved-work";
import type { PanelEnvironment } from "../../../charts/panel-frame";
import type { Dashboard, Panel } from "../../../dashboards/model";
import { Actions, Button } from "../../../ui/button";
import { FormDialog, openDialog } from "../../../ui/dialog";
import { EmptyState, Notice, Tag } from "../../../ui/status";
import type { SavedDashboard } from "../api";
import { DATA_SOURCES } from "../languages";
import { PANELS_MAX } from "../layout";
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
const NEW_PANEL = { title: "New panel", datasource: DATA_SOURCES.promql, targets: [{ refId: "A", expr: "" }] };
const NEW_ROW = { type: "row", title: "New row", collapsed: false };

export function Editor(props: EditorProps): VNode {
  const { saved, base, draft, setDraft, firstPanel, environment } = props;
  const { change, undo, canUndo } = useUndo(props);
  const [panel, setPanel] = useState(firstPanel);
  const [showsSettings, setShowsSettings] = useState(false);
  const isChanged = draft !== props.original;
  const existing = allPanels(draft.panels).find(({ id }) => id === panel?.id);
  const isUnsaved = isChanged || (panel !== null && panel !== firstPanel);
  useLeaveWarning(isUnsaved);
  useLayoutEffect(() => {
    const work: UnsavedDashboard = { baseVersion: base.version, draft, panel };
    return isUnsaved ? offerUnsavedWork(`dashboard ${base.uid}`, work) : undefined;
  }, [isUnsaved, draft, panel]);

  const setPanels = (panels: Panel[]) => change({ ...draft, panels });
  const applyPanel = (changed: Panel) => {
    if (changed !== existing) setPanels((existing ? replacePanel : addPanel)(draft.panels, changed));
    setPanel(null);
  };
  const closePanel = () => setPanel(null);
  if (panel)
    return <PanelEditor {...{ panel, environment }} onChange={setPanel} onApply={applyPanel} onCancel={closePanel} />;

  const addRow = () => setPanels(addPanel(draft.panels, newPanel(draft.panels, NEW_ROW)));
  const save = () => openDialog(<SaveDialog {...props} isChanged={isChanged} />);
  const cancel = () => (isChanged ? openDialog(<DiscardDialog onDiscard={() => setDraft(null)} />) : setDraft(null));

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
          {saved.updated_by || "Somebody"} has saved version {saved.version} since you began editing.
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

function DiscardDialog({ onDiscard }: { onDiscard(): void }): VNode {
  return (
    <FormDialog title="Discard your changes?" verb="Discard" onSubmit={async () => onDiscard()}>
      <p>The dashboard has changes that are not saved.</p>
    </FormDialog>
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
