// Saves a rule, after asking for confirmation if it matches nothing, is noisy, or was changed by somebody else.

import { postJson } from "../../../api/client";
import { alertsLink } from "../../../app/links";
import { FormDialog, openDialog } from "../../../ui/dialog";
import { toast } from "../../../ui/toast";
import { Warnings } from "../parts";
import { budgetOf, compile, loadRuleFile, rehearse, shortfall, withBlindRules } from "./requests";
import { discardDraft, type EditorState, sourceOf } from "./state";

/** `signal` is aborted when the page is left. */
export async function saveRule(state: EditorState, isLongCheck: boolean, signal: AbortSignal): Promise<void> {
  const { original } = state;
  const { yaml, file, missing_data: missingData, blind_rules: blindRules } = await compile(sourceOf(state), signal);
  const save = async () => {
    await postJson("/api/strobe/v1/rules/save", { name: original?.name ?? file, yaml, create: !original });
    toast("Saved. The rule is now active.");
    leaveEditor();
  };

  const warnings = withBlindRules(blindRules, [
    ...new Set([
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
