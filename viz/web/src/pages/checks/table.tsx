// One page of checks. On a narrow screen, the style sheet turns each row into a card.

import type { VNode } from "preact";
import { now } from "../../api/clock";
import type { ListedCheck } from "../../api/generated";
import { compact, moment } from "../../ui/format";
import { Hint, Notice, Tag } from "../../ui/status";
import { type Column, Table } from "../../ui/table";
import { joinFacts, sentence } from "../../ui/text";
import { canOfferHostChanges } from "../host/retire";
import { CheckActions } from "./dialogs";
import { checkKey, expiresSoon, STATE_NAMES, STATE_TONES, timeLeftText } from "./listing";
import { DAY_COUNT } from "./uptime";
import { UptimeBar } from "./uptime-bar";
import { useUptime } from "./use-uptime";

const STATE_NOTES: Partial<Record<ListedCheck["state"], string>> = {
  unknown: "no recent result",
  paused: "the machine is retired",
};

export function CheckTable({ shown, checks }: { shown: ListedCheck[]; checks: ListedCheck[] }): VNode {
  const { days, byCheck, error } = useUptime(shown);
  const columns: Column<ListedCheck>[] = [
    { title: "Name", cell: ({ instance }) => <b>{instance}</b> },
    { title: "Check", cell: definitionCell },
    { title: "State", cell: stateCell },
    { title: "Latency", isNumeric: true, cell: latencyCell },
    {
      title: `Uptime, ${DAY_COUNT} days`,
      cell: (check) => <UptimeBar check={check} days={days} uptime={byCheck.get(checkKey(check))} />,
    },
    { title: "Certificate", isNumeric: true, cell: certificateCell },
  ];
  if (canOfferHostChanges()) {
    const cell = (check: ListedCheck) => !check.is_for_all && <CheckActions check={check} checks={checks} />;
    columns.push({ title: "Actions", isNumeric: true, cell });
  }

  return (
    <>
      {error !== null && <Notice tone="warn">Cannot load the uptime. {sentence(error)} Retrying.</Notice>}
      <div class="sheet checks" hidden={shown.length === 0}>
        <Table caption="Checks" columns={columns} rows={shown} rowKey={checkKey} />
      </div>
    </>
  );
}

function definitionCell({ check, options, is_for_all }: ListedCheck): VNode {
  const settings = Object.entries(options).map(([name, value]) => `${name} ${name === "text" ? `“${value}”` : value}`);
  return (
    <>
      <code class="clamp" title={check}>
        {check}
      </code>
      <Hint>{joinFacts(...settings, is_for_all && "from the setting broker.checks") || null}</Hint>
    </>
  );
}

function stateCell({ state, reason }: ListedCheck): VNode {
  return (
    <>
      <Tag tone={STATE_TONES[state]}>{STATE_NAMES[state]}</Tag>{" "}
      <span class="check-reason">{STATE_NOTES[state] ?? reason}</span>
    </>
  );
}

function latencyCell({ duration_s }: ListedCheck): VNode | null {
  if (typeof duration_s !== "number") return null;
  const ms = duration_s * 1000;
  return (
    <span data-label="Latency">{ms < 1000 ? `${ms.toFixed(ms < 10 ? 1 : 0)} ms` : `${compact(duration_s)} s`}</span>
  );
}

function certificateCell(check: ListedCheck): VNode | null {
  if (typeof check.certificate_expires_s !== "number") return null;
  const expiresMs = check.certificate_expires_s * 1000;
  const leftMs = expiresMs - now();
  const text = timeLeftText(leftMs);
  return (
    <span data-label="Certificate" title={`Valid until ${moment(expiresMs)}`}>
      {expiresSoon(check, now()) ? <Tag tone={leftMs > 0 ? "warn" : "alarm"}>{text}</Tag> : text}
    </span>
  );
}
