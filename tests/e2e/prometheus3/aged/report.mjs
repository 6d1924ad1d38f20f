// Summarizes verdicts: the errors of each family, and messages with the requests that went wrong.

import { FAMILIES } from "./queries.mjs";
import { DAY_MS, END_MS } from "./timeline.mjs";

/** How many requests a failure lists. */
const SHOWN_MAX = Number(process.env.AGED_SHOWN ?? 8);

/** Returns the percentiles of the errors on rollups, for each family and tier that has some. */
export function errorRows(verdicts) {
  const rows = FAMILIES.filter((family) => !family.isFilter).flatMap((family) => {
    const errors = verdicts
      .filter(({ testCase }) => testCase.family === family)
      .flatMap(({ testCase, errors }) => errors.map((point) => ({ ...point, testCase })))
      .sort((a, b) => a.error - b.error);
    return ["minutes", "hours"].map((tier) => ({
      family,
      tier,
      sorted: errors.filter((point) => point.tier === tier),
    }));
  });
  return rows
    .filter(({ sorted }) => sorted.length > 0)
    .map(({ family, tier, sorted }) => {
      const percentile = (share) => sorted[Math.ceil(share * sorted.length) - 1];
      return { family, tier, count: sorted.length, p50: percentile(0.5), p95: percentile(0.95), max: percentile(1) };
    });
}

export function errorTable(rows) {
  const line = (name, ...cells) => name.padEnd(20) + cells.map((cell) => String(cell).padStart(12)).join("");
  const lines = rows.map(({ family, tier, count, p50, p95, max }) =>
    line(family.name, tier, count, ...[p50, p95, max].map(({ error }) => formatError(family, error))),
  );
  return [line("family", "rollups", "points", "p50", "p95", "max"), ...lines].join("\n");
}

/** Describes each percentile that exceeds its family's bound, with the point at that percentile. */
export function exceededBounds(rows) {
  return rows.flatMap((row) => {
    const { family, tier } = row;
    const exceeded = ["p50", "p95"].filter((name) => name in family && row[name].error > family[name]);
    return exceeded.map((name) => {
      const point = row[name];
      const excess = `${formatError(family, point.error)} exceeds ${formatError(family, family[name])}`;
      return `${family.name} on ${tier}: ${name} of ${excess}\n  ${describeCase(point.testCase)}\n    ${describe(point)}`;
    });
  });
}

/** Describes the verdicts that have faults of one kind, such as "missing". Returns "" if none has. */
export function describeFaults(verdicts, kind) {
  const faulty = verdicts.filter((verdict) => verdict[kind].length > 0);
  if (faulty.length === 0) return "";

  const total = faulty.reduce((sum, verdict) => sum + verdict[kind].length, 0);
  const shown = faulty
    .slice(0, SHOWN_MAX)
    .map(
      ({ testCase, [kind]: faults }) => `${describeCase(testCase)}\n  ${faults.length}, first ${describe(faults[0])}`,
    );
  return [`${kind}: ${total} in ${faulty.length} of ${verdicts.length} requests`, ...shown].join("\n");
}

const describeCase = ({ expression, when }) => `${expression} with ${new URLSearchParams(when)}`;

function describe(fault) {
  if (typeof fault === "string") return fault;
  const { series, atMs, tier, ours = "nothing", theirs = "nothing" } = fault;
  const age = `${((END_MS - atMs) / DAY_MS).toFixed(3)} days ago, ${tier}`;
  return `${series} at ${atMs / 1000} (${age}): Strobe has ${ours}, Prometheus has ${theirs}`;
}

const formatError = (family, error) => (family.isAbsolute ? error.toFixed(1) : `${(100 * error).toFixed(2)} %`);
