// One rule: its meaning and state, and when expanded its expression, its chart and its actions.

import { useState } from "preact/hooks";
import { account } from "../../../api/account";
import { toneOf } from "../../../api/alert-summary";
import { postJson } from "../../../api/client";
import { now } from "../../../api/clock";
import type { ListedRule, ListedRuleGroup } from "../../../api/generated";
import { alertsLink } from "../../../app/links";
import { Actions, Button, LinkButton } from "../../../ui/button";
import { FormDialog, openDialog } from "../../../ui/dialog";
import { duration } from "../../../ui/format";
import { Disclosure, FactList } from "../../../ui/list";
import { setFilter } from "../../../ui/list-controls";
import { Hint, Notice, Tag } from "../../../ui/status";
import { joinFacts, sentence } from "../../../ui/text";
import { confirmChange } from "../../../ui/toast";
import type { ExpandedRows } from "../../../ui/use-expanded";
import { formerPresetFaults } from "../editor/presets";
import { matchersOf } from "../labels";
import { labelList, userLink } from "../parts";
import { canChangeRules } from "../rights";
import { chartOf, RuleChart } from "./chart";
import { Adjustments, type DefaultRule, DefaultRuleActions } from "./defaults";
import { meaningOf, withoutTemplates } from "./meaning";

const CHART_MS = 15 * 60_000;

interface RuleProps {
  rule: ListedRule;
  group: ListedRuleGroup;
  /** All groups, unfiltered. */
  groups: ListedRuleGroup[];
}

interface RuleRowProps extends RuleProps {
  expanded: ExpandedRows;
  /** The settings of a default rule. */
  adjustable: DefaultRule | undefined;
}

export function RuleRow({ rule, group, groups, expanded, adjustable }: RuleRowProps) {
  const meaning = meaningOf(rule);
  const isOpen = expanded.has(rule.id);
  return (
    <li class="entry rule" data-open={isOpen || undefined}>
      <div class="entry-main">
        <div class="entry-title">
          <Disclosure isOpen={isOpen} onToggle={() => expanded.toggle(rule.id)}>
            {rule.name}
          </Disclosure>
          <Hint>{joinFacts(rule.labels["severity"], rule.for_ms > 0 && `for ${duration(rule.for_ms)}`) || null}</Hint>
          {adjustable && <Adjustments rule={adjustable} />}
        </div>
        {meaning && <p class="clamp">{meaning}</p>}
        {!meaning && !isOpen && <code class="one-line">{rule.expression}</code>}
        {rule.error && <p class="form-error">{sentence(rule.error)}</p>}
        {rule.unknown_reason && !rule.error && <Hint>{sentence(rule.unknown_reason)}</Hint>}
        {formerPresetFaults(group.editable ? rule.form : null).map((fault) => (
          <Notice key={fault} tone="warn">
            {fault} Edit the rule to correct it.
          </Notice>
        ))}
      </div>
      {adjustable && <DefaultRuleActions rule={adjustable} />}
      <StateTag rule={rule} />
      {isOpen && <RuleDetails rule={rule} group={group} groups={groups} />}
    </li>
  );
}

function StateTag({ rule }: { rule: ListedRule }) {
  if (rule.error) return <Tag tone="alarm">Failing</Tag>;
  if (rule.kind === "recording") return <Tag tone="quiet">Recording</Tag>;

  switch (rule.state) {
    case "firing": {
      const href = alertsLink("", { q: matchersOf({ alertname: rule.name }).join() });
      return (
        <a class="tag" data-tone={toneOf(rule.labels["severity"] ?? "")} href={href}>
          {rule.firing} firing
        </a>
      );
    }
    case "pending":
      return <Tag tone="info">{rule.pending} pending</Tag>;
    case "unknown":
      return <Tag tone="warn">Unknown</Tag>;
    case "inactive":
      return <Tag tone="quiet">Inactive</Tag>;
  }
}

function RuleDetails({ rule, group: { file, editable }, groups }: RuleProps) {
  const [from] = useState(now() - CHART_MS);
  const chart = chartOf({ ...rule, chart_expression: rule.chart_expression || rule.expression }, rule.form);
  const { summary = "", description = "", action = "", runbook_url: runbook } = rule.annotations;
  const facts = {
    // The templates of a default rule have too much logic to read, and its meaning says the same.
    ...(!rule.meaning && { Summary: summary, Description: description }),
    "What to do": withoutTemplates(action),
    Runbook: userLink(runbook, "View runbook"),
    Labels: labelList(rule.labels),
  };

  const remove = () => {
    const rules = groups.filter((group) => group.file === file).flatMap((group) => group.rules);
    openDialog(<DeleteDialog file={file} rules={rules} />);
  };
  const isEditable = editable && canChangeRules();
  return (
    <div class="entry-details">
      {chart && <RuleChart chart={chart} window={{ from, to: null }} />}
      <FactList facts={facts} />
      <details open={!rule.meaning && "expr" in rule.form}>
        <summary>Expression</summary>
        <pre>{rule.expression}</pre>
      </details>
      {"ends_when" in rule.form && (
        <details open={!rule.meaning}>
          <summary>Ends when</summary>
          <pre>{String(rule.form["ends_when"])}</pre>
        </details>
      )}
      <Actions>
        {isEditable && <LinkButton href={alertsLink("edit-rule", { file })}>Edit</LinkButton>}
        {rule.kind === "alerting" && !account().only && (
          <LinkButton href={alertsLink("new-rule", { copy: rule.id })}>Rehearse a copy</LinkButton>
        )}
        {isEditable && <Button onClick={remove}>Delete</Button>}
        {!editable && file !== "default" && <Hint>To change it, edit {file}.</Hint>}
      </Actions>
    </div>
  );
}

/** Rules are stored by file, so the dialog says how many would be deleted. */
function DeleteDialog({ file, rules }: { file: string; rules: ListedRule[] }) {
  const isOne = rules.length === 1;
  const subject = isOne ? rules[0]!.name : `all ${rules.length} rules of ${file}`;
  const submit = async () => {
    await postJson("/api/strobe/v1/rules/delete", { name: file });
    setFilter({ rule: null });
    confirmChange(`Deleted ${subject}.`);
  };
  return (
    <FormDialog
      title={`Delete ${subject}?`}
      verb={isOne ? "Delete rule" : `Delete ${rules.length} rules`}
      onSubmit={submit}
    >
      <Hint>
        This also resolves the alerts, and cannot be undone.{!isOne && " To delete one rule, edit the file instead."}
      </Hint>
    </FormDialog>
  );
}
