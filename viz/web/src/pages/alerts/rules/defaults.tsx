// Adjusts a default rule: turns it off or on, for all hosts or some, and changes its threshold.

import { account } from "../../../api/account";
import { get, postJson } from "../../../api/client";
import { useQuery } from "../../../api/query";
import type { Body, Result } from "../../../api/route-types";
import { currentQuery } from "../../../app/router";
import { Actions, Button } from "../../../ui/button";
import { FormDialog, openDialog } from "../../../ui/dialog";
import { RadioGroup, TextField, useFields } from "../../../ui/field";
import { setFilter } from "../../../ui/list-controls";
import { Hint, Notice, Tag } from "../../../ui/status";
import { errorSentence } from "../../../ui/text";
import { confirmChange, toast } from "../../../ui/toast";
import { needed, number } from "../editor/values";
import { commaList, commaText } from "../matchers";
import { HostsField } from "../pickers";
import { canChangeRules } from "../rights";

export type DefaultRule = Result<"GET", "/api/strobe/v1/rules/defaults">["rules"][number];
type Adjustment = Body<"POST", "/api/strobe/v1/rules/adjust">;
type Threshold = NonNullable<DefaultRule["threshold"]>;

const REFRESH_MS = 5000;
const LOOPBACK_TARGET = /(^|[\s,])(127\.[\d.]+|localhost|\[::1\]):\d/;
const SCOPES = { all: "For all hosts", some: "For some hosts" };
const UNITS: Record<string, string> = { percent: "%", celsius: "°C", "per-second": "per second", count: "", state: "" };

/** Empty for an account that is limited by labels, and if the broker runs without default rules. */
export function useDefaultRules(): DefaultRule[] {
  const load = (signal: AbortSignal) => get("/api/strobe/v1/rules/defaults", {}, signal);
  const rules = useQuery(load, [], { everyMs: REFRESH_MS, isEnabled: account().only === null }).data?.rules ?? [];
  return rules.every((rule) => rule.is_locked) ? [] : rules;
}

/** `host` is that of the alert beside which the buttons stand. */
export function DefaultRuleActions({ rule, host = "" }: { rule: DefaultRule; host?: string }) {
  const { name, threshold } = rule;
  if (!canChangeRules() || rule.is_locked) return null;
  if (!rule.is_enabled) return <TurnOnButton name={name} />;

  return (
    <Actions>
      {threshold && (
        <Button
          variant="plain"
          aria-label={`Change threshold of ${name}`}
          onClick={() => openDialog(<ThresholdDialog rule={rule} threshold={threshold} />)}
        >
          Change threshold
        </Button>
      )}
      <Button
        variant="plain"
        aria-label={`Turn off rule ${name}`}
        onClick={() => openDialog(<TurnOffDialog rule={rule} host={host} />)}
      >
        Turn off rule
      </Button>
    </Actions>
  );
}

/** How a rule differs from the one that Strobe ships. */
export function Adjustments({ rule: { name, threshold, except_hosts, not_always_on } }: { rule: DefaultRule }) {
  return (
    <>
      {threshold && threshold.value !== threshold.default && (
        <Tag tone="info">
          Threshold changed from {threshold.default} {unitOf(threshold)}
        </Tag>
      )}
      {except_hosts.map((host) => (
        <span key={host}>
          <Tag tone="info">Off for {host}</Tag>
          {canChangeRules() && <TurnOnButton name={name} host={host} />}
        </span>
      ))}
      {not_always_on.length > 0 && <Hint>Not always on: {not_always_on.join(", ")}</Hint>}
    </>
  );
}

/** A rule that is off is not evaluated, so it has no state and no details. */
export function DisabledRuleRow({ rule }: { rule: DefaultRule }) {
  return (
    <li class="entry rule">
      <div class="entry-main">
        <h3>{rule.name}</h3>
        <Hint>{rule.meaning}</Hint>
        {rule.is_locked && <Hint>To turn it on, remove it from broker.alerts.disabled_rules.</Hint>}
      </div>
      <DefaultRuleActions rule={rule} />
    </li>
  );
}

function TurnOnButton({ name, host }: { name: string; host?: string }) {
  const subject = host ? `${name} for ${host}` : name;
  const turnOn = () =>
    adjust({ name, is_enabled: true, ...(host && { hosts: [host] }) }, `Turned on ${subject}.`).catch((error) =>
      toast(`Cannot turn on the rule. ${errorSentence(error)}`),
    );
  return (
    <Button variant="plain" aria-label={`Turn on ${subject}`} onClick={turnOn}>
      Turn on
    </Button>
  );
}

function TurnOffDialog({ rule: { name, meaning }, host }: { rule: DefaultRule; host: string }) {
  const { values, bind } = useFields({ scope: host ? "some" : "all", hosts: commaText([host]) });
  const submit = async () => {
    if (values.scope === "all") return adjust({ name, is_enabled: false }, `Turned off ${name}.`);

    const hosts = commaList(values.hosts);
    if (hosts.length === 0) throw new Error("Enter a host.");
    return adjust({ name, is_enabled: false, hosts }, `Turned off ${name} for ${hosts.join(", ")}.`);
  };
  return (
    <FormDialog title={`Turn off ${name}`} verb="Turn off" onSubmit={submit}>
      <p>{meaning}</p>
      <RadioGroup label="Scope" choices={SCOPES} {...bind("scope")} />
      {values.scope === "some" && <HostsField label="Hosts" placeholder="web-1, web-2" {...bind("hosts")} />}
      {values.scope === "some" && LOOPBACK_TARGET.test(values.hosts) && (
        <Notice tone="warn">A loopback address matches that target on every host. For one host, use a silence.</Notice>
      )}
      <Hint>Its alerts there resolve at the next evaluation. You can turn it on again on the Rules page.</Hint>
    </FormDialog>
  );
}

function ThresholdDialog({ rule: { name, meaning }, threshold }: { rule: DefaultRule; threshold: Threshold }) {
  const { values, bind } = useFields({ value: String(threshold.value) });
  const submit = async () => {
    const value = Number(number(needed(values.value, "the threshold")));
    await adjust({ name, threshold: value }, `Changed the threshold of ${name}.`);
  };

  const unit = unitOf(threshold);
  return (
    <FormDialog title={`Threshold of ${name}`} verb="Save" onSubmit={submit}>
      <p>{meaning}</p>
      <TextField
        label={unit ? `${threshold.label} (${unit})` : threshold.label}
        help={`From ${threshold.min} to ${threshold.max}. The default is ${threshold.default}. It applies to all hosts.`}
        required
        {...bind("value")}
      />
      <Hint>An alert that no longer meets it resolves as after a recovery, which can take a while.</Hint>
    </FormDialog>
  );
}

async function adjust(adjustment: Adjustment, confirmation: string): Promise<void> {
  await postJson("/api/strobe/v1/rules/adjust", adjustment);

  // The id in the URL may not outlast the change.
  if (currentQuery().has("rule")) setFilter({ rule: null, q: adjustment.name });
  confirmChange(confirmation);
}

function unitOf({ unit }: Threshold): string {
  return UNITS[unit] ?? unit;
}
