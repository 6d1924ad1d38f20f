// Why a browser on the broker's own machine has to sign in, and what to do about it.

import type { VNode } from "preact";
import { account } from "../../api/account";
import { strobeCommand } from "../../api/command";
import { Copyable } from "../../ui/copyable";
import { Notice } from "../../ui/status";

/** What the broker reports if the kernel does not name the connection's owner. */
const UNKNOWN_USER = "unknown";

/** `user` is the Unix user at the browser's end of the connection. */
export function LocalUserAdvice({ user }: { user: string }): VNode {
  const { needs_setup, sso } = account().sign_in;
  const needsLink = needs_setup && sso === null;
  return (
    <div class="column local-user">
      <Notice tone="info">
        Only root and the user who runs Strobe get in without an account, and never through a proxy. This browser
        connects as {user === UNKNOWN_USER ? "an unknown user" : <b>{user}</b>}.{" "}
        {needsLink ? "To create the first administrator, run this and open the link:" : "Sign in to continue."}
      </Notice>
      {needsLink && <Copyable text={`sudo ${strobeCommand("user link")}`} />}
    </div>
  );
}
