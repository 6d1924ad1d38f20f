// The form of a rule: its condition, and its name, labels and annotations.

import { useMemo, useState } from "preact/hooks";
import { get } from "../../../api/client";
import { useQuery } from "../../../api/query";
import { bindFields, FieldRow, RadioGroup, SelectField, TextArea, TextField } from "../../../ui/field";
import { Hint } from "../../../ui/status";
import { HostsField } from "../pickers";
import { defaultSummary, withoutTemplates } from "../rules/meaning";
import { CombinationFields } from "./combination-fields";
import { ConditionFields, METRIC_LIST_ID } from "./condition-fields";
import { hasPendingPeriod, isProcessOrPort, type RuleDraft, writtenRule } from "./draft";
import { bindTexts, type DraftProps } from "./draft-props";
import { isLogKind, LOG_KINDS } from "./log-draft";
import { LogFields } from "./log-fields";

const SOURCES = { metrics: "Metrics", stopped: "Container or service", gone: "Process or port is gone", logs: "Logs" };
/** A log condition has a window of its own, so the pending period that suits a metric would only delay it. */
const SOURCE_DEFAULTS: Record<string, { kind: string; pending: string; workloadKind?: string }> = {
  metrics: { kind: "threshold", pending: "5m" },
  stopped: { kind: "stopped", pending: "1m", workloadKind: "container" },
  gone: { kind: "stopped", pending: "1m", workloadKind: "process" },
  logs: { kind: "keyword", pending: "" },
};
const KINDS = {
  threshold: "Threshold",
  trend: "Trend",
  anomaly: "Anomaly",
  combination: "Combination",
  expr: "PromQL",
};
const EXPLANATIONS: Record<string, string> = {
  threshold: "Fires when a value crosses a threshold. Set a recovery threshold to prevent flapping.",
  trend: "Fires when a value will soon reach a limit at its current rate.",
  anomaly: "Fires when a host behaves unusually, based on its agent's anomaly scores. Every field is optional.",
  combination: "Fires when several conditions are true together. If one is an anomaly, leave “Pending period” empty.",
  stopped: "Fires when a container or a systemd service stops on one of these hosts, until it runs again.",
  gone: "Fires when a process ends or a TCP port closes on one of these hosts, until it is back. Needs no systemd.",
  expr: "Fires for each series that the expression returns.",
  keyword: "Fires as soon as a matching line arrives, and resolves after a time window without one.",
  rate: "Fires when the number of matching lines in a time window crosses a threshold.",
  absence: "Fires when no matching line has arrived for a time window.",
  new_pattern: "Fires when a service logs a kind of line that it has not logged before. Every field is optional.",
  pattern_anomaly: "Fires when a kind of line becomes much more frequent than usual. Every field is optional.",
  logql: "Fires for each series that the LogQL metric query returns.",
};
const SEVERITIES = { critical: "critical", warning: "warning", info: "info", "": "not set" };
const SUGGESTIONS_MAX = 5000;

export function RuleFields({ draft, onChange }: DraftProps) {
  // Enter in a field must not save a half-written rule.
  const ignoreEnter = (event: KeyboardEvent) => {
    if (event.key === "Enter" && event.target instanceof HTMLInputElement) event.preventDefault();
  };
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the key events come from the fields inside.
    <div class="column" onKeyDown={ignoreEnter}>
      <ConditionCard draft={draft} onChange={onChange} />
      <DetailsCard draft={draft} onChange={onChange} />
      <MetricSuggestions />
    </div>
  );
}

function ConditionCard({ draft, onChange }: DraftProps) {
  const { condition } = draft;
  const change = (changes: Partial<typeof condition>) =>
    onChange({ ...draft, condition: { ...condition, ...changes } });

  const exceptions = (
    <HostsField label="Except hosts" placeholder="none" {...bindTexts({ draft, onChange })("exceptHosts")} />
  );
  const isStopped = condition.kind === "stopped";
  const isGone = isStopped && isProcessOrPort(condition);
  const isLogs = isLogKind(condition.kind);
  const chooseSource = (source: string) => {
    const { pending, ...defaults } = SOURCE_DEFAULTS[source]!;
    onChange({ ...draft, condition: { ...condition, ...defaults }, texts: { ...draft.texts, for: pending } });
  };
  return (
    <section class="sheet padded column">
      <h2>Condition</h2>
      <RadioGroup
        label="Data source"
        choices={SOURCES}
        value={isLogs ? "logs" : isGone ? "gone" : isStopped ? "stopped" : "metrics"}
        onValue={chooseSource}
      />
      {!isStopped && (
        <RadioGroup label="Rule type" choices={isLogs ? LOG_KINDS : KINDS} {...bindFields(condition, change)("kind")} />
      )}
      <Hint>{EXPLANATIONS[isGone ? "gone" : condition.kind]}</Hint>
      {isLogs ? (
        <LogFields draft={draft} onChange={onChange} />
      ) : condition.kind === "combination" ? (
        <>
          <CombinationFields draft={draft} onChange={onChange} />
          {exceptions}
        </>
      ) : (
        <ConditionFields condition={condition} onChange={change} exceptions={exceptions} />
      )}
      {hasPendingPeriod(condition.kind) && (
        <TextField
          label="Pending period"
          help="How long the condition must be true, such as 30s, 5m or 1 day. Leave it empty to fire immediately."
          placeholder="0s"
          {...bindTexts({ draft, onChange })("for")}
        />
      )}
    </section>
  );
}

function DetailsCard(props: DraftProps) {
  const bind = bindTexts(props);
  const { labels, keepFiringFor, interval, runbook } = props.draft.texts;
  const [startsOpen] = useState(Boolean(labels || keepFiringFor || interval || runbook));
  return (
    <section class="sheet padded column">
      <h2>Details</h2>
      <FieldRow>
        <TextField label="Name" placeholder="Disk almost full" required spellcheck={false} {...bind("name")} />
        <SelectField label="Severity" choices={SEVERITIES} {...bind("severity")} />
      </FieldRow>
      <TextField
        label="Summary"
        placeholder={summaryPlaceholder(props.draft)}
        help="{{ $labels.instance }} is the host, and {{ $value | humanize }} is the value."
        {...bind("summary")}
      />
      <TextArea label="Description" {...bind("description")} />
      <details open={startsOpen}>
        <summary>More options</summary>
        <div class="column">
          <TextField label="Runbook URL" placeholder="https://" {...bind("runbook")} />
          <TextField label="Labels for routing" placeholder="team=storage" code {...bind("labels")} />
          <FieldRow>
            <TextField label="Evaluation interval" placeholder="default" {...bind("interval")} />
            <TextField label="Keep firing for" placeholder="0s" {...bind("keepFiringFor")} />
          </FieldRow>
        </div>
      </details>
    </section>
  );
}

function summaryPlaceholder(draft: RuleDraft): string {
  try {
    return withoutTemplates(defaultSummary(writtenRule(draft)));
  } catch {
    // The rehearsal says what the rule still lacks.
    return "";
  }
}

/** An error is not shown: a metric name can be typed without suggestions. */
function MetricSuggestions() {
  const names = useQuery((signal) => get("/api/v1/label/__name__/values", {}, signal), []).data?.data;

  // Preact skips an element that it has rendered before, so a keystroke does not compare thousands of options.
  return useMemo(
    () => (
      <datalist id={METRIC_LIST_ID}>
        {names?.slice(0, SUGGESTIONS_MAX).map((name) => (
          <option key={name} value={name} />
        ))}
      </datalist>
    ),
    [names],
  );
}
