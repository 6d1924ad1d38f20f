// One active alert: what is wrong, for how long, and who has acknowledged it.

import { recoveryText } from "../../../api/alert-state";
import { alertText, factsOf, summaryOf } from "../../../api/alert-text";
import { post } from "../../../api/client";
import { now } from "../../../api/clock";
import type { AlertPageGroup, FiringAlert } from "../../../api/generated";
import { alertsLink } from "../../../app/links";
import { Actions, Button } from "../../../ui/button";
import { openDialog } from "../../../ui/dialog";
import { duration } from "../../../ui/format";
import { Disclosure } from "../../../ui/list";
import { Tag } from "../../../ui/status";
import { errorSentence, joinFacts, sentence, shortTime } from "../../../ui/text";
import { confirmChange, toast } from "../../../ui/toast";
import type { ExpandedRows } from "../../../ui/use-expanded";
import { matchersOf } from "../labels";
import { alertTitle, SeverityTag } from "../parts";
import { canChange } from "../rights";
import { SilenceDialog } from "../silences/dialog";
import { AcknowledgeDialog } from "./acknowledge-dialog";
import { AlertDetails } from "./alert-details";

interface AlertRowProps {
  alert: FiringAlert;
  group: AlertPageGroup;
  title: string;
  expanded: ExpandedRows;
}

export function AlertRow({ alert, group, title, expanded }: AlertRowProps) {
  const isOpen = expanded.has(alert.fingerprint);
  const words = alertText(factsOf(alert), group.alerts.map(factsOf));

  return (
    <li class="entry alert" data-state={alert.state} data-open={isOpen || undefined}>
      <div class="entry-main">
        <div class="entry-title">
          <Disclosure isOpen={isOpen} onToggle={() => expanded.toggle(alert.fingerprint)}>
            {title}
          </Disclosure>
          {alert.severity !== group.severity && <SeverityTag severity={alert.severity} />}
        </div>
        <div class="grow">
          {words && <p class="clamp">{words}</p>}
          <StateLines alert={alert} />
        </div>
        <time class="hint" title={`Since ${shortTime(alert.starts_ms)}`}>
          {duration(now() - alert.starts_ms)}
        </time>
      </div>
      {canChange() && <AlertActions alert={alert} distinction={words === summaryOf(alert) ? "" : words} />}
      {isOpen && <AlertDetails alert={alert} />}
    </li>
  );
}

function StateLines({ alert }: { alert: FiringAlert }) {
  const { state, ack, unknown_reason, silenced_by, inhibited_by, is_muted, muted_by, muted_until_ms } = alert;

  // The broker does not name a silence or a cause that is outside the account's labels.
  const [silence] = silenced_by;
  const [cause] = inhibited_by;
  const recovery = recoveryText(alert);
  return (
    <>
      {recovery && (
        <p class="state-line">
          <Tag tone="good">{recovery}</Tag>
          It resolves unless its condition returns.
        </p>
      )}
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
          <Tag tone="quiet">
            {is_muted ? "Muted" : "Silenced"}
            {muted_until_ms ? ` until ${shortTime(muted_until_ms)}` : ""}
          </Tag>
          {is_muted && muted_by.length > 0 && <span>by the time interval {muted_by.join(", ")}</span>}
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
      {(alert.silenced_by.length === 0 || alert.is_muted) && action("Silence", silence)}
    </Actions>
  );
}
