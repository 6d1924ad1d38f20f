// The signed-in user's own account: its rights, its password and its sessions.

import { account, changeSession } from "../../api/account";
import { post } from "../../api/client";
import { dropLocalCredential, localCredential } from "../../api/credential";
import { setPreference } from "../../app/preferences";
import { leaveSignOutNote } from "../../app/sign-out-note";
import { Actions, Button, LinkButton } from "../../ui/button";
import { FormDialog, openDialog } from "../../ui/dialog";
import { TextField, useFields } from "../../ui/field";
import { NewPasswordFields, useNewPassword } from "../../ui/new-password";
import { Hint, Notice } from "../../ui/status";
import { errorSentence } from "../../ui/text";
import { confirmChange, toast } from "../../ui/toast";
import { RightsTags, ROLES } from "./rights";
import { Sessions } from "./sessions";

/** The ways to be signed in without a session. */
const SIGN_IN_METHODS: Record<string, string> = {
  link: "You are signed in with a local link, in this browser only, until you sign out or Strobe restarts.",
  key: "You are signed in with a key that this browser or a proxy sends.",
  certificate: "You are signed in with a client certificate. To sign out, remove it from the browser.",
  proxy: "You are signed in through the proxy in front of Strobe. Sign out there.",
};
const LIMITED_OPERATOR = "Can view, silence and acknowledge alerts with these labels.";

export function OwnAccount() {
  const { identity, role, only, via, has_password, may } = account();
  return (
    <div class="column">
      {!may.read && (
        <Notice tone="warn">A {role} cannot see the dashboard. Ask an administrator for another role.</Notice>
      )}
      <section class="sheet entry">
        <div class="entry-main">
          <div class="entry-title">
            <h2>{identity}</h2>
            <RightsTags rights={{ role, only }} />
          </div>
          <Hint>{role === "operator" && only ? LIMITED_OPERATOR : ROLES[role]}</Hint>
          {via && via !== "session" && <Hint>{SIGN_IN_METHODS[via]}</Hint>}
        </div>
        <Actions>
          {has_password && <Button onClick={() => openDialog(<PasswordDialog />)}>Change password</Button>}
          {via === "link" && <LinkButton href="#/sign-in">Sign in with an account</LinkButton>}
        </Actions>
      </section>
      {via !== "key" && via !== "link" && <Sessions owners="own" />}
    </div>
  );
}

/** Ends this browser's session. */
export function signOut(): Promise<void> {
  return changeSession(async () => {
    await post("/api/strobe/v1/sign-out", {});

    // The end of a local link leads to no sign-in page, and to no reload.
    if (account().via === "link") {
      dropLocalCredential(localCredential());
      toast("You are signed out.");
      location.replace("#/");
      return;
    }
    leaveSignOutNote("You are signed out.");

    // The next user of this browser must not find this one's draft or page.
    setPreference("rule-draft", "");
    history.replaceState(null, "", "#/");
  }).catch((error) => toast(`You are still signed in. ${errorSentence(error)}`));
}

function PasswordDialog() {
  const { values, bind } = useFields({ current: "" });
  const password = useNewPassword();
  const change = async () => {
    await changeSession(() => post("/api/strobe/v1/password", { ...values, password: password.read() }));
    confirmChange("Your password has been changed.");
  };
  return (
    <FormDialog title="Change your password" verb="Change" onSubmit={change}>
      {/* Tells a password manager which entry to update. */}
      <input hidden autocomplete="username" value={account().identity ?? ""} />
      <TextField
        label="Current password"
        type="password"
        autocomplete="current-password"
        required
        {...bind("current")}
      />
      <NewPasswordFields label="New password" password={password} />
      <Hint>This browser stays signed in. Your other sessions and your client certificates are revoked.</Hint>
    </FormDialog>
  );
}
