// Finds out why a panel's queries returned nothing. It looks up each selector, and then its parts one at a time.

import { now } from "../../api/clock";
import type { SentQuery, TimeRange } from "../frame";
import { formatDuration, parseDuration } from "../time-range";
import { hasSeries, type Lookup, labelValues } from "../variables/query";
import { fetchLines } from "./lines";
import { RATE_FUNCTION } from "./plan";
import { measureInterval } from "./scrape-interval";
import { matchersOf, type Selector, selectorsOf } from "./selectors";
import { fetchInstant, untilNow } from "./series";

/** These bound the requests for one panel. */
const SELECTORS_MAX = 4;
const MATCHERS_MAX = 8;
const VALUES_SHOWN = 3;
const TEXT_LENGTH_MAX = 80;
/** How far before the range a series is looked for. It is looked for up to the present too. */
const HISTORY_MS = 7 * 86_400_000;

/** Explains the first query, since all are empty. Returns the empty text if no reason is certain. */
export async function explainEmpty(query: SentQuery, range: TimeRange, signal: AbortSignal): Promise<string> {
  const { expr, language } = query;
  const lookup = { language, range, signal };
  const selectors = selectorsOf(expr, language);

  // `absent` is empty precisely when its series exist.
  if (selectors.length === 0 || /\babsent(_over_time)?\s*\(/.test(expr)) return "";

  // A modifier reads another time than the range, so only what never existed is a certain reason.
  const isShifted = /\boffset\b|@/.test(expr);
  for (const selector of selectors.slice(0, SELECTORS_MAX)) {
    const reason =
      (await explainMissing(selector, lookup)) || (!isShifted && (await explainSparse(selector, query, lookup)));
    if (reason) return reason;
  }

  if (isShifted || selectors.length > SELECTORS_MAX) return "";
  return language === "logql"
    ? "The streams have lines in this time range, but the query matches none of them."
    : "The series have samples in this time range, but the query leaves no result.";
}

async function explainMissing(selector: Selector, inRange: Lookup): Promise<string> {
  const { language, range } = inRange;
  const lookup = {
    ...inRange,
    range: { fromMs: Math.max(0, range.fromMs - HISTORY_MS), toMs: Math.max(range.toMs, now()) },
  };
  if (await hasSeries(selector.text, lookup)) return "";

  const matchers = matchersOf(selector);
  const naming = matchers.find(({ label }) => label === "__name__");
  const name = selector.name || naming?.value;
  const base = selector.name
    ? `__name__="${name}"`
    : (naming?.text ?? `${language === "logql" ? "service_name" : "__name__"}=~".+"`);
  if (name && !(await hasSeries(`{${base}}`, lookup))) return `No metric named ${abridged(name)} was found.`;

  const subject = language === "logql" ? "log stream" : name ? `series of ${abridged(name)}` : "series";
  for (const { text, label } of matchers.filter((matcher) => matcher !== naming).slice(0, MATCHERS_MAX)) {
    if (await hasSeries(`{${base},${text}}`, lookup)) continue;
    const { values } = await labelValues(label, name ? `{${base}}` : "", lookup);
    if (values.length === 0) return `No ${subject} has the label ${label}.`;

    const more = values.length > VALUES_SHOWN ? ` and ${values.length - VALUES_SHOWN} more` : "";
    return `No ${subject} has ${abridged(text)}. Found: ${values.slice(0, VALUES_SHOWN).map(abridged).join(", ")}${more}.`;
  }
  return `No ${subject} has all of ${abridged(selector.matchers)}.`;
}

/** For series that exist, but not when or as often as the query needs. */
async function explainSparse({ text, name, window }: Selector, query: SentQuery, lookup: Lookup): Promise<string> {
  const { language, signal } = lookup;
  const range = untilNow(lookup.range);
  const subject = abridged(name || text);
  if (language === "logql") {
    const { lines } = await fetchLines({ expr: text, linesMax: 1, isForward: false }, range, undefined, signal);
    return lines.length > 0 ? "" : `${subject} has no lines in this time range.`;
  }

  // The index of series knows only whole blocks, so samples are counted. Usually the newest one settles it.
  const exists = async (expr: string) =>
    (await fetchInstant({ language, expr: `count(${expr})` }, range.toMs, signal)).series.length > 0;
  if (!(await exists(text))) {
    const isInRange = await exists(`last_over_time(${text}[${Math.max(1, range.toMs - range.fromMs)}ms])`);
    if (!isInRange) return `${subject} has no samples in this time range.`;
    if (query.kind === "instant") return `${subject} has no samples at the end of this time range.`;
  }

  const windowMs = RATE_FUNCTION.test(query.expr) && parseDuration(window ?? "");
  const intervalMs = windowMs && (await measureInterval(text, range));
  if (!intervalMs || windowMs > intervalMs) return "";
  return `${subject} has a sample every ${formatDuration(intervalMs)}, so [${window}] is too short. Use [$__rate_interval].`;
}

function abridged(text: string): string {
  return text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text;
}
