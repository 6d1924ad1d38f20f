// The dialogs that create and import dashboards.

import type { VNode } from "preact";
import { useId, useState } from "preact/hooks";
import { request } from "../../../api/client";
import { Switch } from "../../../ui/button";
import { FormDialog } from "../../../ui/dialog";
import { TextArea, TextField } from "../../../ui/field";
import { format } from "../../../ui/format";
import { useKeptFields } from "../../../ui/kept-fields";
import { errorSentence } from "../../../ui/text";
import { dashboardLink, emptyDashboard, hasStatus, requireTitle, saveDashboard } from "../api";
import { FolderField } from "../folder-field";
import { readTextFile } from "./text-file";

/** The broker's limit. Checking it here spares reading and sending a file that would be refused. */
const FILE_BYTES_MAX = 16 * 1024 * 1024;

export function NewDialog({ folder }: { folder: string }): VNode {
  const { values, bind } = useKeptFields("new dashboard", { title: "", folder });
  const create = async () => {
    const { uid } = await saveDashboard({
      dashboard: emptyDashboard(requireTitle(values.title)),
      folder: values.folder,
    });
    location.hash = dashboardLink(uid, { edit: 1 });
  };
  return (
    <FormDialog title="New dashboard" verb="Create" onSubmit={create}>
      <TextField label="Title" required {...bind("title")} />
      <FolderField {...bind("folder")} />
    </FormDialog>
  );
}

export function ImportDialog({ folder }: { folder: string }): VNode {
  const id = useId();
  const { values, bind } = useKeptFields("dashboard import", { text: "", folder });
  const [file, setFile] = useState<File | undefined>(undefined);

  // The permission to overwrite holds only for the input that was refused. A second Enter or click cannot give it.
  const [refused, setRefused] = useState<{ input: File | string; mayOverwrite: boolean } | null>(null);
  const input = file ?? values.text;
  const isRefused = refused?.input === input;
  const overwrite = isRefused && refused.mayOverwrite;

  const submit = async () => {
    if (!file && !values.text.trim()) throw new Error("Choose a file, or paste the JSON.");
    checkSize(file ?? new Blob([values.text]));
    const body = { text: file ? await readTextFile(file) : values.text };
    try {
      const query = { folder: values.folder || null, overwrite: overwrite ? ("1" as const) : null };
      location.hash = dashboardLink((await request("POST", "/api/strobe/v1/dashboards/import", { query, body })).uid);
    } catch (error) {
      if (!hasStatus(error, 409) || overwrite) throw error;
      setRefused({ input, mayOverwrite: false });
      throw new Error(`${errorSentence(error)}\nTo replace it, switch on "Save as its next version".`);
    }
  };

  return (
    <FormDialog title="Import a Grafana dashboard" verb={overwrite ? "Overwrite" : "Import"} onSubmit={submit}>
      <div class="field">
        <label for={id}>File</label>
        <input
          id={id}
          type="file"
          accept=".json,application/json"
          onChange={(event) => setFile(event.currentTarget.files?.[0])}
        />
      </div>
      {!file && <TextArea label="Or paste the JSON" code rows={6} wrap="off" {...bind("text")} />}
      <FolderField {...bind("folder")} />
      {isRefused && (
        <div>
          <Switch
            label="Save as its next version"
            isOn={overwrite}
            onToggle={() => setRefused({ input, mayOverwrite: !overwrite })}
          />
        </div>
      )}
    </FormDialog>
  );
}

function checkSize(blob: Blob): void {
  if (blob.size > FILE_BYTES_MAX) {
    const size = format(blob.size, "bytes");
    throw new Error(`This file has ${size}, and the limit is 16 MiB. Split the dashboard into several.`);
  }
}
