// The order in which changes are listed.

import type { ChangeList, LogPatternChange, LogStreamChange, SeriesChange } from "../../api/generated";

export type ListedChange = SeriesChange | LogStreamChange | LogPatternChange;

/** Best first, whatever their kind. Of equal ones a log pattern leads, since its text says the most. */
export function rankChanges({ patterns, logs, series }: ChangeList): ListedChange[] {
  return [...patterns, ...logs, ...series].sort((a, b) => b.score - a.score);
}
