// The fields of the form for a check. Each kind shows only those that the broker accepts for it.

import type { VNode } from "preact";
import { useId, useMemo } from "preact/hooks";
import { get } from "../../api/client";
import { useQuery } from "../../api/query";
import { type Binding, FieldRow, SelectField, TextField } from "../../ui/field";
import { type CheckDraft, KINDS } from "./draft";

interface FieldsProps {
  draft: CheckDraft;
  bind(key: keyof CheckDraft): Binding;
}

const KIND_TITLES = Object.fromEntries(Object.entries(KINDS).map(([kind, { title }]) => [kind, title]));

export function CheckFields({ draft, bind }: FieldsProps): VNode {
  const { options } = KINDS[draft.kind]!;
  return (
    <>
      <SelectField label="Kind" choices={KIND_TITLES} {...bind("kind")} />
      {draft.kind === "url" ? (
        <>
          <TextField label="URL" placeholder="example.com" code required autofocus {...bind("url")} />
          <TextField label="Name" placeholder="The URL's host" {...bind("name")} />
        </>
      ) : (
        <MachineFields draft={draft} bind={bind} />
      )}
      {options.includes("status") && (
        <>
          <TextField label="Text in the body" placeholder="Any" {...bind("text")} />
          <FieldRow>
            <TextField label="Expected status" placeholder="200-299" {...bind("status")} />
            <TextField label="Redirects to follow" placeholder="10" {...bind("redirects")} />
          </FieldRow>
        </>
      )}
      {options.includes("timeout") && (
        <FieldRow>
          <TextField label="Timeout" placeholder="Such as 10s" {...bind("timeout")} />
          <TextField label="Interval" placeholder="Such as 5m" {...bind("interval")} />
        </FieldRow>
      )}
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
