// What the sign-in and setup forms share.

import type { ComponentChildren } from "preact";
import { account, changeSession } from "../../api/account";
import { strobeCommand } from "../../api/command";
import { dropLocalCredential, localCredential } from "../../api/credential";
import { Button } from "../../ui/button";
import { type Binding, TextField } from "../../ui/field";
import { Form, FormError, useSubmission } from "../../ui/form";

interface SessionFormProps {
  /** Sends the request that starts a session. The page changes as soon as the broker confirms the session. */
  send(): Promise<unknown>;
  verb: string;
  isPrimary: boolean;
  name: Binding;
  /** The password fields. */
  children: ComponentChildren;
}

export function SessionForm({ send, verb, isPrimary, name, children }: SessionFormProps) {
  const submission = useSubmission(async () => {
    try {
      await changeSession(async () => {
        await send();

        // The broker prefers a local link's credential to the session's cookie.
        dropLocalCredential(localCredential());
      });
    } catch (failure) {
      document.querySelector<HTMLInputElement>("[autocomplete=current-password]")?.select();
      throw failure;
    }
    if (account().identity === null)
      throw new Error(
        "The password is correct, but the browser did not keep the session. Allow cookies for this site.",
      );
  });
  return (
    <Form submission={submission}>
      <TextField label="Name" name="username" autocomplete="username" required spellcheck={false} {...name} />
      {children}
      <FormError submission={submission} />
      <Button type="submit" {...(isPrimary && { variant: "primary" })}>
        {verb}
      </Button>
    </Form>
  );
}

export function NewLinkAdvice() {
  return (
    <>
      For a new link, run <code>{strobeCommand("user link")}</code> on the broker’s machine.
    </>
  );
}
