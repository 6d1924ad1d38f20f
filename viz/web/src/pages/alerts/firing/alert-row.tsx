// One active alert: what is wrong, since when, who has acknowledged it, and what to do.

import { alertText, factsOf, summaryOf, valueText } from "../../../api/alert-text";
import { post } from "../../../api/client";
import { now } from "../../../api/clock";
import type { AlertPageGroup, FiringAlert } from "../../../api/generated";
import { alertsLink } from "../../../app/links";
import { logsLink, subjectOfLabels } from "../../../app/log-links";
import { Actions, Button } from "../../../ui/button";
import { openDialog } from "../../../ui/dialog";
import { duration, moment } from "../../../ui/format";
import { Disclosure, FactList } from "../../../ui/list";
import { Hint, Tag } from "../../../ui/status";
import { errorSentence, joinFacts, sentence, shortTime } from "../../../ui/text";
import { confirmChange, toast } from "../../../ui/toast";
import type { ExpandedRows } from "../../../ui/use-expanded";
import { HostLink } from "../host-link";
import { matchersOf } from "../labels";
import { alertTitle, labelList, SeverityTag, userLink } from "../parts";
import { canChange } from "../rights";
import { SilenceDialog } from "../silences/dialog";
import { TargetLink } from "../target-link";
import { AcknowledgeDialog } from "./acknowledge-dialog";
import { AlertLines, isAboutLogs } from "./alert-lines";

const SHOWN_IN_ROW = ["summary", "description", "action", "runbook_url"];
/** The cause of an alert comes before its start, by the rule's window and its `for`. */
const LOGS_BEFORE_MS = 3_600_000;

interface AlertRowProps {
  alert: FiringAlert;
  group: AlertPageGroup;
  title: string;
  expanded: ExpandedRows;
}

export function AlertRow({ alert, group, title, expanded }: AlertRowProps) {
  const isOpen = expanded.has(alert.fingerprint);
  const words = alertText(factsOf(alert), group.alerts.map(factsOf));

  // The alerts of a group mostly share their advice, so only the first shows it while collapsed.
  const hasAdvice = isOpen || alert === group.alerts[0];
  return (
    <li class="entry alert" data-state={alert.state} data-open={isOpen || undefined}>
      <div class="entry-main">
        <div class="entry-title">
          <Disclosure isOpen={isOpen} onToggle={() => expanded.toggle(alert.fingerprint)}>
            {title}
          </Disclosure>
          {alert.severity !== group.severity && <SeverityTag severity={alert.severity} />}
          <Hint>{`${duration(now() - alert.starts_ms)}, since ${shortTime(alert.starts_ms)}`}</Hint>
        </div>
        {words && <p class="clamp">{words}</p>}
        {hasAdvice && <Advice alert={alert} />}
        <StateLines alert={alert} />
      </div>
      {canChange() && <AlertActions alert={alert} distinction={words === summaryOf(alert) ? "" : words} />}
      {isOpen && <AlertDetails alert={alert} />}
    </li>
  );
}

function Advice({ alert }: { alert: FiringAlert }) {
  const { description, action, runbook_url: runbookUrl, runbook } = alert.annotations;
  const runbookLink = userLink(runbookUrl ?? runbook, "Runbook");
  return (
    <>
      {description && description !== summaryOf(alert) && <p class="hint clamp">{description}</p>}
      {action && <p class="hint clamp">{action}</p>}
      {runbookLink && <p class="runbook-link">{runbookLink}</p>}
    </>
  );
}

function StateLines({ alert: { state, ack, unknown_reason, silenced_by, inhibited_by } }: { alert: FiringAlert }) {
  // The broker does not name a silence or a cause that is outside the account's labels.
  const [silence] = silenced_by;
  const [cause] = inhibited_by;
  return (
    <>
      {unknown_reason && (
        <p class="state-line">
          <Tag tone="warn">Unknown</Tag>
          {sentence(unknown_reason)}
        </p>
      )}
      {ack && (
        <p class="state-line">
          <Tag tone="good">{`Acknowledged by ${ack.by}`}</Tag>
          {joinFacts(ack.comment, ack.until_ms && `until ${shortTime(ack.until_ms)}`)}
        </p>
      )}
      {(silence || state === "silenced") && (
        <p class="state-line">
          <Tag tone="quiet">Silenced</Tag>
          {silence && <a href={alertsLink("silences", { silence })}>View silence</a>}
        </p>
      )}
      {(cause || state === "inhibited") && (
        <p class="state-line">
          <Tag tone="quiet">Inhibited</Tag>
          {cause && <a href={alertsLink("", { alert: cause })}>View inhibiting alert</a>}
        </p>
      )}
    </>
  );
}

/** `distinction` lets screen readers tell these buttons from those of other alerts with the same name and host. */
function AlertActions({ alert, distinction }: { alert: FiringAlert; distinction: string }) {
  const subject = alertTitle(alert);
  const target = { fingerprint: alert.fingerprint };
  const acknowledge = () =>
    openDialog(<AcknowledgeDialog subject={subject} target={target} alerts={[alert]} total={1} />);
  const unacknowledge = () =>
    post("/api/strobe/v1/alerts/unack", target).then(
      () => confirmChange(`Unacknowledged ${subject}.`),
      (error) => toast(`Cannot unacknowledge the alert. ${errorSentence(error)}`),
    );
  const silence = () => openDialog(<SilenceDialog draft={{ matchers: matchersOf(alert.labels) }} />);

  const action = (verb: string, onClick: () => void) => (
    <Button aria-label={`${verb} ${subject}`} aria-description={distinction} onClick={onClick}>
      {verb}
    </Button>
  );

  // Acknowledge and Unacknowledge are one element, so that it keeps the focus.
  return (
    <Actions>
      {alert.ack
        ? action("Unacknowledge", unacknowledge)
        : alert.state === "firing" && action("Acknowledge", acknowledge)}
      {alert.silenced_by.length === 0 && action("Silence", silence)}
    </Actions>
  );
}

function AlertDetails({ alert }: { alert: FiringAlert }) {
  const { rule, ack } = alert;

  // The space keeps an annotation from replacing a fact of the same name.
  const annotations = Object.entries(alert.annotations)
    .filter(([name]) => !SHOWN_IN_ROW.includes(name))
    .map(([name, value]) => [`${name} `, userLink(value, value) ?? value]);
  const facts = {
    Started: moment(alert.starts_ms),
    Value: valueText(rule?.value),
    Receivers: alert.receivers.join(", ") || "none",
    Acknowledged: ack && moment(ack.at_ms),
    Labels: labelList(alert.labels),
    ...Object.fromEntries(annotations),
  };
  return (
    <div class="entry-details">
      {isAboutLogs(alert) && <AlertLines fingerprint={alert.fingerprint} />}
      <FactList facts={facts} />
      <p class="links">
        {rule ? (
          <a href={alertsLink("rules", { rule: rule.id })}>View rule</a>
        ) : (
          userLink(alert.generator_url, "View source")
        )}
        <a href={alertsLink("history", { q: `{${matchersOf(alert.labels).join(",")}}` })}>View history</a>
        <a href={alertsLink("", { alert: alert.fingerprint })}>Link to this alert</a>
        <ContainerLogsLink alert={alert} />
        <HostLink instance={alert.host} />
        <TargetLink labels={alert.labels} />
      </p>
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
