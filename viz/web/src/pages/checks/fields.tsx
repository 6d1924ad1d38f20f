// The fields of the form for a check. Each kind shows only those that the broker accepts for it.

import type { VNode } from "preact";
import { useId, useMemo } from "preact/hooks";
import { get } from "../../api/client";
import { useQuery } from "../../api/query";
import { type Binding, FieldRow, RadioGroup, SelectField, TextField } from "../../ui/field";
import { CodeList } from "../../ui/list";
import { ZoneField } from "../alerts/zone-field";
import { type CheckDraft, KINDS } from "./draft";
import { splitSites } from "./sites";

interface FieldsProps {
  draft: CheckDraft;
  bind(key: keyof CheckDraft): Binding;
}

export const FIELD_LABELS = {
  text: "Text in the body",
  status: "Expected status",
  redirects: "Redirects to follow",
  timeout: "Timeout",
  interval: "Interval",
  pin: "Pinned certificate",
  labels: "Labels",
  cron: "Expression",
  every: "Runs every",
  grace: "Grace period",
  zone: "Time zone",
};

const KIND_TITLES = Object.fromEntries(Object.entries(KINDS).map(([kind, { title }]) => [kind, title]));
const SCHEDULES = { every: "Fixed period", cron: "Cron expression" };

export function CheckFields({ draft, bind, isNew }: FieldsProps & { isNew: boolean }): VNode {
  const { options } = KINDS[draft.kind]!;
  const isJob = draft.kind === "job";

  // A job's URL belongs to its name and host, so an edit changes neither, and turns no other check into a job.
  const { job: _, ...otherKinds } = KIND_TITLES;
  return (
    <>
      {(isNew || !isJob) && (
        <>
          <SelectField label="Kind" choices={isNew ? KIND_TITLES : otherKinds} {...bind("kind")} />
          <TargetFields draft={draft} bind={bind} isNew={isNew} />
        </>
      )}
      {isJob && <ScheduleFields draft={draft} bind={bind} />}
      {options.includes("status") && (
        <>
          <TextField label={FIELD_LABELS.text} placeholder="Any" {...bind("text")} />
          <FieldRow>
            <TextField label={FIELD_LABELS.status} placeholder="200-299" {...bind("status")} />
            <TextField label={FIELD_LABELS.redirects} placeholder="10" {...bind("redirects")} />
          </FieldRow>
        </>
      )}
      {options.includes("timeout") && (
        <FieldRow>
          <TextField label={FIELD_LABELS.timeout} placeholder="Such as 10s" {...bind("timeout")} />
          <TextField label={FIELD_LABELS.interval} placeholder="Such as 5m" {...bind("interval")} />
        </FieldRow>
      )}
      {options.includes("pin") && (
        <TextField label={FIELD_LABELS.pin} placeholder="None, or a SHA-256 fingerprint" code {...bind("pin")} />
      )}
      <TextField
        label={FIELD_LABELS.labels}
        placeholder="Such as team=shop, env=prod"
        help="They route its alerts, and let accounts that are limited to them see it."
        {...bind("labels")}
      />
    </>
  );
}

function TargetFields({ draft, bind, isNew }: FieldsProps & { isNew: boolean }): VNode {
  switch (draft.kind) {
    case "url":
      return <UrlFields draft={draft} bind={bind} isNew={isNew} />;
    case "job":
      return (
        <FieldRow>
          <TextField label="Name" placeholder="Such as Nightly backup" required {...bind("job")} />
          <TextField label="Host" placeholder="Optional" {...bind("host")} />
        </FieldRow>
      );
    default:
      return <MachineFields draft={draft} bind={bind} />;
  }
}

function UrlFields({ draft, bind, isNew }: FieldsProps & { isNew: boolean }): VNode {
  const sites = isNew ? splitSites(draft.url) : [];
  const help = sites.length > 1 ? `${sites.length} sites, each with its own check:` : "Paste a list to add many sites.";
  return (
    <>
      <TextField
        label="URL"
        placeholder="example.com"
        help={isNew ? help : undefined}
        code
        required
        autofocus
        {...bind("url")}
      />
      {sites.length > 1 ? (
        <CodeList texts={sites} />
      ) : (
        <TextField label="Name" placeholder="The URL's host" {...bind("name")} />
      )}
    </>
  );
}

function ScheduleFields({ draft, bind }: FieldsProps): VNode {
  return (
    <>
      <RadioGroup label="Schedule" choices={SCHEDULES} {...bind("schedule")} />
      {draft.schedule === "cron" ? (
        <FieldRow wide>
          <TextField
            label={FIELD_LABELS.cron}
            placeholder="30 2 * * *"
            help="As in a crontab, or in systemd's OnCalendar."
            code
            required
            {...bind("cron")}
          />
          <ZoneField {...bind("zone")} value={draft.zone || "UTC"} />
        </FieldRow>
      ) : (
        <TextField label={FIELD_LABELS.every} placeholder="Such as 1 day" required {...bind("every")} />
      )}
      <TextField
        label={FIELD_LABELS.grace}
        placeholder="1h"
        help="How late a run may be, and how long it may take."
        {...bind("grace")}
      />
    </>
  );
}

function MachineFields({ draft, bind }: FieldsProps): VNode {
  const { port, suffix } = KINDS[draft.kind]!;
  const listId = useId();

  // These are only suggestions, so a failure needs no message.
  const { data: hosts } = useQuery((signal) => get("/api/strobe/v1/hosts", {}, signal), []);
  const suggestions = useMemo(
    () => [...new Set(hosts?.map(({ instance }) => instance))].map((name) => <option key={name} value={name} />),
    [hosts],
  );

  return (
    <>
      <TextField label="Host" help="A machine, a DNS name or an IP address." required list={listId} {...bind("host")} />
      <datalist id={listId}>{suggestions}</datalist>
      {port && (
        <FieldRow>
          <TextField label="Port" placeholder={port} {...bind("port")} />
          {suffix === "path" && <TextField label="Path" placeholder="/" code {...bind("path")} />}
          {suffix === "lookup" && (
            <TextField label="Name to look up" placeholder="example.com" required {...bind("lookup")} />
          )}
        </FieldRow>
      )}
    </>
  );
}
