// What a new installation still lacks: a channel, a second host, a check and logs. A step goes away once it is done.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { account } from "../../api/account";
import { get } from "../../api/client";
import { now } from "../../api/clock";
import type { ListedMachine } from "../../api/generated";
import { useQuery } from "../../api/query";
import { link } from "../../app/links";
import { preference, setPreference } from "../../app/preferences";
import { Button } from "../../ui/button";
import { Copyable } from "../../ui/copyable";
import { InfoDialog, openDialog } from "../../ui/dialog";
import { Hint } from "../../ui/status";
import { canOfferHostChanges } from "../host/retire";
import { AddHostDialog } from "./add-host";

type Step = { title: string; benefit: string; isDone: boolean } & ({ href: string } | { dialog: VNode });

const REFRESH_MS = 15_000;
const LOGS_LOOKBACK_S = 86_400;

/** `hosts` includes the machines without an agent. */
export function NextSteps({ hosts }: { hosts: ListedMachine[] }): VNode | null {
  const [isHidden, setHidden] = useState(preference("hide-next-steps") !== "");
  const isEnabled = !isHidden && canOfferHostChanges() && account().only === null;

  // A failure needs no message of its own: the live stream reports a broker that is unreachable.
  const { data } = useQuery(loadProgress, [], { everyMs: REFRESH_MS, isEnabled });
  if (!isEnabled || !data) return null;

  const steps: Step[] = [
    {
      title: "Add a channel",
      benefit: "Get alerts by email or chat",
      isDone: data.hasChannel,
      href: link("/settings"),
    },
    {
      title: "Add a host",
      benefit: "Monitor another machine",
      isDone: hosts.length > 1,
      dialog: <AddHostDialog />,
    },
    { title: "Add a check", benefit: "Watch a website or a cron job", isDone: data.hasCheck, href: link("/checks") },
    { title: "Collect logs", benefit: "Search files and the journal", isDone: data.hasLogs, dialog: <LogsDialog /> },
  ];
  const open = steps.filter((step) => !step.isDone);
  if (open.length === 0) return null;

  const hide = () => {
    setPreference("hide-next-steps", "1");
    setHidden(true);
  };
  return (
    <section class="next-steps" aria-label="Next steps">
      <h2>Next steps</h2>
      <ul>
        {open.map((step) => (
          <li key={step.title}>
            {"href" in step ? (
              <a href={step.href}>{step.title}</a>
            ) : (
              <button type="button" onClick={() => openDialog(step.dialog)}>
                {step.title}
              </button>
            )}
            <span class="why">{step.benefit}</span>
          </li>
        ))}
      </ul>
      <Button variant="plain" aria-label="Hide the next steps" onClick={hide}>
        Hide
      </Button>
    </section>
  );
}

/** Only a host's own settings may name its logs, so the page can only describe them. */
function LogsDialog(): VNode {
  return (
    <InfoDialog title="Collect logs">
      <p>
        For the machine that runs <code>strobe up</code>, restart it with these flags:
      </p>
      <Copyable text="--logs '/var/log/**/*.log' --journal" />
      <p>
        On another host, add this to the end of <code>/etc/strobe/agent.toml</code>, and restart the agent:
      </p>
      <Copyable text={'[agent.logs]\npaths = ["/var/log/**/*.log"]'} />
      <Hint>The agent needs permission to read the files. New lines appear on the Logs page within a second.</Hint>
    </InfoDialog>
  );
}

async function loadProgress(signal: AbortSignal) {
  const start = Math.floor(now() / 1000) - LOGS_LOOKBACK_S;
  const [{ channels }, checks, services] = await Promise.all([
    get("/api/strobe/v1/channels", {}, signal),
    get("/api/strobe/v1/checks", {}, signal),
    get("/loki/api/v1/label/service_name/values", { start }, signal),
  ]);

  // The messages of jobs are stored as logs too, although no log is collected.
  const hasLogs = services.data?.some((name) => name !== "strobe-job") ?? false;
  return { hasChannel: channels.length > 0, hasCheck: checks.length > 0, hasLogs };
}
