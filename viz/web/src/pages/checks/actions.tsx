// The buttons that change a check, and the dialogs that confirm a change.
//
// The broker accepts no such changes from an anonymous browser. The dialogs then show the `strobe` command instead.

import type { ComponentChildren, VNode } from "preact";
import { account } from "../../api/account";
import { postForText } from "../../api/client";
import type { ListedCheck } from "../../api/generated";
import { link } from "../../app/links";
import { Actions, Button } from "../../ui/button";
import { FormDialog, InfoDialog, openDialog } from "../../ui/dialog";
import { NeedsLink } from "../../ui/needs-link";
import { Hint } from "../../ui/status";
import { errorSentence } from "../../ui/text";
import { toast } from "../../ui/toast";
import { canOfferHostChanges } from "../host/retire";
import { BrokerCommand, checksCommand, showOutcome } from "./commands";
import { type CheckRequest, cloneDraft, draftOf, NEW_DRAFT } from "./draft";
import { CheckDialog } from "./editor";
import { checkText } from "./job-name";
import { checkLink, fingerprintText } from "./listing";
import { Address } from "./status";

interface CheckActionsProps {
  check: ListedCheck;
  checks: ListedCheck[];
  place: "list" | "detail";
}

interface CheckChange {
  route: "add" | "remove" | "pause" | "resume" | "new-url";
  check: ListedCheck;
  options?: Record<string, string>;
  onDone?(): void;
}

interface ChangeDialogProps extends CheckChange {
  title: string;
  verb: string;
  children?: ComponentChildren;
}

export function AddCheckButton({ checks }: { checks: ListedCheck[] }): VNode {
  return (
    <Button variant="primary" onClick={() => openDialog(<CheckDialog checks={checks} initial={NEW_DRAFT} />)}>
      Add check
    </Button>
  );
}

export function CheckActions({ check, checks, place }: CheckActionsProps): VNode | null {
  if (!canChange(check)) return null;

  // A check's page is addressed by its name and URL, so it follows when they change.
  const isDetail = place === "detail";
  const onMoved = (saved: CheckRequest) =>
    isDetail && location.replace(checkLink({ instance: saved.host, check: saved.check }));
  const onRemoved = () => isDetail && location.replace(link("/checks"));

  const draft = draftOf(check);
  const clone = cloneDraft(check);
  const button = (label: string, onClick: () => void) => (
    <Button {...(!isDetail && { variant: "plain" })} aria-label={`${label} ${subjectOf(check)}`} onClick={onClick}>
      {label}
    </Button>
  );
  return (
    <Actions end={!isDetail}>
      {button(check.is_paused ? "Resume" : "Pause", () => togglePause(check))}
      {draft &&
        button("Edit", () =>
          openDialog(<CheckDialog checks={checks} initial={draft} edited={check} onMoved={onMoved} />),
        )}
      {clone && button("Clone", () => openDialog(<CheckDialog checks={checks} initial={clone} />))}
      {isDetail && check.job && <Button onClick={() => openDialog(<NewUrlDialog check={check} />)}>New URL</Button>}
      {button("Remove", () => openDialog(<RemoveDialog check={check} onDone={onRemoved} />))}
    </Actions>
  );
}

/** Offers to trust the certificate that was refused. One that is refused despite its pin has expired. */
export function PinButton({ check }: { check: ListedCheck }): VNode | null {
  const pin = check.offered_pin;
  if (!pin || pin === check.options["pin"] || !canChange(check)) return null;
  return (
    <div class="check-pin">
      <Button
        variant="plain"
        aria-label={`Pin certificate of ${subjectOf(check)}`}
        onClick={() => openDialog(<PinDialog check={check} pin={pin} />)}
      >
        Pin certificate
      </Button>
    </div>
  );
}

/** It is easily undone, so it asks for no confirmation. */
function togglePause(check: ListedCheck): void {
  const route = check.is_paused ? "resume" : "pause";
  const verb = check.is_paused ? "Resume" : "Pause";
  if (account().may.hosts) applyChange({ route, check }).catch((error) => toast(errorSentence(error)));
  else openDialog(<ChangeDialog title={`${verb} the check`} verb={verb} route={route} check={check} />);
}

function RemoveDialog({ check, onDone }: { check: ListedCheck; onDone(): void }): VNode {
  return (
    <ChangeDialog title="Remove the check" verb="Remove" route="remove" check={check} onDone={onDone}>
      <p>
        Strobe stops checking{" "}
        <code>
          <Address text={checkText(check)} />
        </code>{" "}
        for <b>{check.instance}</b>. Its samples are kept.
        {check.job && " Its URL stops working."}
      </p>
    </ChangeDialog>
  );
}

function NewUrlDialog({ check }: { check: ListedCheck }): VNode {
  return (
    <ChangeDialog title="Replace the job's URL" verb="Replace" route="new-url" check={check}>
      <p>The current URL stops working at once. Give the job the new one before its next run.</p>
    </ChangeDialog>
  );
}

function PinDialog({ check, pin }: { check: ListedCheck; pin: string }): VNode {
  return (
    <ChangeDialog title="Pin the certificate" verb="Pin" route="add" check={check} options={{ ...check.options, pin }}>
      <p>
        <b>{check.instance}</b> sent a certificate that Strobe refused.
        {check.options["pin"] && <b> It differs from the one that is pinned.</b>} Its SHA-256 fingerprint is:
      </p>
      <pre>{fingerprintText(pin)}</pre>
      <p>Compare it with the output of this command on the server:</p>
      <pre>openssl x509 -noout -fingerprint -sha256 -in FILE</pre>
      <Hint>
        This check will trust that certificate until it expires, whatever its name and issuer. A pinned check sends no
        credentials.
      </Hint>
    </ChangeDialog>
  );
}

function ChangeDialog({ title, verb, children, ...change }: ChangeDialogProps): VNode {
  if (!account().may.hosts) {
    return (
      <InfoDialog title={title}>
        {children}
        <NeedsLink />
        <BrokerCommand text={checksCommand(change.route, paramsOf(change))} />
      </InfoDialog>
    );
  }
  return (
    <FormDialog title={title} verb={verb} onSubmit={() => applyChange(change)}>
      {children}
    </FormDialog>
  );
}

async function applyChange(change: CheckChange): Promise<void> {
  showOutcome(await postForText(`/api/strobe/v1/checks/${change.route}`, paramsOf(change)));
  change.onDone?.();
}

function paramsOf({ check: { instance, check }, options }: CheckChange): { host: string; check: string } {
  return { host: instance, check, ...options };
}

function canChange(check: ListedCheck): boolean {
  return canOfferHostChanges() && !check.is_for_all;
}

function subjectOf(check: ListedCheck): string {
  return `${checkText(check)} of ${check.instance}`;
}
