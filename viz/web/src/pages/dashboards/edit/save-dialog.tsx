// Saves the draft of a dashboard. If somebody else has saved meanwhile, it asks before overwriting their version.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Dashboard } from "../../../dashboards/model";
import { Switch } from "../../../ui/button";
import { FormDialog } from "../../../ui/dialog";
import { TextField } from "../../../ui/field";
import { useKeptFields } from "../../../ui/kept-fields";
import { shortTime } from "../../../ui/text";
import { toast } from "../../../ui/toast";
import { hasStatus, loadDashboard, saveDashboard } from "../api";
import { FolderField } from "../folder-field";
import type { EditorProps } from "./editor";

interface SaveDialogProps extends EditorProps {
  isChanged: boolean;
}

export function SaveDialog(props: SaveDialogProps): VNode {
  const { base, draft, isChanged, setDraft, reload } = props;
  const { values, bind } = useKeptFields(`version of ${base.uid}`, { folder: base.folder, message: "" });
  const [savesDefaults, setSavesDefaults] = useState(false);
  const [baseVersion, setBaseVersion] = useState(base.version);

  const save = async () => {
    // The draft has been upgraded. Without changes, the dashboard stays exactly as it was imported.
    const edited = savesDefaults ? withCurrentDefaults(props) : draft;
    const dashboard = { ...(isChanged || savesDefaults ? edited : (base.dashboard as object)), uid: base.uid };
    try {
      const { version } = await saveDashboard({ dashboard, ...values, base_version: baseVersion });
      await reload();
      toast(`Saved version ${version}.`);
      setDraft(null);
    } catch (error) {
      const newest = hasStatus(error, 409) ? await loadDashboard(base.uid, null) : null;
      if (!newest || newest.version === baseVersion) throw error;

      // Overwriting is allowed only for the version that the message names.
      setBaseVersion(newest.version);
      throw new Error(
        `${newest.updated_by || "Somebody"} saved version ${newest.version} at ${shortTime(newest.updated_ms)}, after you began editing. Overwrite replaces those changes with yours. They stay in the version history.`,
      );
    }
  };

  return (
    <FormDialog title="Save dashboard" verb={baseVersion === base.version ? "Save" : "Overwrite"} onSubmit={save}>
      <TextField label="What changed" help="Optional. It appears in the version history." {...bind("message")} />
      <FolderField {...bind("folder")} />
      <div>
        <Switch
          label="Make the current time range and variable values the default"
          isOn={savesDefaults}
          onToggle={() => setSavesDefaults(!savesDefaults)}
        />
      </div>
    </FormDialog>
  );
}

function withCurrentDefaults({ draft, time: { from, to, refresh }, environment }: EditorProps): Dashboard {
  const list = environment.variables.list.value.map(({ definition, selected, filters }) => {
    if (definition.type === "adhoc") return { ...definition, filters };
    const value = definition.multi ? [...selected] : (selected[0] ?? "");
    return { ...definition, current: { text: value, value } };
  });

  // The model has dates where the URL has milliseconds.
  const stored = (text: string) => (/^\d+$/.test(text) ? new Date(Number(text)).toISOString() : text);
  const time = { from: stored(from), to: stored(to) };
  return { ...draft, time, refresh: refresh === "off" ? "" : refresh, templating: { ...draft.templating, list } };
}
