// Lets the title and the units of a new panel follow its queries, as in Explore, until the user sets them.

import { asText, isSameJson } from "../../../dashboards/json";
import type { Panel, Target } from "../../../dashboards/model";
import type { Language } from "../../../dashboards/queries/data-sources";
import { proposeTitle } from "../query-meaning";
import { queryPanel } from "../query-panel";

export type ProposedField = keyof typeof FIELDS;

const FIELDS = {
  title: (panel: Panel) => panel.title,
  unit: (panel: Panel) => panel.fieldConfig?.defaults?.unit,
  overrides: (panel: Panel) => panel.fieldConfig?.overrides,
};

export const PROPOSED_FIELDS = Object.keys(FIELDS) as ProposedField[];

/** Returns those of `fields` that are the same in both panels. */
export function untouchedFields(fields: ProposedField[], before: Panel, after: Panel): ProposedField[] {
  return fields.filter((field) => isSameJson(FIELDS[field](before), FIELDS[field](after)));
}

/** Sets `fields` to what the panel's queries suggest. */
export function withProposals(panel: Panel, fields: ProposedField[], languageOf: (target: Target) => Language): Panel {
  const queries = (panel.targets ?? [])
    .map((target) => ({ name: asText(target.refId), language: languageOf(target), text: asText(target.expr) }))
    .filter(({ text }) => text.trim());
  const proposed = queryPanel(panel.type, queries).fieldConfig!;

  const changed = { ...panel };
  if (fields.includes("title")) changed.title = proposeTitle(queries);
  if (fields.includes("unit")) {
    const { unit: _former, ...others } = panel.fieldConfig?.defaults ?? {};
    const unit = proposed.defaults?.unit;
    changed.fieldConfig = { ...changed.fieldConfig, defaults: { ...others, ...(unit && { unit }) } };
  }

  // These give the further queries their units. A unit that the user has chosen applies to all queries.
  if (fields.includes("overrides"))
    changed.fieldConfig = { ...changed.fieldConfig, overrides: fields.includes("unit") ? proposed.overrides! : [] };
  return changed;
}
