// The button that silences a host's alerts. The dialog's code loads when it is first opened.

import type { VNode } from "preact";
import { Button } from "../../ui/button";
import { openDialog } from "../../ui/dialog";
import { toast } from "../../ui/toast";
import { matchersOf } from "../alerts/labels";
import { canChange } from "../alerts/rights";

export function SilenceButton({ instance }: { instance: string }): VNode | null {
  if (!canChange()) return null;

  const draft = { matchers: matchersOf({ instance }) };
  const open = () =>
    import("../alerts/silences/dialog").then(
      ({ SilenceDialog }) => openDialog(<SilenceDialog draft={draft} />),
      () => toast("The dialog could not be loaded. Reload to try again."),
    );
  return (
    <Button onClick={open}>
      Silence<span class="sr"> {instance}</span>
    </Button>
  );
}
