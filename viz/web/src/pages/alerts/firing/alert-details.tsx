// An expanded alert: what to do, its chart, its labels, and where to look next.

import { toneOf } from "../../../api/alert-summary";
import { summaryOf, valueText } from "../../../api/alert-text";
import { now } from "../../../api/clock";
import type { FiringAlert, FiringRule, ListedRule } from "../../../api/generated";
import { alertsLink } from "../../../app/links";
import { logsLink, subjectOfLabels } from "../../../app/log-links";
import { moment } from "../../../ui/format";
import { FactList } from "../../../ui/list";
import { ChangesLink } from "../changes-link";
import { chartStart } from "../chart-window";
import { HostLink } from "../host-link";
import { matchersOf, narrowed } from "../labels";
import { labelList, userLink } from "../parts";
import { chartOf, RuleChart, useRule } from "../rules/chart";
import { DefaultRuleActions, useDefaultRules } from "../rules/defaults";
import { ServiceLink } from "../service-link";
import { TargetLink } from "../target-link";
import { AlertLines, isAboutLogs } from "./alert-lines";

const SHOWN_ELSEWHERE = ["summary", "description", "action", "runbook_url"];
/** The cause of an alert comes before its start, by the rule's window and its `for`. */
const LOGS_BEFORE_MS = 3_600_000;

export function AlertDetails({ alert }: { alert: FiringAlert }) {
  const { rule, ack } = alert;
  const listed = useRule(rule?.id ?? null);

  // The space keeps an annotation from replacing a fact of the same name.
  const annotations = Object.entries(alert.annotations)
    .filter(([name]) => !SHOWN_ELSEWHERE.includes(name))
    .map(([name, value]) => [`${name} `, userLink(value, value) ?? value]);
  const facts = {
    Rule: rule?.meaning,
    Started: moment(alert.starts_ms),
    // That of a default rule is an intermediate result, without a unit.
    Value: !rule?.meaning && valueText(rule?.value),
    Receivers: alert.receivers.join(", ") || "none",
    Acknowledged: ack && moment(ack.at_ms),
    Labels: labelList(alert.labels),
    ...Object.fromEntries(annotations),
  };
  return (
    <div class="entry-details">
      {isAboutLogs(alert) && <AlertLines fingerprint={alert.fingerprint} />}
      <div class="alert-facts">
        <div class="column">
          <Advice alert={alert} />
          <FactList facts={facts} />
        </div>
        {rule && <AlertChart alert={alert} rule={rule} listed={rule.meaning ? null : listed} />}
      </div>
      <p class="links">
        <ChangesLink alert={alert} rule={listed} />
        {rule ? (
          <a href={alertsLink("rules", { rule: rule.id })}>View rule</a>
        ) : (
          userLink(alert.generator_url, "View source")
        )}
        <a href={alertsLink("history", { q: `{${matchersOf(alert.labels).join(",")}}` })}>View history</a>
        <a href={alertsLink("", { alert: alert.fingerprint })}>Link to this alert</a>
        <ContainerLogsLink alert={alert} />
        <HostLink instance={alert.host} />
        <ServiceLink labels={alert.labels} />
        <TargetLink labels={alert.labels} />
      </p>
      {rule?.meaning && <RuleActions alert={alert} />}
    </div>
  );
}

/** Renders nothing unless the alert is about a pod or a container. */
function ContainerLogsLink({ alert: { labels, starts_ms } }: { alert: FiringAlert }) {
  const isContainer = "name" in labels && ("image" in labels || /container/i.test(labels["alertname"] ?? ""));
  if (!isContainer && !("pod" in labels)) return null;

  const window = { from: starts_ms - LOGS_BEFORE_MS, to: Math.round(now()) };
  return <a href={logsLink(subjectOfLabels(labels, isContainer), window)}>View logs</a>;
}

function Advice({ alert }: { alert: FiringAlert }) {
  const { description, action, runbook_url: runbookUrl, runbook } = alert.annotations;
  const runbookLink = userLink(runbookUrl ?? runbook, "Runbook");
  return (
    <>
      {description && description !== summaryOf(alert) && <p class="clamp">{description}</p>}
      {action && <p class="clamp">{action}</p>}
      {runbookLink && <p class="runbook-link">{runbookLink}</p>}
    </>
  );
}

interface AlertChartProps {
  alert: FiringAlert;
  rule: FiringRule;
  /** Undefined while it loads. Null for a default rule: the broker has titled its chart, and narrowed it to the alert. */
  listed: ListedRule | null | undefined;
}

function AlertChart({ alert, rule, listed }: AlertChartProps) {
  const chart = chartOf(rule, listed?.form);
  if (!chart || listed === undefined) return null;

  return (
    <RuleChart
      chart={rule.chart ?? { ...chart, expression: narrowed(chart.expression, [rule.series]) }}
      window={{ from: chartStart(alert.starts_ms, now()), to: null }}
      marks={[{ fromMs: alert.starts_ms, toMs: null, tone: toneOf(alert.severity) }]}
    />
  );
}

function RuleActions({ alert }: { alert: FiringAlert }) {
  const rule = useDefaultRules().find(({ name }) => name === alert.name);

  // An exception for an exporter's host would also hide the loss of that host.
  const host = alert.name === "HostLost" ? (alert.labels["instance"] ?? alert.host) : alert.host;
  return rule ? <DefaultRuleActions rule={rule} host={host} /> : null;
}
