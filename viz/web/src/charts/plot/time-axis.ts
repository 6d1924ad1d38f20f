// The ticks of a time axis, at round local times.

import type { TimeWindow } from "../../app/time-window";
import { zoneOffsetMs } from "../../app/time-zone";
import { clock, moment } from "../../ui/format";
import { type Axis, positionOfTime, type Tick } from "./scene";

const DAY_MS = 86_400_000;
/** The least distance between labels with and without seconds. */
const SPACING_PX = { seconds: 72, minutes: 56 };
/** Longer ranges are labelled with the year too. */
const DATES_MS_MIN = 400 * DAY_MS;
const STEPS_MS = [
  0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200,
  86400, 172800, 604800, 1209600, 2419200,
].map((seconds) => seconds * 1000);

export function timeAxis(window: TimeWindow): Axis {
  return { hasGrid: true, ticks: (lengthPx) => timeTicks(window, lengthPx) };
}

/** The smallest round duration that is at least `leastMs`. */
export function roundDuration(leastMs: number): number {
  return STEPS_MS.find((ms) => ms >= leastMs) ?? Math.ceil(leastMs / DAY_MS) * DAY_MS;
}

/** Shows seconds only if the steps have some. */
export function timeLabel(ms: number, spanMs: number, stepMs: number): string {
  return clock(ms / 1000, stepMs % 60_000 === 0 ? Math.max(3600, spanMs / 1000) : Math.min(1800, spanMs / 1000));
}

function timeTicks(window: TimeWindow, lengthPx: number): Tick[] {
  const spanMs = window.to - window.from;
  if (!(spanMs > 0)) return [];
  const stepFor = (spacingPx: number) => roundDuration((spanMs * spacingPx) / Math.max(spacingPx, lengthPx));
  const isLong = stepFor(SPACING_PX.minutes) >= 60_000 && spanMs <= DATES_MS_MIN;
  const stepMs = stepFor(isLong ? SPACING_PX.minutes : SPACING_PX.seconds);
  const offsetAt = (ms: number) => -zoneOffsetMs(ms);
  const offsetMs = offsetAt(window.from);

  const ticks: Tick[] = [];
  for (let even = Math.ceil((window.from - offsetMs) / stepMs) * stepMs + offsetMs; even <= window.to; even += stepMs) {
    // After a change to or from daylight saving time, long steps still end at round local hours.
    const ms = stepMs > 3_600_000 ? even + offsetAt(even) - offsetMs : even;
    const text = spanMs > DATES_MS_MIN ? moment(ms).slice(0, 10) : timeLabel(ms, spanMs, stepMs);
    if (ms <= window.to) ticks.push({ at: positionOfTime(window, ms), text });
  }
  return ticks;
}
