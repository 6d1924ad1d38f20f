// Finds metrics by words, such as "disk space", in their names and help texts.

import type { MetricHelp } from "./lookups";

export interface FoundMetric {
  name: string;
  help: string;
}

/** A word may be unfinished. The middle of a word, as "space" is of "namespace", counts least. */
const SCORES = { nameWord: 4, wordStart: 3, namePart: 1 };
const ENDING = /(?<=\w{4})(ing|ed|es|e|s)$/;

/** Returns the metrics that have all the words, the best first. */
export function searchMetrics(
  text: string,
  names: readonly string[],
  helps: Record<string, MetricHelp[]>,
): FoundMetric[] {
  const wanted = stemsOf(text);
  if (wanted.length === 0) return [];

  const found = names.flatMap((name) => {
    const help = (Object.hasOwn(helps, name) && helps[name]?.[0]?.help) || "";
    const scores = wanted.map((stem) => scoreOf(stem, { name, help }));
    return scores.includes(0) ? [] : { name, help, score: scores.reduce((sum, score) => sum + score) };
  });

  // Among equals, a documented metric is the likelier one, and so is one whose name says little else.
  const partCount = (name: string) => name.replace(/_total$/, "").split("_").length;
  return found.sort(
    (a, b) =>
      b.score - a.score ||
      Number(!a.help) - Number(!b.help) ||
      partCount(a.name) - partCount(b.name) ||
      Number(a.name > b.name) - Number(a.name < b.name),
  );
}

function scoreOf(stem: string, { name, help }: FoundMetric): number {
  const text = `${name} ${help}`;
  if (!text.toLowerCase().includes(stem)) return 0;
  if (stemsOf(name).includes(stem)) return SCORES.nameWord;
  if (stemsOf(text).some((word) => word.startsWith(stem))) return SCORES.wordStart;
  return name.toLowerCase().includes(stem) ? SCORES.namePart : 0;
}

/** "Received" and "receive" have the same stem. "MemFree" has 2 words. */
function stemsOf(text: string): string[] {
  const spaced = text.replace(/([a-z])([A-Z])/g, "$1 $2");
  return (spaced.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? []).map((word) => word.replace(ENDING, ""));
}
