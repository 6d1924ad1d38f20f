// A role with its limit by labels: as tags in a list, and as fields in a form.

import { type Binding, SelectField, TextField, useFields } from "../../ui/field";
import { CodeList } from "../../ui/list";
import { Tag } from "../../ui/status";
import { parseMatcher, quotedMatcher, splitTerms, withoutBraces } from "../alerts/matchers";

export const ROLES: Record<string, string> = {
  viewer: "Can view dashboards and alerts, and run queries.",
  writer: "Can send samples by remote-write, but cannot read anything.",
  operator: "Can view data, silence and acknowledge alerts, and manage rules and hosts.",
  administrator: "Has an operator's rights, manages users, keys and sessions, and can read the audit log.",
};
const ROLE_CHOICES = Object.fromEntries(Object.keys(ROLES).map((name) => [name, name]));

interface Rights {
  role: string;
  /** The label matchers that limit the role. */
  only: string | null;
}

interface EditedRights {
  role: Binding;
  only: Binding;
  /** What to send to the broker. */
  value: Rights;
}

export function RightsTags({ rights: { role, only } }: { rights: Rights }) {
  return (
    <>
      <Tag tone={role === "administrator" ? "info" : "quiet"}>{role}</Tag>
      <CodeList texts={only ? [only] : []} />
    </>
  );
}

export function useRights(initial: Rights = { role: "viewer", only: null }): EditedRights {
  const { values, bind } = useFields({ role: initial.role, only: initial.only ?? "" });

  // An administrator could lift any limit, so the broker accepts none.
  const only = values.role === "administrator" ? null : quotedLimit(values.only.trim()) || null;
  return { role: bind("role"), only: bind("only"), value: { role: values.role, only } };
}

export function RightsFields({ rights }: { rights: EditedRights }) {
  const { role } = rights.value;
  const help = "For example: team=shop, env=~prod|staging. All matchers must match.";
  return (
    <>
      <SelectField label="Role" choices={ROLE_CHOICES} help={ROLES[role]} {...rights.role} />
      {role !== "administrator" && (
        <TextField label="Only these labels" code placeholder="no limit" help={help} {...rights.only} />
      )}
    </>
  );
}

/** Adds the quotes that the broker needs. Anything else stays as it is, for the broker to judge. */
function quotedLimit(typed: string): string {
  const quoted = (term: string) => {
    const matcher = /["'`]/.test(term) ? null : parseMatcher(term);
    return matcher?.value ? quotedMatcher(matcher) : term;
  };
  const terms = splitTerms(withoutBraces(typed));
  return terms.some((term) => quoted(term) !== term) ? terms.map(quoted).join(", ") : typed;
}
