// The dialogs that add, export and remove channels.
//
// The broker accepts that only from an administrator. For anybody else, the form produces a command.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { account, isGuest } from "../../../api/account";
import { get, postJson } from "../../../api/client";
import { strobeCommand } from "../../../api/command";
import { useQuery } from "../../../api/query";
import { Button } from "../../../ui/button";
import { Copyable, shellCommand } from "../../../ui/copyable";
import { FormDialog, InfoDialog, openDialog } from "../../../ui/dialog";
import { FieldRow, SelectField, TextField, useFields } from "../../../ui/field";
import { withFormWords } from "../../../ui/form-words";
import { NeedsLink } from "../../../ui/needs-link";
import { Hint, Notice } from "../../../ui/status";
import { errorSentence, sentence } from "../../../ui/text";
import { confirmChange } from "../../../ui/toast";
import { hostLabelWarnings } from "../matchers";
import { confirmWithWarnings } from "../parts";
import { canEditChannels, isReadOnlyBySetting } from "../rights";
import { FilterFields, SettingField } from "./fields";
import {
  addChannelCommand,
  CHANNEL_KINDS,
  type ChannelDraft,
  initialValue,
  labelsOf,
  newChannel,
  settingsOf,
} from "./kinds";

const KIND_NAMES = Object.fromEntries(Object.entries(CHANNEL_KINDS).map(([kind, { name }]) => [kind, name]));

/** Whether the user is offered changes to channels, in the browser or as commands. */
export function managesChannels(): boolean {
  return account().may.administer || isGuest();
}

export function AddChannelButton(): VNode {
  return <Button onClick={() => openDialog(<AddChannelDialog />)}>Add channel</Button>;
}

function AddChannelDialog(): VNode {
  const { values: draft, bind } = useFields({ name: "", kind: "email", severities: "", labels: "" });
  const { kind } = draft;

  // Kinds share the names of settings, but one provider's token must not go to another's address.
  const [typedByKind, setTypedByKind] = useState<Record<string, Record<string, string>>>({});
  const typed = typedByKind[kind] ?? {};

  const fields = (
    <>
      <FieldRow>
        <TextField label="Name" required placeholder="ops" {...bind("name")} />
        <SelectField label="Kind" choices={KIND_NAMES} {...bind("kind")} />
      </FieldRow>
      {settingsOf(kind).map((setting) => (
        <SettingField
          key={`${kind} ${setting.key}`}
          setting={setting}
          value={typed[setting.key] ?? initialValue(setting)}
          onValue={(value) => setTypedByKind((all) => ({ ...all, [kind]: { ...all[kind], [setting.key]: value } }))}
        />
      ))}
      <FilterFields bind={bind} />
    </>
  );

  if (!canEditChannels())
    return (
      <InfoDialog title="Add a channel">
        {isReadOnlyBySetting() ? (
          <Notice tone="info">
            This form cannot save because broker.alerts.http_changes is off. Fill it in, then run the command below.
          </Notice>
        ) : (
          <NeedsLink />
        )}
        {fields}
        <AddCommand draft={draft} typed={typed} />
        <Hint>To keep a secret out of the shell's history and the process list, replace it with @FILE.</Hint>
      </InfoDialog>
    );

  const submit = async () => {
    const channel = newChannel(draft, typed);
    const { warnings } = await withFormWords(labelsOf(kind), () => postJson("/api/strobe/v1/channels/add", channel));
    const outcome = `Added the channel ${channel.name}. Send a test to check it.`;
    confirmWithWarnings(outcome, [...warnings, ...hostLabelWarnings(draft.labels)]);
  };
  return (
    <FormDialog title="Add a channel" verb="Add" onSubmit={submit}>
      {fields}
    </FormDialog>
  );
}

function AddCommand({ draft, typed }: { draft: ChannelDraft; typed: Record<string, string> }): VNode {
  try {
    return <BrokerCommand words={addChannelCommand(newChannel(draft, typed))} />;
  } catch (error) {
    return <Notice tone="alarm">{errorSentence(error)}</Notice>;
  }
}

function BrokerCommand({ words }: { words: string[] }): VNode {
  return (
    <>
      <p>To do it on the command line, run this on the broker's machine:</p>
      <Copyable text={strobeCommand(shellCommand(...words))} />
    </>
  );
}

export function ExportChannelsButton(): VNode {
  return <Button onClick={() => openDialog(<ExportDialog />)}>Export</Button>;
}

function ExportDialog(): VNode {
  const load = (signal: AbortSignal) => get("/api/strobe/v1/channels/export", {}, signal);
  const { data, error } = useQuery(load, [], { isEnabled: account().may.administer });
  return (
    <InfoDialog title="Export the added channels as alertmanager.yml">
      {error !== null && <Notice tone="alarm">{sentence(error)}</Notice>}
      {data && <Copyable text={data.yaml} />}
      <p>For a file that includes the secrets, run this on the broker's machine:</p>
      <Copyable text={strobeCommand("alerts export")} />
    </InfoDialog>
  );
}

export function RemoveChannelButton({ name }: { name: string }): VNode {
  const submit = async () => {
    await postJson("/api/strobe/v1/channels/remove", { name });
    confirmChange(`Removed the channel ${name}.`);
  };
  const dialog = canEditChannels() ? (
    <FormDialog title={`Remove ${name}`} verb="Remove" onSubmit={submit}>
      <p>The channel gets no more notifications, and its settings are deleted.</p>
    </FormDialog>
  ) : (
    <InfoDialog title={`Remove ${name}`}>
      <NeedsLink />
      <BrokerCommand words={["alerts", "remove-channel", name]} />
    </InfoDialog>
  );
  return (
    <Button aria-label={`Remove ${name}`} onClick={() => openDialog(dialog)}>
      Remove
    </Button>
  );
}
