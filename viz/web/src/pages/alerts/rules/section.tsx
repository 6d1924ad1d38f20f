// The rules, by group. Groups and rules that fail or fire come first.

import { account } from "../../../api/account";
import { get } from "../../../api/client";
import { strobeCommand } from "../../../api/command";
import type { ListedRule, ListedRuleGroup, RuleOverview } from "../../../api/generated";
import { useQuery } from "../../../api/query";
import { alertsLink } from "../../../app/links";
import { currentQuery } from "../../../app/router";
import { LinkButton } from "../../../ui/button";
import { counted, duration } from "../../../ui/format";
import { ListCard } from "../../../ui/list";
import { currentOffset, FilterBox, FilterChips, Pager } from "../../../ui/list-controls";
import { POLLED_LIST, QueryView } from "../../../ui/query-view";
import { EmptyState, Hint, Tag } from "../../../ui/status";
import { joinFacts } from "../../../ui/text";
import { useExpanded } from "../../../ui/use-expanded";
import { Warnings } from "../parts";
import { DisabledRuleRow, useDefaultRules } from "./defaults";
import { meaningOf } from "./meaning";
import { RuleRow } from "./rule-row";

const RULES_PER_PAGE = 100;
const STATE_ORDER = ["firing", "unknown", "pending", "inactive"];

export function RulesSection() {
  const rules = useQuery((signal) => get("/api/strobe/v1/rules", {}, signal), [], POLLED_LIST);
  return (
    <div class="column">
      <div class="controls">
        <Hint>Each rule says when it fires. Expand it for its chart and expression.</Hint>
        <FilterBox label="Filter rules" />
        {!account().only && (
          <LinkButton variant="primary" href={alertsLink("new-rule")}>
            {account().may.rules ? "New rule" : "Rehearse a rule"}
          </LinkButton>
        )}
      </div>
      <QueryView subject="rules" query={rules}>
        {(list) => <RuleCards {...list} />}
      </QueryView>
    </div>
  );
}

function RuleCards({ groups, warnings }: RuleOverview) {
  const query = currentQuery();
  const expanded = useExpanded(query.get("rule"));
  const found = matchingGroups(groups, query);
  const all = found.flatMap((group) => group.rules);
  const page = new Set(all.slice(currentOffset(), currentOffset() + RULES_PER_PAGE));

  const defaults = useDefaultRules();
  const disabled = defaults.filter(
    (rule) => !rule.is_enabled && !query.has("rule") && hasWords(query, [rule.name, rule.meaning, "turned off"]),
  );

  // The two lists load separately, so a rule that was just turned off or on may be in both.
  const disabledNames = new Set(disabled.map(({ name }) => name));
  const cards = found.map((group) => {
    const rows = group.rules
      .filter((rule) => page.has(rule) && !(group.file === "default" && disabledNames.has(rule.name)))
      .map((rule) => (
        <RuleRow
          key={rule.id}
          rule={rule}
          group={group}
          groups={groups}
          expanded={expanded}
          adjustable={group.file === "default" ? defaults.find(({ name }) => name === rule.name) : undefined}
        />
      ));
    return (
      rows.length > 0 && (
        <ListCard key={`${group.file} ${group.name}`} title={group.name} extra={<GroupFacts group={group} />}>
          {rows}
        </ListCard>
      )
    );
  });
  return (
    <>
      <Warnings warnings={warnings} />
      <FilterChips names={["rule"]} />
      {disabled.length > 0 && (
        <ListCard title="Turned off">
          {disabled.map((rule) => (
            <DisabledRuleRow key={rule.name} rule={rule} />
          ))}
        </ListCard>
      )}
      {cards}
      {all.length + disabled.length === 0 && <NoRules isFiltered={groups.length > 0} />}
      <Pager total={all.length} pageSize={RULES_PER_PAGE} />
    </>
  );
}

function GroupFacts({ group }: { group: ListedRuleGroup }) {
  const interval = group.interval_ms < 1000 ? `${group.interval_ms} ms` : duration(group.interval_ms);
  return (
    <>
      <Hint>{joinFacts(originOf(group), `every ${interval}`)}</Hint>
      {group.missed_rounds > 0 && <Tag tone="warn">{counted(group.missed_rounds, "evaluation")} missed</Tag>}
    </>
  );
}

/** The form names a group and its file after their only rule, so that file's name would say nothing new. */
function originOf({ file, name, editable, rules }: ListedRuleGroup): string {
  if (file === "default") return "built in";
  return editable && rules.every((rule) => rule.name === name) ? "" : file;
}

function NoRules({ isFiltered }: { isFiltered: boolean }) {
  return isFiltered ? (
    <EmptyState title="No matching rules">
      <a href={alertsLink("rules")}>Show all rules</a>
    </EmptyState>
  ) : (
    <EmptyState title="No rules yet">
      Create one here, or load Prometheus rule files with <code>{strobeCommand("rules apply FILES")}</code>
    </EmptyState>
  );
}

/** The groups with only the rules that the URL selects, in display order. */
function matchingGroups(groups: ListedRuleGroup[], query: URLSearchParams): ListedRuleGroup[] {
  const matches = (rule: ListedRule, group: ListedRuleGroup) => {
    const texts = [rule.name, meaningOf(rule), rule.state, rule.expression, group.name, group.file];
    return (query.get("rule") ?? rule.id) === rule.id && hasWords(query, [...texts, ...Object.values(rule.labels)]);
  };
  return groups
    .map((group) => ({
      ...group,
      rules: group.rules.filter((rule) => matches(rule, group)).sort((a, b) => rank(a) - rank(b)),
    }))
    .filter((group) => group.rules.length > 0)
    .sort((a, b) => rank(a.rules[0]!) - rank(b.rules[0]!) || Number(b.editable) - Number(a.editable));
}

function hasWords(query: URLSearchParams, texts: string[]): boolean {
  const text = texts.join(" ").toLowerCase();
  const words = (query.get("q") ?? "").toLowerCase().split(/\s+/);
  return words.every((word) => text.includes(word));
}

function rank(rule: ListedRule): number {
  return rule.error ? -1 : STATE_ORDER.indexOf(rule.state);
}
