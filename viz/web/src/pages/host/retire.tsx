// The button that retires a machine, or returns it to service.
//
// Without sign-in or a local link, the broker accepts no such changes over HTTP. The dialog then shows the `strobe` command instead.

import type { VNode } from "preact";
import { account, isGuest } from "../../api/account";
import { postForText } from "../../api/client";
import type { ListedMachine } from "../../api/generated";
import { Button, type ButtonProps } from "../../ui/button";
import { FormDialog, InfoDialog, openDialog } from "../../ui/dialog";
import { confirmChange } from "../../ui/toast";
import { HostCommand } from "./command";
import type { MarkedMachine } from "./installations";

const RETIRING =
  "A retired machine is not checked and does not count as lost. Its data is kept. Stop its agent first, if it has one: the machine returns to service when the agent sends data.";
const RETURNING = "The machine is checked again. If it has an agent that sends no data, it counts as lost.";

/** Whether to show the buttons that add, edit and retire hosts. */
export function canOfferHostChanges(): boolean {
  return account().may.hosts || isGuest();
}

export function RetireButton({
  machine,
  ...button
}: { machine: MarkedMachine } & Pick<ButtonProps, "variant">): VNode | null {
  if (machine.isReplaced) return null;
  return (
    <Button {...button} onClick={() => openDialog(<RetireDialog machine={machine} />)}>
      {machine.state === "retired" ? "Return to service" : "Retire"}
      <span class="sr"> {machine.instance}</span>
    </Button>
  );
}

function RetireDialog({ machine: { id, instance, state } }: { machine: ListedMachine }): VNode {
  const isRetired = state === "retired";
  const title = isRetired ? `Return ${instance} to service` : `Retire ${instance}`;
  const explanation = <p>{isRetired ? RETURNING : RETIRING}</p>;

  // Several hosts may have the same name.
  const host = id ?? instance;
  if (!account().may.hosts) {
    return (
      <InfoDialog title={title}>
        {explanation}
        <HostCommand words={["hosts", "retire", host, ...(isRetired ? ["--undo"] : [])]} />
      </InfoDialog>
    );
  }

  const submit = async () =>
    confirmChange(await postForText("/api/strobe/v1/hosts/retire", { host, undo: isRetired ? "1" : null }));
  return (
    <FormDialog title={title} verb={isRetired ? "Return to service" : "Retire"} onSubmit={submit}>
      {explanation}
    </FormDialog>
  );
}
