// The times of the aged store. All count back from a whole hour, so a seed gives the same rows at any time of day.

import { HOUR_MS } from "../support/float-data.mjs";

export { HOUR_MS };
export const SECOND_MS = 1000;
export const MINUTE_MS = 60_000;
export const DAY_MS = 24 * HOUR_MS;

/** The history ends at the last whole hour. */
export const END_MS = Math.floor(Date.now() / HOUR_MS) * HOUR_MS;
export const daysAgo = (days) => END_MS - days * DAY_MS;

/** It has a day more than 120, so that windows at that age are full. */
export const HISTORY_DAYS = 121;
/** The default of `broker.minute_retention`. */
export const MINUTE_RETENTION_DAYS = 90;
/** The default of `broker.retention`. */
export const RAW_RETENTION_DAYS = 7;

/** Series at 1 s and native histograms exist only around these ages: in each tier, and across each boundary. */
export const STRETCH_DAYS = {
  hours: 100,
  oldBoundary: MINUTE_RETENTION_DAYS,
  minutes: 30,
  newBoundary: RAW_RETENTION_DAYS,
  raw: 2,
};
/** How far a stretch extends before and after its age. */
export const STRETCH = { beforeMs: 13 * HOUR_MS, afterMs: 3 * HOUR_MS };
