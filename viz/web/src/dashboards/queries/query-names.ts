// Tells the series of a panel's queries apart. Two queries often return the same labels, as the rates of received and
// of sent bytes do. Grafana shows such series under one name, so only a panel with `namesQueries` gets these names.

import { asText } from "../json";
import type { Target } from "../model";

/** A number with a fraction, or a part of a name. */
const WORD = /\d+\.\d+|[\p{L}\p{N}]+/gu;
const WORDS_MAX = 3;

/** Names each query by the words that not all the others have, or else by its letter. A single query gets "". */
export function queryNames(targets: readonly Target[], refIds: readonly string[]): string[] {
  const wordLists = targets.map(({ expr }) => [...new Set(asText(expr).match(WORD))]);
  const written = wordLists.filter((words) => words.length > 0);
  if (written.length < 2) return targets.map(() => "");

  const isCommon = (word: string) => written.every((words) => words.includes(word));
  const names = wordLists.map((words) =>
    words
      .filter((word) => !isCommon(word))
      .slice(0, WORDS_MAX)
      .join(" "),
  );
  return names.map((name, index) => (name && names.indexOf(name) === names.lastIndexOf(name) ? name : refIds[index]!));
}
