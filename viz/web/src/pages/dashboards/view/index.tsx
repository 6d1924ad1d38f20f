// The page of one dashboard. It loads the dashboard, and shows either its panels or the editor.

import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { useQuery } from "../../../api/query";
import { type PageProps, setQuery, useTitle } from "../../../app/router";
import { takeUnsavedWork } from "../../../app/unsaved-work";
import { preloadPanelModule } from "../../../charts/panel-module";
import type { Panel } from "../../../dashboards/model";
import { upgradeDashboard } from "../../../dashboards/upgrade";
import { DialogOutlet } from "../../../ui/dialog";
import { Page } from "../../../ui/page";
import { EmptyState, Loading, Notice } from "../../../ui/status";
import { sentence } from "../../../ui/text";
import { loadDashboard, type SavedDashboard } from "../api";
import type { EditorProps, UnsavedDashboard } from "../edit/editor";
import { replacePanel } from "../edit/operations";
import { usePanelEnvironment } from "./environment";
import { Grid, type GridMemory, SinglePanel } from "./grid";
import { Header, OldVersionNotice } from "./header";
import { useKiosk } from "./kiosk";
import { useDashboardTime } from "./time";
import { VariableBar } from "./variable-bar";

/** A screen that nobody touches picks up other people's changes. */
const RELOAD_MS = 30_000;
const RETRY_MS = 5000;

// Nearly every dashboard has one, so its code loads while the dashboard does.
preloadPanelModule("timeseries");

export default function DashboardPage({ params, query }: PageProps): VNode {
  const uid = params["uid"]!;
  const version = Number.parseInt(query.get("version") ?? "", 10) || null;
  const load = (signal: AbortSignal) => loadDashboard(uid, version, signal);
  const { data, error } = useQuery(load, [uid, version], { everyMs: RELOAD_MS, retryMs: RETRY_MS });

  // What this page has just saved is shown without waiting for the next poll.
  const [justSaved, setJustSaved] = useState<SavedDashboard | null>(null);
  const saved = data && justSaved && version === null && justSaved.updated_ms > data.updated_ms ? justSaved : data;
  const reload = async () => setJustSaved(await loadDashboard(uid, null));

  if (saved)
    return <LoadedDashboard key={version} saved={saved} query={query} isOld={version !== null} reload={reload} />;
  return (
    <Page title="Dashboard" class="dashboard">
      {error === null ? (
        <Loading />
      ) : (
        <EmptyState title="Cannot load this dashboard">
          {sentence(error)} <a href="#/dashboards">All dashboards</a>
        </EmptyState>
      )}
    </Page>
  );
}

interface LoadedDashboardProps {
  saved: SavedDashboard;
  query: URLSearchParams;
  /** A version from the history is shown. */
  isOld: boolean;
  reload(): Promise<void>;
}

function LoadedDashboard({ saved, query, isOld, reload }: LoadedDashboardProps): VNode {
  const upgraded = useMemo(() => upgradeDashboard(saved.dashboard), [saved.version, saved.updated_ms]);
  const canEdit = saved.can_edit && !saved.is_provisioned && !isOld;
  const [unsaved] = useState(() => (canEdit ? takeUnsavedWork<UnsavedDashboard>(`dashboard ${saved.uid}`) : null));
  const [draft, setDraft] = useState(unsaved?.draft ?? (canEdit && query.has("edit") ? upgraded : null));
  const [start, setStart] = useState({
    // With the version that the draft began as, saving it still notices what others have saved meanwhile.
    base: { ...saved, version: unsaved?.baseVersion ?? saved.version },
    original: upgraded,
    firstPanel: unsaved?.panel ?? null,
  });
  const memory = useMemo((): GridMemory => ({ toggled: new Map(), scrollY: 0 }), []);
  const dashboard = draft ?? upgraded;

  const time = useDashboardTime(dashboard, query);
  const environment = usePanelEnvironment(dashboard, time, query);
  const isKiosk = useKiosk(query);
  useTitle(dashboard.title);
  useEffect(() => void (query.has("edit") && setQuery({ edit: null })), []);

  const edit = (panel: Panel | null) => {
    setStart({ base: saved, original: upgraded, firstPanel: panel });
    setDraft(upgraded);
  };
  const change = (panel: Panel) => {
    edit(null);
    setDraft({ ...upgraded, panels: replacePanel(upgraded.panels, panel) });
  };
  const isEditable = canEdit && !isKiosk;
  const grid = {
    panels: dashboard.panels,
    environment,
    onEditPanel: isEditable ? edit : undefined,
    onChangePanel: isEditable ? change : undefined,
  };
  const panelKey = query.get("viewPanel");

  const content = () => {
    if (draft) return <LazyEditor {...start} {...{ saved, draft, setDraft, environment, time, reload }} />;
    if (panelKey !== null) return <SinglePanel {...grid} panelKey={panelKey} />;
    if (dashboard.panels.length > 0) return <Grid {...grid} memory={memory} />;
    return <EmptyState title="No panels">{canEdit && "Choose Edit to add the first one."}</EmptyState>;
  };
  return (
    <div class="page sheets dashboard">
      <Header
        saved={saved}
        dashboard={dashboard}
        time={time}
        variables={environment.variables}
        mode={draft ? "edit" : isKiosk ? "kiosk" : "view"}
        onEdit={canEdit ? () => edit(null) : undefined}
      />
      {isOld && <OldVersionNotice saved={saved} />}
      <VariableBar dashboard={dashboard} environment={environment} time={time} hidesControls={isKiosk} />
      {content()}
      <DialogOutlet />
    </div>
  );
}

function LazyEditor(props: EditorProps): VNode {
  const { data, error } = useQuery(() => import("../edit/editor"), []);
  if (error) return <Notice tone="alarm">The editor could not be loaded. Reload to try again.</Notice>;
  return data ? <data.Editor {...props} /> : <Loading />;
}
