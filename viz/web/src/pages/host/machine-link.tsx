// The link that an operator has given a machine.

import type { VNode } from "preact";
import { safeUrl } from "../../ui/safe-url";

/** It shows only the site, since a URL can be long. */
export function MachineLink({ url }: { url: string }): VNode | null {
  const href = safeUrl(url);
  if (href === undefined) return null;
  return (
    <a class="machine-link" href={href} title={url} target="_blank" rel="noreferrer">
      {url.replace(/^https?:\/\/([^/?#]*).*$/i, "$1")}
    </a>
  );
}
