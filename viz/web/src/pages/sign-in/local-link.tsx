// Signs this browser in with the single-use link that `strobe up` prints on loopback.

import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { account, changeSession } from "../../api/account";
import { post } from "../../api/client";
import { storeLocalCredential } from "../../api/credential";
import { LinkButton } from "../../ui/button";
import { NeedsLink } from "../../ui/needs-link";
import { Loading, Notice } from "../../ui/status";
import { errorSentence } from "../../ui/text";
import { toast } from "../../ui/toast";
import { LocalUserAdvice } from "./local-user";

export function LocalLink({ token }: { token: string }): VNode {
  const [error, setError] = useState("");

  useLayoutEffect(() => {
    // The token must not stay in the address bar or in the tab's history.
    history.replaceState(null, "", "#/local-sign-in");
    signIn(token).then(
      () => location.replace("#/"),
      (failure) => {
        // Somebody who opens the link a second time already has what it gives.
        if (account().via === "link") location.replace("#/");
        else setError(errorSentence(failure));
      },
    );
  }, []);

  if (!error) return <Loading />;

  // No local link works for this user, so a new one would not help.
  const { identity, sign_in } = account();
  if (identity === null && sign_in.local_user) {
    return (
      <>
        <LocalUserAdvice user={sign_in.local_user} />
        <LinkButton href="#/sign-in">Sign in</LinkButton>
      </>
    );
  }
  return (
    <>
      <Notice tone="alarm" role="status">
        {error}
      </Notice>
      <NeedsLink />
      <LinkButton href="#/">Go to the fleet</LinkButton>
    </>
  );
}

async function signIn(token: string): Promise<void> {
  if (!token) throw new Error("This link is incomplete. Copy the whole link.");

  await changeSession(async () => {
    const { credential } = await post("/api/strobe/v1/local-sign-in", { token });

    // The live stream knows only the cookie, so a session beside the link would keep its limit by labels.
    if (account().via === "session") await post("/api/strobe/v1/sign-out", {});
    storeLocalCredential(credential);
  });
  toast("This browser is signed in as an administrator until Strobe restarts.");
}
