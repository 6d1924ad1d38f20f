// The dialog that edits a machine's tags, group, note, link and address. It sends only what was changed.

import type { VNode } from "preact";
import { account } from "../../api/account";
import { postForText } from "../../api/client";
import type { ListedMachine } from "../../api/generated";
import { Button, type ButtonProps } from "../../ui/button";
import { FormDialog, InfoDialog, openDialog } from "../../ui/dialog";
import { FieldRow, TextField } from "../../ui/field";
import { useKeptFields } from "../../ui/kept-fields";
import { confirmChange } from "../../ui/toast";
import { HostCommand } from "./command";
import { changeFlags, changesOf, fieldsOf } from "./edit-changes";

export function EditButton({ machine, ...button }: { machine: ListedMachine } & Pick<ButtonProps, "variant">): VNode {
  return (
    <Button {...button} onClick={() => openDialog(<EditDialog machine={machine} />)}>
      Edit<span class="sr"> {machine.instance}</span>
    </Button>
  );
}

function EditDialog({ machine }: { machine: ListedMachine }): VNode {
  // Several hosts may have the same name.
  const host = machine.id ?? machine.instance;
  const { values, bind } = useKeptFields(`host ${host}`, fieldsOf(machine));
  const changes = changesOf(machine, values);
  const flags = changeFlags(changes);

  const title = `Edit ${machine.instance}`;
  const fields = (
    <>
      <TextField
        label="Tags"
        help="Comma-separated, such as office, backup. Alerts are routed by the agent's labels, not by tags."
        {...bind("tags")}
      />
      <TextField label="Note" {...bind("note")} />
      <TextField label="Link" help="Such as its page in your wiki" placeholder="https://" {...bind("link")} />
      <FieldRow>
        <TextField label="Group" {...bind("group")} />
        <TextField label="Address for checks" placeholder="IP address or DNS name" {...bind("address")} />
      </FieldRow>
    </>
  );
  if (!account().may.hosts) {
    return (
      <InfoDialog title={title}>
        {fields}
        <HostCommand words={["hosts", "set", host, ...flags]} />
      </InfoDialog>
    );
  }

  const submit = async () => {
    if (flags.length > 0) confirmChange(await postForText("/api/strobe/v1/hosts/set", { host, ...changes }));
  };
  return (
    <FormDialog title={title} verb="Save" onSubmit={submit}>
      {fields}
    </FormDialog>
  );
}
