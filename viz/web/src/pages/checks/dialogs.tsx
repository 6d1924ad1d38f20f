// The buttons and dialogs that add, edit and remove checks.
//
// Without sign-in, the broker accepts no such changes over HTTP. The dialogs then show the `strobe` command instead.

import type { VNode } from "preact";
import { account } from "../../api/account";
import { get, postForText } from "../../api/client";
import type { ListedCheck } from "../../api/generated";
import { Actions, Button } from "../../ui/button";
import { Copyable, shellCommand } from "../../ui/copyable";
import { FormDialog, InfoDialog, openDialog } from "../../ui/dialog";
import { useFields } from "../../ui/field";
import { Hint, Notice } from "../../ui/status";
import { errorSentence } from "../../ui/text";
import { confirmChange } from "../../ui/toast";
import { type CheckDraft, type CheckRequest, draftOf, findDuplicate, NEW_DRAFT, requestOf } from "./draft";
import { CheckFields } from "./fields";

interface CheckDialogProps {
  /** All checks, as they were when the dialog opened. */
  checks: ListedCheck[];
  initial: CheckDraft;
  edited?: ListedCheck | undefined;
}

const COMMAND_NOTE = "Run this on the broker's machine. With sign-in, operators can do it here.";

export function AddCheckButton({ checks }: { checks: ListedCheck[] }): VNode {
  return (
    <Button variant="primary" onClick={() => openDialog(<CheckDialog checks={checks} initial={NEW_DRAFT} />)}>
      Add check
    </Button>
  );
}

export function CheckActions({ check, checks }: { check: ListedCheck; checks: ListedCheck[] }): VNode {
  const subject = `${check.check} of ${check.instance}`;
  const draft = draftOf(check);
  const edit = () => draft && openDialog(<CheckDialog checks={checks} initial={draft} edited={check} />);
  const remove = () => openDialog(<RemoveDialog check={check} />);
  return (
    <Actions end>
      {draft && (
        <Button variant="plain" aria-label={`Edit ${subject}`} onClick={edit}>
          Edit
        </Button>
      )}
      <Button variant="plain" aria-label={`Remove ${subject}`} onClick={remove}>
        Remove
      </Button>
    </Actions>
  );
}

function CheckDialog({ checks, initial, edited }: CheckDialogProps): VNode {
  // A URL may hold a token, so the fields are not kept in the browser's storage.
  const { values: draft, bind } = useFields(initial);
  const title = edited ? "Edit the check" : "Add a check";
  const fields = (
    <>
      <CheckFields draft={draft} bind={bind} />
      {edited && <Hint>The uptime history is kept if you change only the options.</Hint>}
    </>
  );

  if (!account().may.hosts) {
    return (
      <InfoDialog title={title}>
        {fields}
        <SaveCommand checks={checks} draft={draft} edited={edited} />
      </InfoDialog>
    );
  }
  return (
    <FormDialog title={title} verb={edited ? "Save" : "Add"} onSubmit={() => save(requestOf(draft, edited), edited)}>
      {fields}
    </FormDialog>
  );
}

async function save(request: CheckRequest, edited: ListedCheck | undefined): Promise<void> {
  // The route also updates, which would replace another check's options unnoticed.
  const duplicate = findDuplicate(await get("/api/strobe/v1/checks", {}), request, edited);
  if (duplicate) throw new Error(duplicateText(duplicate));

  // The broker swaps checks only within one host. A check that moves is added first, so that a failure loses nothing.
  const { host, check, options } = request;
  const replaces = edited?.instance === host ? edited.check : null;
  const outcome = await postForText("/api/strobe/v1/checks/add", { host, check, ...options, replaces });
  if (edited && replaces === null) {
    await removeCheck(edited).catch((error) => {
      throw new Error(`${outcome} The previous check could not be removed. ${errorSentence(error)}`);
    });
  }
  confirmChange(outcome);
}

function SaveCommand({ checks, draft, edited }: Omit<CheckDialogProps, "initial"> & { draft: CheckDraft }): VNode {
  if (!(draft.kind === "url" ? draft.url : draft.host).trim())
    return <Hint>Fill in the form to get the command that adds the check.</Hint>;

  let request: CheckRequest;
  try {
    request = requestOf(draft, edited);
  } catch (error) {
    return <Hint>{errorSentence(error)}</Hint>;
  }

  const { host, check, options } = request;
  const commands = [checksCommand("add", check, { host, ...options })];
  if (edited && (edited.instance !== host || edited.check !== check)) commands.push(removeCommand(edited));
  const duplicate = findDuplicate(checks, request, edited);
  return (
    <>
      {duplicate && <Notice tone="warn">{duplicateText(duplicate)} The command replaces its options.</Notice>}
      <p>{COMMAND_NOTE}</p>
      <Copyable text={commands.join(" &&\n")} />
    </>
  );
}

function RemoveDialog({ check }: { check: ListedCheck }): VNode {
  const title = "Remove the check";
  const explanation = (
    <p>
      Strobe stops running <code>{check.check}</code> for <b>{check.instance}</b>. Its samples are kept.
    </p>
  );

  if (!account().may.hosts) {
    return (
      <InfoDialog title={title}>
        {explanation}
        <p>{COMMAND_NOTE}</p>
        <Copyable text={removeCommand(check)} />
      </InfoDialog>
    );
  }
  return (
    <FormDialog title={title} verb="Remove" onSubmit={() => removeCheck(check).then(confirmChange)}>
      {explanation}
    </FormDialog>
  );
}

function removeCheck({ instance, check }: ListedCheck): Promise<string> {
  return postForText("/api/strobe/v1/checks/remove", { host: instance, check });
}

function duplicateText({ instance, check, is_for_all }: ListedCheck): string {
  return `${instance} already has the check ${check}${is_for_all ? ", from broker.checks" : ""}.`;
}

function removeCommand({ instance, check }: ListedCheck): string {
  return checksCommand("remove", check, { host: instance });
}

/** With `=`, a value may begin with a dash. */
function checksCommand(verb: string, check: string, flags: Record<string, string>): string {
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  return shellCommand("strobe", "checks", verb, check, ...words);
}
