// What a dialog shows in place of its button where the page may not change hosts.

import type { VNode } from "preact";
import { account } from "../../api/account";
import { strobeCommand } from "../../api/command";
import { Copyable, shellCommand } from "../../ui/copyable";
import { NeedsLink } from "../../ui/needs-link";

/** `words` are the arguments of the `strobe` command that makes the change. */
export function HostCommand({ words }: { words: string[] }): VNode {
  return (
    <>
      <NeedsLink />
      <p>
        {account().sign_in.has_local_link
          ? "Or run this on the broker's machine:"
          : "Run this on the broker's machine:"}
      </p>
      <Copyable text={strobeCommand(shellCommand(...words))} />
    </>
  );
}
