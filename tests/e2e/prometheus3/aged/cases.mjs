// Turns each query into requests at several ages. No window or step is a whole number of minutes.

import { instant, range } from "../support/client.mjs";
import { sequence } from "../support/float-data.mjs";
import { FAMILIES, LONG_WINDOW_ROWS } from "./queries.mjs";
import { randomStream } from "./random.mjs";
import { DAY_MS, daysAgo, END_MS, HOUR_MS, MINUTE_MS, SECOND_MS, STRETCH, STRETCH_DAYS } from "./timeline.mjs";

export const LOOKBACK_MS = 5 * MINUTE_MS;

const SHORT = [20 * SECOND_MS, LONG_WINDOW_ROWS * MINUTE_MS];
const MEDIUM = [LONG_WINDOW_ROWS * MINUTE_MS, LONG_WINDOW_ROWS * HOUR_MS];
const LONG = [LONG_WINDOW_ROWS * HOUR_MS, 3 * DAY_MS];
const ANY = [SHORT[0], LONG[1]];
const SLO = [DAY_MS, 30 * DAY_MS];

/** The ages in days at which a request is centered, and the stretch that lies there. */
const RAW = { days: [1 / 24, 6], stretch: STRETCH_DAYS.raw };
const MINUTES = { days: [9, 86], stretch: STRETCH_DAYS.minutes };
const HOURS = { days: [92, 120], stretch: STRETCH_DAYS.hours };
const boundary = (days) => ({ days: [days - 0.01, days], stretch: days });
const NEW_BOUNDARY = boundary(STRETCH_DAYS.newBoundary);
const OLD_BOUNDARY = boundary(STRETCH_DAYS.oldBoundary);

const PLACEMENTS = [
  { ...RAW, windows: ANY },
  { ...MINUTES, windows: SHORT },
  { ...MINUTES, windows: MEDIUM },
  { ...HOURS, windows: [SHORT[0], MEDIUM[1]] },
  { ...HOURS, windows: LONG },
  { ...NEW_BOUNDARY, windows: ANY },
  { ...OLD_BOUNDARY, windows: ANY },
  { ...RAW, windows: SLO, isInstant: true },
  { ...MINUTES, windows: ANY, isInstant: true },
  { ...HOURS, windows: ANY, isInstant: true },
  // A graph of all tiers reads the whole store, so only some queries get one.
  { days: [60, 60.1], stretch: STRETCH_DAYS.minutes, windows: ANY, spanMs: 119 * DAY_MS, share: 0.25 },
];

/** In a stretch, these limits keep every window full. */
const STRETCH_SPAN_MS_MAX = STRETCH.afterMs;
const STRETCH_WINDOW_MS_MAX = STRETCH.beforeMs - STRETCH_SPAN_MS_MAX / 2;

/**
 * Returns `rounds` cases for each placement of each query that contains `filter`.
 * A step at time `t` reads the samples in `(t - reachMs, t]`. `windowMs` is undefined for plain selectors.
 */
export function generateCases({ filter, rounds }) {
  const queries = FAMILIES.flatMap((family) => family.queries.map((template) => ({ family, template })));
  return queries
    .filter(({ template }) => template.includes(filter))
    .flatMap(({ family, template }) => {
      const random = randomStream(template);
      const placements = sequence(rounds, () => PLACEMENTS.filter(({ share = 1 }) => random.chance(share))).flat();
      return placements.map((placement) => ({ family, template, ...generateCase(template, placement, random) }));
    });
}

function generateCase(template, placement, random) {
  const isInStretch = /edge_|rpc_/.test(template);
  const windowMsMax = isInStretch ? STRETCH_WINDOW_MS_MAX : Infinity;
  const windowMs = offMinute(Math.min(random.logBetween(...placement.windows), windowMsMax));
  const durations = {
    window: windowMs,
    short: offMinute(windowMs / 12),
    offset: offMinute(random.logBetween(MINUTE_MS, DAY_MS)),
    inner: offMinute(random.logBetween(2 * MINUTE_MS, HOUR_MS)),
    step: offMinute(windowMs / random.between(5, 20)),
  };
  const expression = template.replace(/\$(\w+)/g, (_, name) => `${durations[name] / SECOND_MS}s`);

  const used = (name) => (template.includes(`$${name}`) ? durations[name] : 0);
  const hasPlainSelector = used("window") === 0 || (used("step") > 0 && used("inner") === 0);
  return {
    expression,
    when: generateTimes({ placement, isInStretch, windowMs }, random),
    windowMs: used("window") || undefined,
    reachMs: used("window") + used("offset") + used("inner") + (hasPlainSelector ? LOOKBACK_MS : 0),
  };
}

function generateTimes({ placement, isInStretch, windowMs }, random) {
  const days = isInStretch ? placement.stretch : random.between(...placement.days);
  const centerMs = Math.round(daysAgo(days) + random.between(0, MINUTE_MS));
  if (placement.isInstant) return instant(centerMs);

  // A graph is several windows wide, so that one across a boundary has steps before it, across it and after it.
  const wantedSpanMs = placement.spanMs ?? Math.min(windowMs * random.logBetween(3, 100), 8 * DAY_MS);
  const spanMs = isInStretch ? Math.min(wantedSpanMs, STRETCH_SPAN_MS_MAX) : wantedSpanMs;
  const startMs = Math.round(centerMs - spanMs / 2);
  const endMs = Math.min(Math.round(centerMs + spanMs / 2), END_MS);
  return range(startMs, endMs, offMinute(spanMs / random.between(30, 90)));
}

/** Rounds up to whole seconds that are not whole minutes. */
function offMinute(durationMs) {
  const roundedMs = Math.ceil(durationMs / SECOND_MS) * SECOND_MS;
  return roundedMs % MINUTE_MS === 0 ? roundedMs + 7 * SECOND_MS : roundedMs;
}
