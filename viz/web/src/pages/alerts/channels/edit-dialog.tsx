// The dialog that edits an added channel. Its name and kind stay, so that its secrets go to no other provider.

import { Fragment, type VNode } from "preact";
import { useState } from "preact/hooks";
import { get, postJson } from "../../../api/client";
import { Actions, Button } from "../../../ui/button";
import { FormDialog, InfoDialog, openDialog } from "../../../ui/dialog";
import { useFields } from "../../../ui/field";
import { withFormWords } from "../../../ui/form-words";
import { NeedsLink } from "../../../ui/needs-link";
import { errorSentence } from "../../../ui/text";
import { toast } from "../../../ui/toast";
import { hostLabelWarnings } from "../matchers";
import { confirmWithWarnings } from "../parts";
import { canEditChannels } from "../rights";
import { type AddedChannel, draftOfChannel, editedChannel } from "./edit";
import { FilterFields, SettingField } from "./fields";
import { initialValue, labelsOf, settingsOf } from "./kinds";

export function EditChannelButton({ name }: { name: string }): VNode {
  const open = () => openEditor(name).catch((error) => toast(`Cannot edit the channel. ${errorSentence(error)}`));
  return (
    <Button aria-label={`Edit ${name}`} onClick={open}>
      Edit
    </Button>
  );
}

async function openEditor(name: string): Promise<void> {
  if (!canEditChannels()) return openDialog(<ReadOnlyDialog name={name} />);

  const { channels } = await get("/api/strobe/v1/channels/added", {});
  const stored = channels.find((channel) => channel.name === name);
  if (!stored) throw new Error("It has been removed.");
  openDialog(<EditChannelDialog stored={stored} />);
}

function ReadOnlyDialog({ name }: { name: string }): VNode {
  return (
    <InfoDialog title={`Edit ${name}`}>
      <NeedsLink />
      <p>This browser may not change channels. On the command line, remove the channel and add it again.</p>
    </InfoDialog>
  );
}

function EditChannelDialog({ stored }: { stored: AddedChannel }): VNode {
  const { values: draft, bind } = useFields(draftOfChannel(stored));
  const { values: typed, set: setTyped } = useFields<string>(stored.settings);
  const [removed, setRemoved] = useState<string[]>([]);

  const submit = async () => {
    const channel = editedChannel(stored, { draft, typed, removed });
    const { warnings } = await withFormWords(labelsOf(stored.kind), () =>
      postJson("/api/strobe/v1/channels/add", { ...channel, replace: true }),
    );
    const outcome = `Saved the channel ${stored.name}. Send a test to check it.`;
    confirmWithWarnings(outcome, [...warnings, ...hostLabelWarnings(draft.labels)]);
  };
  return (
    <FormDialog title={`Edit ${stored.name}`} verb="Save" onSubmit={submit}>
      {settingsOf(stored.kind).map((setting) => {
        const { key, label, isOptional } = setting;
        const hasHiddenValue = stored.secrets.includes(key) && !removed.includes(key);
        return (
          <Fragment key={key}>
            <SettingField
              setting={setting}
              hasHiddenValue={hasHiddenValue}
              value={typed[key] ?? initialValue(setting)}
              onValue={(value) => setTyped({ [key]: value })}
            />
            {hasHiddenValue && isOptional && (
              <Actions end>
                <Button variant="plain" onClick={() => setRemoved([...removed, key])}>
                  Clear “{label}”
                </Button>
              </Actions>
            )}
          </Fragment>
        );
      })}
      <FilterFields bind={bind} />
    </FormDialog>
  );
}
