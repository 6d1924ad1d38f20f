// Turns the fields of the dialog that edits a machine into the changes that `hosts/set` takes.

import type { ListedMachine } from "../../api/generated";
import { parseLink } from "../../ui/typed-link";

export type MachineFields = Record<"tags" | "note" | "link" | "group" | "address", string>;

/** Null leaves a value as it is, and the empty text clears it. */
export interface MachineChanges extends Record<"note" | "link" | "group" | "address", string | null> {
  add_tag: string[];
  remove_tag: string[];
}

const FLAG_NAMES: Record<string, string> = { add_tag: "tag", remove_tag: "untag" };

export function fieldsOf({ tags = [], note = "", link = "", group = "", address = "" }: ListedMachine): MachineFields {
  return { tags: tags.join(", "), note, link, group, address };
}

export function changesOf(machine: ListedMachine, typed: MachineFields): MachineChanges {
  const before = fieldsOf(machine);
  const changed = (name: keyof MachineFields, value = typed[name].trim()) => (value === before[name] ? null : value);
  const oldTags = machine.tags ?? [];
  const newTags = parseTags(typed.tags);
  return {
    add_tag: newTags.filter((tag) => !oldTags.includes(tag)),
    remove_tag: oldTags.filter((tag) => !newTags.includes(tag)),
    note: changed("note"),
    // The broker says what is wrong with a text that is no link.
    link: changed("link", parseLink(typed.link)?.href),
    group: changed("group"),
    address: changed("address"),
  };
}

/** The flags of `strobe hosts set`. With `=`, a value may be empty or begin with a dash. */
export function changeFlags(changes: MachineChanges): string[] {
  return Object.entries(changes).flatMap(([name, values]) =>
    [values ?? []].flat().map((value) => `--${FLAG_NAMES[name] ?? name}=${value}`),
  );
}

function parseTags(text: string): string[] {
  return [...new Set(text.split(",").map((tag) => tag.trim()))].filter(Boolean);
}
