// The dialog that adds or edits a check. If this browser may not save, it shows the `strobe` command instead.

import type { VNode } from "preact";
import { account } from "../../api/account";
import { get, postForText } from "../../api/client";
import type { ListedCheck } from "../../api/generated";
import { BROWSER_ZONE } from "../../app/time-zone";
import { FormDialog, InfoDialog } from "../../ui/dialog";
import { useFields } from "../../ui/field";
import { withFormWords } from "../../ui/form-words";
import { counted } from "../../ui/format";
import { NeedsLink } from "../../ui/needs-link";
import { Hint, Notice } from "../../ui/status";
import { errorSentence } from "../../ui/text";
import { confirmChange } from "../../ui/toast";
import { currentZoneName } from "../alerts/zone-field";
import { BrokerCommand, checksCommand, showOutcome } from "./commands";
import { type CheckDraft, type CheckRequest, findDuplicate, requestOf, splitDraft } from "./draft";
import { CheckFields, FIELD_LABELS } from "./fields";
import { checkText } from "./job-name";

interface CheckDialogProps {
  /** All checks, as they were when the dialog opened. */
  checks: ListedCheck[];
  initial: CheckDraft;
  edited?: ListedCheck | undefined;
  /** Called if saving has changed the name or the address of the edited check. */
  onMoved?(saved: CheckRequest): void;
}

export function CheckDialog({ checks, initial, edited, onMoved }: CheckDialogProps): VNode {
  // A cron expression without a zone is in UTC, and an edit must not move it.
  const zone = initial.cron ? initial.zone : currentZoneName(BROWSER_ZONE);

  // A URL may hold a token, so the fields are not kept in the browser's storage.
  const { values: draft, set, bind } = useFields({ ...initial, zone });
  const title = edited ? `Edit the ${edited.job ? `job ${initial.job}` : "check"}` : "Add a check";
  const fields = (
    <>
      <CheckFields draft={draft} bind={bind} isNew={!edited} />
      {edited && (
        <Hint>
          {edited.job ? "The job keeps its URL." : "The uptime history is kept if you change only the options."}
        </Hint>
      )}
    </>
  );

  if (!account().may.hosts) {
    return (
      <InfoDialog title={title}>
        <NeedsLink />
        {fields}
        <SaveCommand checks={checks} draft={draft} edited={edited} />
      </InfoDialog>
    );
  }

  const submit = async () => {
    const drafts = edited ? [draft] : splitDraft(draft);
    if (drafts.length > 1) return addSites(drafts, (sites) => set({ url: sites.join(" ") }));

    const request = requestOf(draft, edited);
    await save(request, edited);
    if (edited && isMoved(edited, request)) onMoved?.(request);
  };
  return (
    <FormDialog title={title} verb={edited ? "Save" : "Add"} onSubmit={() => withFormWords(FIELD_LABELS, submit)}>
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
  const replaces = edited?.instance === host && edited.check !== check ? edited.check : null;
  const outcome = await postForText("/api/strobe/v1/checks/add", { host, check, ...options, replaces });
  if (edited && edited.instance !== host) {
    if (edited.is_paused) await postForText("/api/strobe/v1/checks/pause", { host, check });
    await postForText("/api/strobe/v1/checks/remove", { host: edited.instance, check: edited.check }).catch((error) => {
      throw new Error(`${outcome} The previous check could not be removed. ${errorSentence(error)}`);
    });
  }
  showOutcome(outcome);
}

/** Skips the sites that have a check. If the broker refuses one, `onStopped` gets it and those after it. */
async function addSites(drafts: CheckDraft[], onStopped: (sites: string[]) => void): Promise<void> {
  const requests = drafts.map((draft) => requestOf(draft));
  const listed = await get("/api/strobe/v1/checks", {});
  const added = new Set<string>();

  for (const [index, request] of requests.entries()) {
    const { host, check, options } = request;
    if (added.has(check) || findDuplicate(listed, request)) continue;
    try {
      await postForText("/api/strobe/v1/checks/add", { host, check, ...options });
    } catch (error) {
      onStopped(drafts.slice(index).map(({ url }) => url));
      throw new Error(`Added ${counted(added.size, "check")}, and stopped at ${check}. ${errorSentence(error)}`);
    }
    added.add(check);
  }

  const skippedCount = requests.length - added.size;
  const skipped = skippedCount > 0 ? ` Skipped ${counted(skippedCount, "duplicate")}.` : "";
  confirmChange(`Added ${counted(added.size, "check")}.${skipped}`);
}

function SaveCommand({ checks, draft, edited }: Omit<CheckDialogProps, "initial"> & { draft: CheckDraft }): VNode {
  const target = { url: draft.url, job: draft.job }[draft.kind] ?? draft.host;
  if (!target.trim()) return <Hint>Fill in the form to get the command that adds the check.</Hint>;

  let requests: CheckRequest[];
  try {
    requests = (edited ? [draft] : splitDraft(draft)).map((one) => requestOf(one, edited));
  } catch (error) {
    return <Hint>{errorSentence(error)}</Hint>;
  }

  const commands = requests.map(({ host, check, options }) => checksCommand("add", { check, host, ...options }));
  if (edited && requests.some((request) => isMoved(edited, request))) {
    if (edited.is_paused) commands.push(...requests.map(({ host, check }) => checksCommand("pause", { check, host })));
    commands.push(checksCommand("remove", { check: edited.check, host: edited.instance }));
  }
  const duplicates = requests.flatMap((request) => findDuplicate(checks, request, edited) ?? []);
  return (
    <>
      {duplicates.map(duplicateText).map((text) => (
        <Notice key={text} tone="warn">
          {text} The command replaces its options.
        </Notice>
      ))}
      <BrokerCommand text={commands.join(" &&\n")} />
    </>
  );
}

function isMoved(edited: ListedCheck, { host, check }: CheckRequest): boolean {
  return edited.instance !== host || edited.check !== check;
}

function duplicateText(listed: ListedCheck): string {
  return `Host ${listed.instance} already has the check ${checkText(listed)}${listed.is_for_all ? ", from broker.checks" : ""}.`;
}
