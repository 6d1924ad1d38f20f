// The button that silences a host's alerts, and the notice of its silences.
// The dialog's code loads when it is first opened.

import type { VNode } from "preact";
import type { ListedMachine } from "../../api/generated";
import { alertsLink } from "../../app/links";
import { Button } from "../../ui/button";
import { openDialog } from "../../ui/dialog";
import { Notice } from "../../ui/status";
import { joinFacts, shortTime } from "../../ui/text";
import { toast } from "../../ui/toast";
import { matchersOf } from "../alerts/labels";
import { canChange } from "../alerts/rights";
import { silencesOf, useActiveSilences } from "./silences";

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

/** Says until when the host is silenced, and leads to where that is ended. */
export function HostSilences({ host }: { host: ListedMachine }): VNode {
  useActiveSilences();
  return (
    <div class="host-silences">
      {silencesOf(host).map(({ id, ends_ms, by, comment }) => (
        <Notice key={id} tone="info">
          <b>Silenced until {shortTime(ends_ms)}</b> {joinFacts(by && `by ${by}`, comment)}
          {" · "}
          <a href={alertsLink("silences", { silence: id })}>{canChange() ? "Expire or edit" : "View"} the silence</a>
        </Notice>
      ))}
    </div>
  );
}
