// The time zone in which every page shows and reads times: the user's choice, else the dashboard's, else the browser's.

import { computed, signal } from "@preact/signals";
import { preference, setPreference } from "./preferences";

export const BROWSER_ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;

/** Offsets change only at multiples of this, and asking `Intl` for each cell of a table is slow. */
const OFFSET_STEP_MS = 900_000;
const CACHED_OFFSETS_MAX = 10_000;
const DAY_MS = 86_400_000;

/** Empty if the user has not chosen one. */
export const chosenZone = signal(validZone(preference("time-zone")));
export const dashboardZone = signal("");

/** A component that formats a time reads this, and so renders again when it changes. A canvas must watch it. */
export const timeZone = computed(() => chosenZone.value || dashboardZone.value || BROWSER_ZONE);

const zoneOffsets = computed(() => ({
  format: new Intl.DateTimeFormat("en", { timeZone: timeZone.value, timeZoneName: "longOffset" }),
  cache: new Map<number, number>(),
}));

export function chooseZone(zone: string): void {
  chosenZone.value = validZone(zone);
  setPreference("time-zone", chosenZone.value);
}

/** The zone's canonical name, or the empty text for anything else, such as Grafana's `browser`. */
export function validZone(name: unknown): string {
  if (typeof name !== "string" || name === "") return "";
  try {
    return new Intl.DateTimeFormat("en", { timeZone: name }).resolvedOptions().timeZone;
  } catch {
    return "";
  }
}

/** How far the zone's clocks are ahead of UTC at a time. */
export function zoneOffsetMs(ms: number): number {
  const date = new Date(ms);
  if (timeZone.value === BROWSER_ZONE || Number.isNaN(date.getTime())) return -date.getTimezoneOffset() * 60_000;

  const { format, cache } = zoneOffsets.value;
  const key = Math.floor(ms / OFFSET_STEP_MS);
  if (!cache.has(key)) {
    const [, sign, hours = 0, minutes = 0] = /GMT(\D)(\d+):(\d+)/.exec(format.format(date)) ?? [];
    if (cache.size >= CACHED_OFFSETS_MAX) cache.clear();
    cache.set(key, (sign === "+" ? 1 : -1) * (Number(hours) * 60 + Number(minutes)) * 60_000);
  }
  return cache.get(key)!;
}

/** Such as `+05:30`. */
export function zoneOffsetText(ms: number): string {
  const offsetMs = zoneOffsetMs(ms);
  return (offsetMs < 0 ? "-" : "+") + new Date(Math.abs(offsetMs)).toISOString().slice(11, 16);
}

/** A date whose UTC fields are what the zone's clocks show at that time. */
export function wallClock(ms: number): Date {
  return new Date(ms + zoneOffsetMs(ms));
}

/** The inverse of `wallClock`. As in `Date`, a repeated time means the first, and a skipped one moves forward. */
export function fromWallClock(date: Date): number {
  const wallMs = date.getTime();
  const candidates = [-DAY_MS, DAY_MS].map((shiftMs) => wallMs - zoneOffsetMs(wallMs + shiftMs));
  return candidates.find((ms) => wallClock(ms).getTime() === wallMs) ?? candidates[0]!;
}

/** Parses an ISO date and time, in the zone unless it has an offset. Returns NaN if it is malformed. */
export function parseZoned(iso: string): number {
  return /T.*[Z+-]/i.test(iso) ? Date.parse(iso) : fromWallClock(new Date(`${iso}Z`));
}
