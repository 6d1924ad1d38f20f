// Creates the first administrator, with the token from the link that `strobe user link` prints.

import { account } from "../../api/account";
import { post } from "../../api/client";
import { LinkButton } from "../../ui/button";
import { useFields } from "../../ui/field";
import { NewPasswordFields, useNewPassword } from "../../ui/new-password";
import { Hint, Notice } from "../../ui/status";
import { NewLinkAdvice, SessionForm } from "./session-form";

export function Setup({ token }: { token: string }) {
  const { values, bind } = useFields({ name: "" });
  const password = useNewPassword();

  const { required, needs_setup } = account().sign_in;
  if (required && !needs_setup) {
    return (
      <>
        <p>This link no longer works, because an administrator already exists.</p>
        <LinkButton variant="primary" href="#/">
          Sign in
        </LinkButton>
      </>
    );
  }
  if (!token) {
    return (
      <Notice tone="alarm">
        This link is incomplete. Copy the whole link. <NewLinkAdvice />
      </Notice>
    );
  }

  const send = () => post("/api/strobe/v1/setup", { token, name: values.name.trim(), password: password.read() });
  return (
    <>
      <Hint>This account can add users, and keys for programs. The link works only once.</Hint>
      <SessionForm send={send} verb="Create and sign in" isPrimary name={bind("name")}>
        <NewPasswordFields label="Password" password={password} />
      </SessionForm>
    </>
  );
}
