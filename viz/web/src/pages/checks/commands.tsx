// The `strobe checks` command for a change that the page may not make, and the broker's answer to one that it has made.

import type { VNode } from "preact";
import { strobeCommand } from "../../api/command";
import { refreshQueries } from "../../api/query";
import { Copyable, shellCommand } from "../../ui/copyable";
import { openDialog } from "../../ui/dialog";
import { confirmChange } from "../../ui/toast";
import { PingUrlDialog } from "./ping-url";

const PING_URL = /https?:\S+\/api\/strobe\/v1\/ping\/\S+/;

/** Returns the command that does what the route `checks/VERB` does with these parameters. */
export function checksCommand(
  verb: string,
  { check, labels, ...flags }: { check: string } & Record<string, string>,
): string {
  // With `=`, a value may begin with a dash.
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const labelWords = labels?.split(",").map((pair) => `--label=${pair}`) ?? [];
  return strobeCommand(shellCommand("checks", verb, check, ...words, ...labelWords));
}

export function BrokerCommand({ text }: { text: string }): VNode {
  return (
    <>
      <p>To do it on the command line, run this on the broker's machine:</p>
      <Copyable text={text} />
    </>
  );
}

/** Shows the broker's answer to a change. A job's URL gets a dialog, since the broker cannot show it again. */
export function showOutcome(outcome: string): void {
  // The first line names the check, which may itself be such a URL.
  const [, ...laterLines] = outcome.split("\n");
  const url = PING_URL.exec(laterLines.join("\n"))?.[0];
  if (url) {
    openDialog(<PingUrlDialog url={url} />);
    refreshQueries();
  } else {
    confirmChange(outcome);
  }
}
