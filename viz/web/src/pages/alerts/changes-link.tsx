// A link from an alert to "What changed?" around the time that its condition began.

import { now } from "../../api/clock";
import type { FiringAlert, ListedRule } from "../../api/generated";
import { link } from "../../app/links";
import { onsetWindow } from "./chart-window";

interface ChangesLinkProps {
  alert: Pick<FiringAlert, "host" | "starts_ms">;
  /** Without it, as for an alert that another program has posted, the condition began when the alert did. */
  rule: ListedRule | null | undefined;
}

export function ChangesLink({ alert, rule }: ChangesLinkProps) {
  const window = onsetWindow(alert.starts_ms, rule?.for_ms ?? 0, now());
  return <a href={link("/changes", { ...window, instance: alert.host || null })}>What changed?</a>;
}
