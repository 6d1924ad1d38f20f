// The panel beside the editor: the rule's expression, and what the rule would have done in the past.

import { useEffect, useMemo, useState } from "preact/hooks";
import type { CompiledRule, RehearsalReport } from "../../../api/generated";
import { useQuery } from "../../../api/query";
import { SelectField } from "../../../ui/field";
import { Hint, Notice } from "../../../ui/status";
import { errorSentence } from "../../../ui/text";
import { Warnings } from "../parts";
import { describeRule } from "../rules/meaning";
import { IncompleteError } from "./draft";
import { RehearsalResult } from "./rehearsal-result";
import { budgetOf, compile, rehearse, withBlindRules } from "./requests";
import { type EditorState, sourceOf } from "./state";
import type { WrittenRule } from "./values";

const TYPING_MS = 400;
const PERIODS = { "1h": "1 hour", "1d": "24 hours", "7d": "7 days", "30d": "30 days" };

interface RehearsalPanelProps {
  state: EditorState;
  /** Whether the broker gets more time than keeps up with typing. */
  isLongCheck: boolean;
  onLongCheck(isLongCheck: boolean): void;
}

interface RehearsalInput {
  state: EditorState;
  over: string;
  isLongCheck: boolean;
}

interface DescribedRule extends CompiledRule {
  /** Empty for YAML and for an expression. */
  meaning: string;
}

interface RehearsalOutcome {
  input: RehearsalInput;
  /** Null after a failure: the previous result was of another rule. */
  rehearsal: RehearsalReport | null;
}

export function RehearsalPanel({ state, isLongCheck, onLongCheck }: RehearsalPanelProps) {
  const [over, setOver] = useState("7d");
  const input = useMemo(() => ({ state, over, isLongCheck }), [state, over, isLongCheck]);
  const { compiled, outcome, isBusy } = useRehearsal(input);

  const changePeriod = (period: string) => {
    setOver(period);
    onLongCheck(false);
  };
  return (
    <section class="sheet padded column rehearsal" data-busy={isBusy || undefined}>
      <div class="controls">
        <h2 class="grow">Rehearsal</h2>
        <SelectField label="Last" choices={PERIODS} value={over} onValue={changePeriod} />
      </div>
      <div class="column" role="status">
        {compiled && <Expression compiled={compiled} />}
      </div>
      <div class="column result">
        {!outcome && isBusy && <Hint>Rehearsing…</Hint>}
        {outcome?.rehearsal && (
          <RehearsalResult
            rehearsal={outcome.rehearsal}
            onLongCheck={outcome.input.isLongCheck ? null : () => onLongCheck(true)}
          />
        )}
      </div>
    </section>
  );
}

function Expression({ compiled }: { compiled: DescribedRule | Error }) {
  if (compiled instanceof Error)
    return <Notice tone={compiled instanceof IncompleteError ? "quiet" : "alarm"}>{errorSentence(compiled)}</Notice>;

  return (
    <>
      {compiled.meaning && (
        <p>
          <span class="hint">Fires when:</span> {compiled.meaning}
        </p>
      )}
      <details open={!compiled.meaning}>
        <summary>Expression</summary>
        <pre>{compiled.expression}</pre>
      </details>
      <Warnings warnings={withBlindRules(compiled.blind_rules, compiled.warnings)} />
    </>
  );
}

/** Follows `input`. The broker finishes a rehearsal even if its request is cancelled, so the next one waits for it. */
function useRehearsal(input: RehearsalInput) {
  const [started, setStarted] = useState(input);
  const [compiled, setCompiled] = useState<DescribedRule | Error | null>(null);

  const run = async (signal: AbortSignal): Promise<RehearsalOutcome> => {
    try {
      const source = sourceOf(started.state);
      const rule = await compile(source, signal);
      setCompiled({ ...rule, meaning: describeRule((source.rule ?? {}) as WrittenRule) });
      const request = { yaml: rule.yaml, over: started.over, ...budgetOf(started.isLongCheck), charts: true };
      return { input: started, rehearsal: await rehearse(request, signal) };
    } catch (failure) {
      if (!signal.aborted) setCompiled(failure as Error);
      return { input: started, rehearsal: null };
    }
  };
  const { data: outcome, error: timeout, isLoading } = useQuery(run, [started], { keepsData: true });

  useEffect(() => {
    if (isLoading) return undefined;
    const timer = window.setTimeout(() => setStarted(input), TYPING_MS);
    return () => clearTimeout(timer);
  }, [input, isLoading]);

  const hasTimedOut = timeout !== null && !isLoading;
  return {
    compiled: hasTimedOut ? new Error(timeout) : compiled,
    outcome: timeout === null ? outcome : undefined,
    isBusy: isLoading || started !== input,
  };
}
