// The dialogs of a dashboard's More menu.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { get, postJson } from "../../../api/client";
import { useQuery } from "../../../api/query";
import { setQuery } from "../../../app/router";
import { FormDialog, openDialog } from "../../../ui/dialog";
import { TextField, useFields } from "../../../ui/field";
import { moment } from "../../../ui/format";
import { QueryView } from "../../../ui/query-view";
import { joinFacts } from "../../../ui/text";
import { toast } from "../../../ui/toast";
import { dashboardLink, isBuiltIn, requireTitle, type SavedDashboard, saveDashboard } from "../api";
import { FolderField } from "../folder-field";

interface DialogProps {
  saved: SavedDashboard;
  title: string;
}

const DIALOGS = { history: HistoryDialog, copy: CopyDialog, delete: DeleteDialog };

export function openDashboardDialog(name: keyof typeof DIALOGS, saved: SavedDashboard, title: string): void {
  const Dialog = DIALOGS[name];
  openDialog(<Dialog saved={saved} title={title} />);
}

function HistoryDialog({ saved: { uid, version: shown } }: DialogProps): VNode {
  const history = useQuery((signal) => get("/api/strobe/v1/dashboards/versions", { uid }, signal), [uid], {
    retryMs: 3000,
  });
  const [chosen, setChosen] = useState(shown);
  const newest = history.data?.versions[0]?.version;
  const show = async () => setQuery({ version: chosen === newest ? null : chosen }, "push");

  return (
    <FormDialog title="Version history" verb="Show" onSubmit={show}>
      <QueryView subject="the versions" query={history}>
        {({ versions }) => (
          <div class="choice-list" role="radiogroup" aria-label="Versions">
            {versions.map(({ version, updated_ms, updated_by, message }) => (
              <label key={version}>
                <input type="radio" name="version" checked={version === chosen} onInput={() => setChosen(version)} />
                <span>
                  <b>{joinFacts(`Version ${version}`, version === newest && "current")}</b> {message}
                  <span class="hint">{joinFacts(moment(updated_ms), updated_by)}</span>
                </span>
              </label>
            ))}
          </div>
        )}
      </QueryView>
    </FormDialog>
  );
}

function CopyDialog({ saved, title }: DialogProps): VNode {
  const folder = isBuiltIn(saved.uid) ? "" : saved.folder;
  const { values, bind } = useFields({ title: `${title} (copy)`, folder });
  const save = async () => {
    const dashboard = { ...(saved.dashboard as object), uid: undefined, title: requireTitle(values.title) };
    location.hash = dashboardLink((await saveDashboard({ dashboard, folder: values.folder })).uid);
  };
  return (
    <FormDialog title="Save a copy" verb="Save" onSubmit={save}>
      <TextField label="Title" required {...bind("title")} />
      <FolderField {...bind("folder")} />
    </FormDialog>
  );
}

function DeleteDialog({ saved: { uid }, title }: DialogProps): VNode {
  const remove = async () => {
    await postJson("/api/strobe/v1/dashboards/delete", { uid });
    toast(`Deleted ${title}.`);
    location.hash = "#/dashboards";
  };
  return (
    <FormDialog title={`Delete ${title}?`} verb="Delete" onSubmit={remove}>
      <p>This deletes the dashboard and its version history for everybody. It cannot be undone.</p>
    </FormDialog>
  );
}
