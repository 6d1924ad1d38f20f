// Saves a rule, after asking for confirmation if it matches nothing, is noisy, or was changed by somebody else.

import { get, postJson } from "../../../api/client";
import { alertsLink } from "../../../app/links";
import { FormDialog, openDialog } from "../../../ui/dialog";
import { toast } from "../../../ui/toast";
import { Warnings } from "../parts";
import { percentWarnings } from "./draft";
import { budgetOf, compile, loadRuleFile, rehearse, shortfall, withBlindRules } from "./requests";
import { discardDraft, type EditorState, sourceOf } from "./state";

/** `signal` is aborted when the page is left. */
export async function saveRule(state: EditorState, isLongCheck: boolean, signal: AbortSignal): Promise<void> {
  const { original } = state;
  const draft = state.isYaml ? null : state.draft;
  if (draft) await refuseTakenName(draft.texts.name.trim(), original?.name, signal);

  const { yaml, file, missing_data: missingData, blind_rules: blindRules } = await compile(sourceOf(state), signal);
  const save = async () => {
    await postJson("/api/strobe/v1/rules/save", { name: original?.name ?? file, yaml, create: !original });
    toast("Saved. The rule is now active.");
    leaveEditor();
  };

  const warnings = withBlindRules(blindRules, [
    ...new Set([
      ...(draft ? percentWarnings(draft) : []),
      ...(missingData === null ? [] : [missingData]),
      ...(await noiseWarnings(yaml, isLongCheck, signal)),
      ...(await conflictWarnings(original, signal)),
    ]),
  ]);
  if (signal.aborted) return;
  if (warnings.length === 0) return save();
  openDialog(
    <FormDialog title="Save this rule?" verb="Save anyway" onSubmit={save}>
      <Warnings warnings={warnings} />
    </FormDialog>,
  );
}

export function leaveEditor(): void {
  discardDraft();
  location.hash = alertsLink("rules");
}

/** Alerts of one name are grouped and silenced together. Files may mean that, but a form's user does not. */
async function refuseTakenName(name: string, ownFile: string | undefined, signal: AbortSignal): Promise<void> {
  if (!name) throw new Error("Enter the rule's name.");

  const { groups } = await get("/api/strobe/v1/rules", {}, signal);
  const files = groups.filter(({ rules }) => rules.some((rule) => rule.name === name)).map(({ file }) => file);
  if (ownFile !== undefined && files.includes(ownFile)) return;
  if (files.length > 0) throw new Error(`A rule named “${name}” already exists. Edit it, or choose another name.`);
}

/** Rehearses again: the panel may show an older text or a shorter range. */
async function noiseWarnings(yaml: string, isLongCheck: boolean, signal: AbortSignal): Promise<string[]> {
  try {
    const rehearsal = await rehearse({ yaml, ...budgetOf(isLongCheck) }, signal);
    return [
      ...rehearsal.warnings,
      ...shortfall(rehearsal),
      ...rehearsal.rules.flatMap(({ name, error }) => (error ? `${name} could not be rehearsed: ${error}` : [])),
    ];
  } catch (error) {
    return [`The rule could not be rehearsed: ${(error as Error).message}`];
  }
}

async function conflictWarnings(original: EditorState["original"], signal: AbortSignal): Promise<string[]> {
  if (!original) return [];
  const stored = await loadRuleFile(original.name, signal).catch(() => null);
  if (stored?.yaml === original.yaml) return [];
  return [`${original.name} has been changed or deleted since you opened it. Saving overwrites that change.`];
}
