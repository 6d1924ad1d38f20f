// An added channel as the form shows it, and the request that replaces it.

import type { Result } from "../../../api/route-types";
import { listedValues, type Matcher, parseTerm, typedMatcher } from "../matchers";
import { type ChannelDraft, type NewChannel, newChannel, SEVERITIES, settingsOf } from "./kinds";

export type AddedChannel = Result<"GET", "/api/strobe/v1/channels/added">["channels"][number];

interface ChannelEdits {
  draft: ChannelDraft;
  typed: Record<string, string>;
  /** The hidden settings that are to be deleted. */
  removed: string[];
}

export function draftOfChannel({ name, kind, filter }: AddedChannel): ChannelDraft {
  let matchers: Matcher[];
  try {
    matchers = filter.map((text) => parseTerm(text));
  } catch {
    // The API accepts more label names than the form does.
    return { name, kind, severities: "", labels: filter.join(", ") };
  }

  const ofSeverity = matchers.find((matcher) => severitiesOf(matcher) !== null);
  const labels = matchers.filter((matcher) => matcher !== ofSeverity).map(typedMatcher);
  return { name, kind, severities: (ofSeverity && severitiesOf(ofSeverity)?.join()) ?? "", labels: labels.join(", ") };
}

/** A hidden setting that is left out keeps its value. Throws if the label filter was changed, and is malformed. */
export function editedChannel(stored: AddedChannel, { draft, typed, removed }: ChannelEdits): NewChannel {
  const before = draftOfChannel(stored);
  const isSameFilter = draft.severities === before.severities && draft.labels === before.labels;
  const edited = newChannel(isSameFilter ? { ...draft, labels: "" } : draft, typed);

  // The command line can give a channel settings for which the form has no field.
  const offered = settingsOf(stored.kind).map(({ key }) => key);
  const others = Object.entries(stored.settings).filter(([key]) => !offered.includes(key));
  const settings = { ...Object.fromEntries([...others, ...removed.map((key) => [key, ""])]), ...edited.settings };
  return { ...edited, settings, filter: isSameFilter ? stored.filter : edited.filter };
}

/** Returns null unless the form's buttons can stand for the matcher. */
function severitiesOf(matcher: Matcher): string[] | null {
  if (matcher.name !== "severity" || matcher.operator.startsWith("!")) return null;
  const values = listedValues(matcher);
  return values?.every((value) => Object.hasOwn(SEVERITIES, value)) ? values : null;
}
