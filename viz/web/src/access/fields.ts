// The fields that several access forms have: names, new passwords, and a role with its limit by labels.

import { h, text } from "../dom";
import { CODE, FieldMaker } from "../widgets/fields";
import { hint } from "../widgets/parts";

export interface Rights {
  role: string;
  only: string | null;
}

export const PASSWORD_LENGTH_MIN = 12;

/** Attributes of a field for the name of a user or key. */
export const NAME = { required: true, spellcheck: "false" };

export const ROLES: Record<string, string> = {
  viewer: "Reads dashboards, queries and alerts.",
  writer: "Sends samples by remote-write, and reads nothing.",
  operator: "Reads, silences and acknowledges alerts, and manages rules and hosts.",
  administrator: "Does all that an operator does, manages users, keys and sessions, and reads the audit log.",
};

/** A password typed twice, since a slip would lock its owner out. */
export class NewPasswordFields {
  readonly root: HTMLElement;
  private readonly values = { first: "", second: "" };

  constructor(label: string) {
    const fields = new FieldMaker(this.values);
    const attributes = { type: "password", required: true, autocomplete: "new-password" };
    const help = `At least ${PASSWORD_LENGTH_MIN} characters. A few words will do.`;
    this.root = h(
      "div",
      { class: "column" },
      fields.line("first", label, { ...attributes, minlength: PASSWORD_LENGTH_MIN }, help),
      fields.line("second", `${label} again`, attributes),
    );
  }

  /** Throws if the two differ. */
  read(): string {
    if (this.values.first !== this.values.second) throw new Error("The two passwords differ.");
    return this.values.first;
  }
}

export class RightsFields {
  readonly root: HTMLElement;
  private readonly values: { role: string; only: string };

  constructor({ role, only }: Rights = { role: "viewer", only: null }) {
    this.values = { role, only: only ?? "" };
    const fields = new FieldMaker(this.values);
    const meaning = hint();
    const limit = fields.line(
      "only",
      "Only these labels",
      { ...CODE, placeholder: "no limit" },
      'Such as team="shop", env=~"prod|staging". All must hold.',
    );
    const explain = () => {
      text(meaning, ROLES[this.values.role] ?? "");
      limit.hidden = this.values.role === "administrator";
    };
    explain();

    const names = Object.fromEntries(Object.keys(ROLES).map((name) => [name, name]));
    const choice = fields.choice("role", "Role", names, explain);
    meaning.setAttribute("aria-live", "polite");
    choice.append(meaning);
    this.root = h("div", { class: "column" }, choice, limit);
  }

  read(): Rights {
    // An administrator could lift any limit, so the broker takes none.
    const { role, only } = this.values;
    return { role, only: role === "administrator" ? null : only.trim() || null };
  }
}
