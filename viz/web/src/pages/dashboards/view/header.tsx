// The head of a dashboard's page: its title, the time controls, and what can be done with the whole dashboard.

import type { VNode } from "preact";
import { postJson } from "../../../api/client";
import { useQuery } from "../../../api/query";
import { currentQuery, link, setQuery } from "../../../app/router";
import { ShareButton } from "../../../app/share";
import type { Dashboard } from "../../../dashboards/model";
import type { VariableSet } from "../../../dashboards/variables";
import { Button } from "../../../ui/button";
import { download } from "../../../ui/download";
import { FormError, useSubmission } from "../../../ui/form";
import { moment } from "../../../ui/format";
import { Menu } from "../../../ui/popover";
import { Notice, Tag } from "../../../ui/status";
import { errorSentence } from "../../../ui/text";
import { toast } from "../../../ui/toast";
import { isBuiltIn, listDashboards, loadDashboard, type SavedDashboard } from "../api";
import { queryWithVariables } from "./environment";
import type { DashboardTime } from "./time";
import { DashboardTimeControls } from "./time-controls";

interface HeaderProps {
  saved: SavedDashboard;
  dashboard: Dashboard;
  time: DashboardTime;
  variables: VariableSet;
  mode: "view" | "edit" | "kiosk";
  /** Absent if the user may not edit. */
  onEdit: (() => void) | undefined;
}

export function Header({ saved, dashboard, time, variables, mode, onEdit }: HeaderProps): VNode {
  const shown = () => ({ from: time.range.peek().fromMs, to: time.range.peek().toMs });
  return (
    <div class="dashboard-head">
      <div class="dashboard-name">
        {mode !== "kiosk" && (
          <nav aria-label="Breadcrumbs">
            <a href={link("/dashboards", { folder: saved.folder || null })}>{saved.folder || "Dashboards"}</a> /
          </nav>
        )}
        <h1 tabIndex={-1} title={dashboard.title}>
          {dashboard.title || "Untitled"}
        </h1>
        {saved.is_provisioned && !isBuiltIn(saved.uid) && mode === "view" && <Tag tone="quiet">Provisioned</Tag>}
      </div>
      <div class="actions">
        <DashboardTimeControls time={time} />
        {mode === "kiosk" && <Button onClick={() => setQuery({ kiosk: null })}>Exit kiosk</Button>}
        {mode === "view" && <ShareButton time={time} shown={shown} query={() => queryWithVariables(variables)} />}
        {mode === "view" && (
          <div class="actions foldable">
            {onEdit && <Button onClick={onEdit}>Edit</Button>}
            <MoreMenu saved={saved} title={dashboard.title} canEdit={onEdit !== undefined} />
          </div>
        )}
      </div>
    </div>
  );
}

function MoreMenu({ saved, title, canEdit }: { saved: SavedDashboard; title: string; canEdit: boolean }): VNode {
  // A provisioned dashboard cannot be edited, so only the list tells whether this user may save a copy.
  const listing = useQuery(listDashboards, [], { isEnabled: saved.is_provisioned });
  const open = (name: "history" | "copy" | "delete") => () =>
    import("./dialogs").then(
      ({ openDashboardDialog }) => openDashboardDialog(name, saved, title),
      (error) => toast(errorSentence(error)),
    );
  const exportJson = () =>
    download(
      `${saved.uid}.json`,
      new Blob([`${JSON.stringify(saved.dashboard, null, 2)}\n`], { type: "application/json" }),
    );

  const items = () => [
    { label: "Kiosk mode", onSelect: () => setQuery({ kiosk: 1 }, "push") },
    { label: "Export JSON", onSelect: exportJson },
    !saved.is_provisioned && { label: "Version history", onSelect: open("history") },
    Boolean(saved.can_edit || listing.data?.can_edit) && { label: "Save a copy", onSelect: open("copy") },
    canEdit && { label: "Delete", onSelect: open("delete") },
  ];
  return <Menu class="action dropdown" button="More" items={items} />;
}

export function OldVersionNotice({ saved }: { saved: SavedDashboard }): VNode {
  const { uid, version } = saved;
  const current = useQuery((signal) => loadDashboard(uid, null, signal), [uid, currentQuery().get("version")]).data;
  const restoring = useSubmission(async () => {
    await postJson("/api/strobe/v1/dashboards/restore", { uid, version, base_version: current!.version });
    toast(`Restored version ${version}.`);
    setQuery({ version: null });
  });

  return (
    <div class="controls old-version">
      <Notice tone="info">
        This is version {version}, saved by {saved.updated_by || "anonymous"} at {moment(saved.updated_ms)}.
      </Notice>
      {current?.can_edit && current.version !== version && (
        <Button variant="primary" onClick={restoring.submit}>
          Restore this version
        </Button>
      )}
      <Button onClick={() => setQuery({ version: null }, "push")}>Show the current version</Button>
      <FormError submission={restoring} />
    </div>
  );
}
