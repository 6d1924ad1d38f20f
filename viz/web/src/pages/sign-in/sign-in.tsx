// Signing in with a password, or by single sign-on.

import { useState } from "preact/hooks";
import { account } from "../../api/account";
import { post, requestUrl } from "../../api/client";
import { strobeCommand } from "../../api/command";
import { dropLocalCredential, localCredential } from "../../api/credential";
import { parseHash } from "../../app/links";
import { takeSignOutNote } from "../../app/sign-out-note";
import { LinkButton } from "../../ui/button";
import { TextField, useFields } from "../../ui/field";
import { Hint, Notice } from "../../ui/status";
import { sentence } from "../../ui/text";
import { LocalUserAdvice } from "./local-user";
import { SessionForm } from "./session-form";

/** The URL carries only a code, so that a link cannot put its own text on this page. */
const SSO_ERRORS = new Map([
  ["unavailable", "The identity provider is unreachable or misconfigured. See the broker’s log."],
  ["denied", "The identity provider denied access."],
  ["expired", "The attempt timed out, or was started in another browser. Try again."],
  ["invalid", "The identity provider’s response failed validation. See the broker’s log."],
  ["no_role", "None of your groups has a role here. Ask an administrator."],
  ["name", "Your name belongs to another user here, is disabled, or is not allowed. Ask an administrator."],
  ["unverified", "The identity provider has not verified your email address. The broker’s log says how to allow it."],
]);

export function SignIn() {
  const { values, bind } = useFields({ name: "", password: "" });
  const { sso } = account().sign_in;
  const send = () => post("/api/strobe/v1/sign-in", { ...values, name: values.name.trim() });

  // The broker would prefer a local link's credential to the session that the provider starts.
  const dropCredential = () => dropLocalCredential(localCredential());
  return (
    <>
      <SignInNotices />
      {sso !== null && (
        <>
          <LinkButton variant="primary" href={ssoUrl()} onClick={dropCredential}>
            Sign in with {sso}
          </LinkButton>
          <p class="divider">or</p>
        </>
      )}
      <SessionForm send={send} verb="Sign in" isPrimary={sso === null} name={bind("name")}>
        <TextField label="Password" type="password" autocomplete="current-password" required {...bind("password")} />
      </SessionForm>
      <Hint>
        Forgot your password? An administrator can reset it here, or on the broker’s machine with{" "}
        <code>{strobeCommand("user password NAME")}</code>
      </Hint>
    </>
  );
}

function SignInNotices() {
  const [signOutNote] = useState(takeSignOutNote);
  const [ssoError] = useState(takeSsoError);
  const { problem } = account().sign_in;
  const note = signOutNote || (problem && sentence(problem));
  return (
    <div class="column" role="status">
      {note ? <Notice tone="info">{note}</Notice> : null}
      {ssoError !== null && <Notice tone="alarm">Single sign-on failed. {SSO_ERRORS.get(ssoError)}</Notice>}
      <SignInAdvice />
    </div>
  );
}

function SignInAdvice() {
  const { required, needs_setup, sso, local_user } = account().sign_in;
  if (local_user) return <LocalUserAdvice user={local_user} />;
  if (!required) {
    return (
      <Notice tone="info">
        Sign-in is optional here. Your account’s role and labels apply until you sign out. An administrator adds
        accounts on the <a href="#/access/users">Users</a> page.
      </Notice>
    );
  }
  if (!needs_setup || sso !== null) return null;
  return (
    <Notice tone="info">
      There is no administrator yet. Run <code>{strobeCommand("user link")}</code> on the broker’s machine, and open the
      link.
    </Notice>
  );
}

/** The broker puts the code before the fragment, where it would otherwise stay for the life of the tab. */
function takeSsoError(): string | null {
  const code = new URLSearchParams(location.search).get("sso_error");
  if (code !== null) history.replaceState(null, "", location.pathname + location.hash);
  return code;
}

function ssoUrl(): string {
  // This form stands in for the requested page, whose URL stays. The provider sends the browser back there.
  const requested = parseHash(location.hash).path === "/sign-in" ? "" : location.hash;
  return requestUrl("/api/strobe/v1/sso/start", { next: location.pathname + requested });
}
