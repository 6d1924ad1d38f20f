// Saves the draft of a dashboard. If it conflicts with somebody else's save, the user chooses what happens.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Dashboard } from "../../../dashboards/model";
import { Switch } from "../../../ui/button";
import { FormDialog } from "../../../ui/dialog";
import { type Binding, TextField } from "../../../ui/field";
import { useKeptFields } from "../../../ui/kept-fields";
import { Notice } from "../../../ui/status";
import { shortTime } from "../../../ui/text";
import { toast } from "../../../ui/toast";
import { dashboardLink, requireTitle, saveDashboard } from "../api";
import { FolderField } from "../folder-field";
import type { EditorProps } from "./editor";
import { firstProblem } from "./option-field";
import { type SaveConflict, saveEdit } from "./save";
import { GENERAL_SETTINGS } from "./settings";

const RESOLUTIONS = {
  copy: { verb: "Save a copy", label: "Save my version as a copy", help: "The dashboard stays as they saved it." },
  overwrite: {
    verb: "Overwrite",
    label: "Overwrite their changes to these",
    help: "Their other changes are kept, and their version stays in the history.",
  },
};
const CONFLICTS_SHOWN_MAX = 5;

export function SaveDialog(props: EditorProps): VNode {
  const { base, original, setDraft, reload } = props;
  const { values, bind } = useKeptFields(`version of ${base.uid}`, { folder: base.folder, message: "" });
  const [savesDefaults, setSavesDefaults] = useState(false);
  const [conflict, setConflict] = useState<SaveConflict | null>(null);
  const [copyTitle, setCopyTitle] = useState(`${props.draft.title} (copy)`);

  // Nothing is chosen at first, so that a second Enter or click cannot decide.
  const [resolution, setResolution] = useState<keyof typeof RESOLUTIONS | "">("");

  const saveCopy = async (draft: Dashboard) => {
    const dashboard = { ...draft, uid: undefined, title: requireTitle(copyTitle, "Title of the copy") };
    const { uid } = await saveDashboard({ dashboard, ...values });
    setDraft(null);

    // The editor must be gone first, or it would warn of unsaved changes.
    setTimeout(() => location.assign(dashboardLink(uid)));
  };

  const save = async () => {
    const problem = firstProblem(GENERAL_SETTINGS, { before: original, after: props.draft });
    if (problem) throw new Error(`Settings › ${problem}`);

    const draft = savesDefaults ? withCurrentDefaults(props) : props.draft;
    if (conflict && !resolution) throw new Error(describeConflict(conflict));
    if (resolution === "copy") return saveCopy(draft);

    const folder = values.folder === base.folder ? undefined : values.folder;
    const overwrittenVersion = conflict?.newest.version;
    const outcome = await saveEdit({ base, draft, message: values.message, folder, overwrittenVersion });
    if ("conflicts" in outcome) {
      setConflict(outcome);
      setResolution("");
      throw new Error(describeConflict(outcome));
    }

    await reload();
    const { version, mergedWith } = outcome;
    toast(`Saved version ${version}${mergedWith ? `, merged with version ${mergedWith.version}` : ""}.`);
    setDraft(null);
  };

  return (
    <FormDialog title="Save dashboard" verb={resolution ? RESOLUTIONS[resolution].verb : "Save"} onSubmit={save}>
      <TextField label="What changed" help="Optional. It appears in the version history." {...bind("message")} />
      <FolderField {...bind("folder")} />
      <div>
        <Switch
          label="Make the current time range and variable values the default"
          isOn={savesDefaults}
          onToggle={() => setSavesDefaults(!savesDefaults)}
        />
      </div>
      {conflict && (
        <Resolutions
          conflicts={conflict.conflicts}
          value={resolution}
          onValue={(chosen) => setResolution(chosen as typeof resolution)}
        />
      )}
      {resolution === "copy" && (
        <TextField label="Title of the copy" required value={copyTitle} onValue={setCopyTitle} />
      )}
    </FormDialog>
  );
}

function Resolutions({ conflicts, value, onValue }: Binding & { conflicts: string[] }): VNode {
  const shown = conflicts.slice(0, CONFLICTS_SHOWN_MAX).join(", ");
  const moreCount = conflicts.length - CONFLICTS_SHOWN_MAX;
  return (
    <>
      <Notice tone="warn">
        You have both changed {shown}
        {moreCount > 0 && ` and ${moreCount} more`}.
      </Notice>
      <div class="choice-list" role="radiogroup" aria-label="How to save">
        {Object.entries(RESOLUTIONS).map(([name, { label, help }]) => (
          <label key={name}>
            <input type="radio" name="resolution" checked={name === value} onInput={() => onValue(name)} />
            <span>
              {label} <span class="hint">{help}</span>
            </span>
          </label>
        ))}
      </div>
    </>
  );
}

function describeConflict({ newest }: SaveConflict): string {
  const saved = `saved version ${newest.version} at ${shortTime(newest.updated_ms)}`;
  return `${newest.updated_by || "Somebody"} ${saved}, after you began editing. Choose how to save.`;
}

function withCurrentDefaults({ draft, time: { from, to, refresh }, environment }: EditorProps): Dashboard {
  const list = environment.variables.list.value.map(({ definition, selected, filters }) => {
    if (definition.type === "adhoc") return { ...definition, filters };
    const value = definition.multi ? [...selected] : (selected[0] ?? "");
    return { ...definition, current: { text: value, value } };
  });

  // The model has dates where the URL has milliseconds.
  const stored = (text: string) => (/^\d+$/.test(text) ? new Date(Number(text)).toISOString() : text);
  const time = { ...draft.time, from: stored(from), to: stored(to) };
  return { ...draft, time, refresh: refresh === "off" ? "" : refresh, templating: { ...draft.templating, list } };
}
