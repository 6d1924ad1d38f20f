// Compares Strobe's response to a case with that of Prometheus, point by point.
//
// `tiers` has the times after which a setup must have raw samples (`rawFromMs`) and minutes (`minutesFromMs`).
// A step is exact if it reads nothing before `rawFromMs`. Otherwise it counts for the coarsest tier that it reads.

import { LONG_WINDOW_ROWS } from "./queries.mjs";
import { HOUR_MS, MINUTE_MS } from "./timeline.mjs";

const EXACT_ERROR_MAX = 1e-9;
const ROW_MS = { minutes: MINUTE_MS, hours: HOUR_MS };
const INFOS = { minutes: "approximated from 1-minute rollups", hours: "approximated from 1-hour rollups" };

/** Returns the points that are wrong in each way, the errors of approximations, and complaints about annotations. */
export function judge(testCase, { ours, theirs }, tiers) {
  const points = pairPoints(ours, theirs).map((point) => ({ ...point, tier: tierOf(point.atMs, testCase, tiers) }));
  const expected = points.filter((point) => point.theirs !== undefined);
  const exact = points.filter((point) => point.tier === "raw");
  const approximated = expected.filter((point) => point.tier !== "raw" && point.ours !== undefined);
  const { family, windowMs = Infinity } = testCase;
  const hasLongWindow = ({ tier }) => windowMs >= LONG_WINDOW_ROWS * ROW_MS[tier];

  return {
    testCase,
    expectedCount: expected.length,
    exactCount: exact.length,
    missing: expected.filter((point) => point.ours === undefined && (point.tier === "raw" || !family.isFilter)),
    unequal: exact.filter((point) => relativeError(point) > EXACT_ERROR_MAX),
    onWrongSide: approximated.filter((point) => isOnSide(point, family.never)),
    errors: approximated.filter(hasLongWindow).map((point) => ({
      ...point,
      error: family.isAbsolute ? Math.abs(point.ours - point.theirs) : relativeError(point),
    })),
    warnings: ours.status === "success" ? (ours.warnings ?? []) : [`${ours.errorType}: ${ours.error}`],
    wrongInfos: checkInfos(testCase, { infos: ours.infos ?? [], expected }, tiers),
  };
}

/** A point that only one side has is infinitely wrong. */
export function relativeError({ ours, theirs }) {
  if (ours === theirs || Object.is(ours, theirs)) return 0;
  const error = Math.abs((ours - theirs) / theirs);
  return Number.isNaN(error) ? Infinity : error;
}

/** Returns `{ series, atMs, ours, theirs }` for each point that either response has. */
export function pairPoints(ours, theirs) {
  const points = new Map();
  for (const [side, response] of Object.entries({ theirs, ours })) {
    for (const { metric, value, values = [value] } of response.data?.result ?? []) {
      const labels = Object.entries(metric).map((label) => label.join("="));
      const series = `{${labels.sort()}}`;
      for (const [seconds, text] of values) {
        const atMs = Math.round(seconds * 1000);
        const key = `${series} ${atMs}`;
        if (!points.has(key)) points.set(key, { series, atMs });
        points.get(key)[side] = Number(text.replace("Inf", "Infinity"));
      }
    }
  }
  return [...points.values()];
}

function tierOf(atMs, { reachMs }, { rawFromMs, minutesFromMs }) {
  if (atMs - reachMs >= rawFromMs) return "raw";
  return atMs - reachMs >= minutesFromMs ? "minutes" : "hours";
}

function isOnSide({ ours, theirs }, side) {
  return (side === "below" && ours < theirs) || (side === "above" && ours > theirs);
}

/** A step that only begins in a tier may find no rows there, so an info is required only for one that ends in it. */
function checkInfos({ when, reachMs, family }, { infos, expected }, { rawFromMs, minutesFromMs }) {
  const mentions = (tier) => infos.some((info) => info.startsWith(INFOS[tier]));
  const mentionsRollups = mentions("minutes") || mentions("hours");
  const readsFromMs = Math.round((when.start ?? when.time) * 1000) - reachMs;
  const hasPointBefore = (limitMs) => !family.isFilter && expected.some(({ atMs }) => atMs < limitMs);

  if (readsFromMs >= rawFromMs && mentionsRollups) return [`an exact answer has the infos: ${infos}`];
  if (hasPointBefore(minutesFromMs) && !mentions("hours")) return [`no info begins with "${INFOS.hours}"`];
  if (hasPointBefore(rawFromMs) && !mentionsRollups) return [`no info begins with "${INFOS.minutes}"`];

  // A short window may be widened to 2 rows.
  const isClearOfHours = readsFromMs - 2 * HOUR_MS >= minutesFromMs;
  return isClearOfHours && mentions("hours") ? [`an answer from minutes has the infos: ${infos}`] : [];
}
