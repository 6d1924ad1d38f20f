// Keeps a list of lines in the broker's order while new lines arrive.

interface Keyed {
  key: string;
}

export interface LineRun<Line> {
  /** Newest first. No matching line is missing between the first and the last. */
  lines: Line[];
  /** There are older lines. */
  hasMore: boolean;
}

/**
 * Adds lines that have arrived, in any order and perhaps not for the first time. A late line that belongs after the
 * end of the run is left out, because the next page begins there. The result has at most `countMax` lines.
 */
export function mergeArrivals<Line extends Keyed>(
  run: LineRun<Line>,
  arrived: Line[],
  countMax: number,
): LineRun<Line> {
  const known = new Set(run.lines.map(({ key }) => key));
  const last = run.hasMore ? run.lines.at(-1) : undefined;
  const added = arrived.filter(({ key }) => !known.has(key) && known.add(key) && !(last && compare(key, last.key) < 0));
  if (added.length === 0) return run;

  const lines = [...added, ...run.lines].sort((a, b) => compare(b.key, a.key));
  return { lines: lines.slice(0, countMax), hasMore: run.hasMore || lines.length > countMax };
}

/** Removes the lines that a live range has left behind. Any that are older still are outside it too. */
export function withoutExpired<Line>(run: LineRun<Line>, isExpired: (line: Line) => boolean): LineRun<Line> {
  const first = run.lines.findIndex(isExpired);
  return first < 0 ? run : { lines: run.lines.slice(0, first), hasMore: false };
}

/** A key is `TIME.SOURCE.POSITION`: 3 unsigned numbers without leading zeros, of which the source is hexadecimal. */
function compare(keyA: string, keyB: string): number {
  const partsB = keyB.split(".");
  for (const [i, a] of keyA.split(".").entries()) {
    const b = partsB[i]!;
    if (a !== b) return a.length - b.length || (a < b ? -1 : 1);
  }
  return 0;
}
