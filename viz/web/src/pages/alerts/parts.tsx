// Small components that several alert pages use.

import type { ComponentChildren } from "preact";
import { toneOf } from "../../api/alert-summary";
import { factsOf, fullAlertText } from "../../api/alert-text";
import type { FiringAlert } from "../../api/generated";
import { refreshQueries } from "../../api/query";
import type { Labels } from "../../api/types/prometheus";
import { InfoDialog, openDialog } from "../../ui/dialog";
import { CodeList } from "../../ui/list";
import { Hint, Notice, Tag } from "../../ui/status";
import { sentence } from "../../ui/text";
import { confirmChange } from "../../ui/toast";
import { linkTarget } from "./labels";
import { hostLabelWarnings } from "./matchers";

export const FILTER_LABEL = "Filter by text or label=value";

const SAMPLE_MAX = 4;

/** `DiskFull on db-1`. */
export function alertTitle({ name, host }: FiringAlert): string {
  return host ? `${name} on ${host}` : name;
}

/** Lists the first few of the `total` alerts that an action applies to. */
export function AlertSample({ alerts, total }: { alerts: FiringAlert[]; total: number }) {
  const shown = alerts.slice(0, SAMPLE_MAX);
  return (
    <ul class="alert-sample">
      {shown.map((alert) => (
        <li key={alert.fingerprint}>
          <b>{alertTitle(alert)}</b>
          <Hint>{fullAlertText(factsOf(alert))}</Hint>
        </li>
      ))}
      {shown.length < total && <li>and {total - shown.length} more</li>}
    </ul>
  );
}

export function SeverityTag({ severity }: { severity: string }) {
  return severity ? <Tag tone={toneOf(severity)}>{severity}</Tag> : null;
}

/** The broker's warnings, one notice each. */
export function Warnings({ warnings }: { warnings: string[] }) {
  return (
    <>
      {warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          {sentence(warning)}
        </Notice>
      ))}
    </>
  );
}

/** Confirms a change. If the broker has warned of something, a dialog shows that until it is dismissed. */
export function confirmWithWarnings(outcome: string, warnings: string[]): void {
  if (warnings.length === 0) {
    confirmChange(outcome);
    return;
  }
  refreshQueries();
  openDialog(
    <InfoDialog title="Saved with a warning">
      <p>{outcome}</p>
      <Warnings warnings={warnings} />
    </InfoDialog>,
  );
}

/** Null without labels, so that a `FactList` skips the line. */
export function labelList(labels: Labels): ComponentChildren {
  const texts = Object.entries(labels).map(([name, value]) => `${name}=${value}`);
  return texts.length > 0 ? <CodeList texts={texts} /> : null;
}

/** A link to a URL that a user has written. Null unless it is a web address, so that callers can fall back. */
export function userLink(address: string | undefined, label: string): ComponentChildren {
  const href = linkTarget(address ?? "");
  if (href === null) return null;
  return (
    <a href={href} {...(href.startsWith("#") ? {} : { target: "_blank", rel: "noreferrer" })}>
      {label}
    </a>
  );
}

/** Shows the warning while the filter is typed. Forms repeat it after saving, since Enter may come at once. */
export function HostLabelWarning({ filter }: { filter: string }) {
  const [warning] = hostLabelWarnings(filter);
  if (!warning) return null;
  return (
    <Notice tone="warn" role="status">
      {warning}
    </Notice>
  );
}
