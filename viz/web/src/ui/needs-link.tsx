// The note in a form that cannot save, because this browser has not opened a sign-in link.

import type { VNode } from "preact";
import { account } from "../api/account";
import { strobeCommand } from "../api/command";
import { Copyable } from "./copyable";
import { Notice } from "./status";

/** Renders nothing where no link can be had, or where the browser has used one. */
export function NeedsLink(): VNode | null {
  const { identity, sign_in } = account();
  if (identity !== null || !sign_in.has_local_link) return null;
  return (
    <div class="column needs-link">
      <Notice tone="info">
        To make changes in this browser, open the sign-in link that Strobe printed at its start. This command prints a
        new one:
      </Notice>
      <Copyable text={strobeCommand("user link --browser")} />
    </div>
  );
}
