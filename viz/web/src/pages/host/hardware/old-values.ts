// Rewords the parts whose values are old. Both the report and the section, which knows of failed queries, do that.

import type { Part } from "./parts";

/** Nothing is called healthy on the strength of old values. */
export function markOld(parts: Part[], isOld: boolean): Part[] {
  const mark = (part: Part): Part => ({ ...part, status: `${part.status} when last read`, tone: "quiet" });
  return parts.map((part) => (isOld && part.tone === "good" ? mark(part) : part));
}
