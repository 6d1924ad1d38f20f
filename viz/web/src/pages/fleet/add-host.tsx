// The dialog that adds a host: the commands that install an agent, or a form for a machine without one.
//
// Without sign-in or a local link, the broker accepts no such changes over HTTP. The dialog then shows the `strobe` command instead.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { account } from "../../api/account";
import { get, postForText } from "../../api/client";
import { refreshQueries } from "../../api/query";
import { link } from "../../app/links";
import { Actions, Button } from "../../ui/button";
import { InfoDialog, openDialog } from "../../ui/dialog";
import { FieldRow, RadioGroup, TextField } from "../../ui/field";
import { Form, FormError, useSubmission } from "../../ui/form";
import { useKeptFields } from "../../ui/kept-fields";
import { Hint, Notice } from "../../ui/status";
import { HostCommand } from "../host/command";
import { canOfferHostChanges } from "../host/retire";
import { AgentCommands } from "./agent-commands";
import { Arrivals, useArrivals } from "./arrivals";
import { useBrokerAddress } from "./broker-address";

const TOKEN_LIFETIME_MS = 3_600_000;
const KINDS = { agent: "With an agent", machine: "Without an agent" };
const NO_MACHINE = { host: "", address: "", group: "", checks: "" };

export function AddHostButton(): VNode | null {
  if (!canOfferHostChanges()) return null;
  return <Button onClick={() => openDialog(<AddHostDialog />)}>Add host</Button>;
}

export function AddHostDialog(): VNode {
  const [kind, setKind] = useState("agent");

  // What was entered or created is kept here, so that it outlasts a look at the other kind.
  const enrolment = useEnrolment();
  const machine = useKeptFields("machine", NO_MACHINE);
  return (
    <InfoDialog title="Add a host">
      <RadioGroup label="Kind of host" choices={KINDS} value={kind} onValue={setKind} />
      {kind === "agent" ? <AgentSteps {...enrolment} /> : <MachineForm {...machine} />}
    </InfoDialog>
  );
}

function useEnrolment() {
  const address = useBrokerAddress();
  const [typed, setBroker] = useState<string | null>(null);
  const [token, setToken] = useState("");
  const arrivals = useArrivals();
  return { address, broker: typed ?? address?.reachable ?? "HOST:PORT", setBroker, token, setToken, arrivals };
}

function AgentSteps({ address, broker, setBroker, token, setToken, arrivals }: ReturnType<typeof useEnrolment>): VNode {
  const submission = useSubmission(async () =>
    setToken(await postForText("/api/strobe/v1/tokens", { lifetime_ms: TOKEN_LIFETIME_MS }, "url")),
  );

  return (
    <>
      <TextField
        label="Broker address"
        help="The host must reach it over UDP."
        code
        value={broker}
        onValue={setBroker}
      />
      {address?.isLoopback && (
        <Notice tone="warn">
          The broker listens only on loopback. For hosts on other machines, restart it with{" "}
          <code class="add-host-flag">--broker-listen 0.0.0.0:{address.port}</code>.
        </Notice>
      )}
      <p>1. Create a token. It is valid for one host and one hour.</p>
      {account().may.administer ? (
        <Form submission={submission}>
          <Actions>
            <Button type="submit" variant="primary">
              {token ? "Create another token" : "Create token"}
            </Button>
          </Actions>
          <FormError submission={submission} />
        </Form>
      ) : (
        <>
          <HostCommand words={["token", "create"]} />
          <TextField
            label="Token"
            help="Paste the output of that command here."
            code
            value={token}
            onValue={setToken}
          />
        </>
      )}
      <AgentCommands broker={broker.trim()} token={token.trim() || "TOKEN"} />
      <Arrivals query={arrivals} />
    </>
  );
}

function MachineForm({ values, set, bind }: ReturnType<typeof useKeptFields<keyof typeof NO_MACHINE>>): VNode {
  const [outcome, setOutcome] = useState("");
  const host = values.host.trim();
  const check = values.checks.split(/\s+/).filter(Boolean);
  const options = { address: values.address.trim() || null, group: values.group.trim() || null, check };
  const flags = Object.entries(options).flatMap(([name, all]) =>
    [all ?? []].flat().flatMap((one) => [`--${name}`, one]),
  );

  const submission = useSubmission(async () => {
    setOutcome("");
    if (!account().may.hosts) return;

    // The route also updates, which would change a machine's checks unnoticed. The page's list may be older than this
    // dialog's last addition.
    const hosts = await get("/api/strobe/v1/hosts", {});
    if (hosts.some(({ instance }) => instance === host)) throw new Error(`A host named ${host} already exists.`);
    setOutcome(await postForText("/api/strobe/v1/hosts/add", { host, ...options }).catch(rethrowForForm));
    set(NO_MACHINE);
    refreshQueries();
  });

  return (
    <Form submission={submission}>
      <Hint>
        For a switch, a printer or another machine that Strobe only checks over the network. For a website, or for a
        check with options, use the <a href={link("/checks")}>Checks page</a>.
      </Hint>
      <FieldRow>
        <TextField label="Name" required {...bind("host")} />
        <TextField label="Address" placeholder="IP address or DNS name" {...bind("address")} />
      </FieldRow>
      <TextField label="Group" {...bind("group")} />
      <TextField
        label="Checks"
        help="Space-separated, such as icmp tcp:22 https:443/health tls:993"
        code
        {...bind("checks")}
      />
      <FormError submission={submission} />
      {outcome && (
        <Notice tone="good" role="status">
          {outcome}
        </Notice>
      )}
      {account().may.hosts ? (
        <Actions>
          <Button type="submit" variant="primary">
            Add machine
          </Button>
        </Actions>
      ) : (
        <HostCommand words={["hosts", "add", host || "NAME", ...flags]} />
      )}
    </Form>
  );
}

/** The broker words its refusals for `strobe hosts add`, whose flags are this form's fields. */
function rethrowForForm(error: Error): never {
  const message = error.message
    .replace("pass --address too", "enter its address")
    .replace(/^--address /, "the address ")
    .replace(/^--check /, "Checks: ");
  throw new Error(message);
}
