// Numbers as people read them. Every function takes null for "not known" and answers with a dash.

import { wallClock } from "../app/time-zone";

export type Unit = "percent" | "bytes" | "bytes/s" | "per second" | "number" | "packets/s" | "seconds";

const DASH = "–";
const BINARY = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
const PREFIXES = ["", "k", "M", "G", "T", "P"];
const THOUSANDS = ["", "k", "M", "G", "T"];

/** `value` in `unit`; the sign is dropped where a chart mirrors it below zero. */
export function format(value: number | null | undefined, unit: Unit): string {
  if (value === null || value === undefined || !Number.isFinite(value)) return DASH;
  switch (unit) {
    case "percent":
      return percent(value);
    case "bytes":
      return scaled(value, 1024, BINARY);
    case "bytes/s":
      return `${scaled(value, 1024, BINARY)}/s`;
    case "per second":
      return `${scaled(value, 1000, THOUSANDS)}/s`;
    case "packets/s":
      return `${scaled(value, 1000, THOUSANDS)}/s`;
    case "seconds":
      return value !== 0 && Math.abs(value) < 1 ? `${digits(value * 1000)} ms` : `${digits(value)} s`;
    case "number":
      return Math.abs(value) < 1000 ? digits(value) : scaled(value, 1000, THOUSANDS);
  }
}

/** A share of one as a percentage: `0.4217` is `42.2 %`. */
export function percent(share: number | null | undefined): string {
  if (share === null || share === undefined || !Number.isFinite(share)) return DASH;
  const value = share * 100;
  const places = Math.abs(value) < 99.95 ? 1 : 0;
  return `${value.toFixed(places).replace("-0.0", "0.0")} %`;
}

/** How long ago, in the largest unit that keeps it short. */
export function ago(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 2) return "now";
  if (seconds < 120) return `${seconds} s ago`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min ago`;
  if (seconds < 172800) return `${Math.round(seconds / 3600)} h ago`;
  return `${Math.round(seconds / 86400)} days ago`;
}

/** A span of time in words: `90000` is `1.5 minutes`. */
export function span(ms: number): string {
  const steps: [number, string][] = [
    [86_400_000, "day"],
    [3_600_000, "hour"],
    [60_000, "minute"],
    [1000, "second"],
  ];
  const [size, name] = steps.find(([size]) => size <= ms) ?? [1000, "second"];
  const count = Math.round((ms / size) * 10) / 10;
  return `${count} ${name}${count === 1 ? "" : "s"}`;
}

/** A duration in at most two units: `5400000` is `1 h 30 min`. */
export function duration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 60) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  if (minutes < 60) return `${minutes} min`;
  if (minutes < 1440) return `${Math.floor(minutes / 60)} h${minutes % 60 ? ` ${minutes % 60} min` : ""}`;
  const hours = Math.round(minutes / 60);
  return `${Math.floor(hours / 24)} d${hours % 24 ? ` ${hours % 24} h` : ""}`;
}

/** A count with its noun: `1 alert`, `1,200 alerts`. */
export function counted(count: number, noun: string): string {
  return `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;
}

/** Clock time for an axis; how much of it is said depends on the span looked at. Where that has several days,
 * a day's name stands where it begins. */
export function clock(seconds: number, spanSeconds: number): string {
  const date = wallClock(seconds * 1000);
  const two = (n: number) => String(n).padStart(2, "0");
  const time = `${two(date.getUTCHours())}:${two(date.getUTCMinutes())}`;
  const day = `${date.getUTCFullYear()}-${two(date.getUTCMonth() + 1)}-${two(date.getUTCDate())}`;
  const ms = Math.round(seconds * 1000) % 1000;
  if (spanSeconds < 5 && ms !== 0)
    return `:${two(date.getUTCSeconds())}.${String(ms).padStart(3, "0").replace(/0+$/, "")}`;
  if (spanSeconds <= 1800) return `${time}:${two(date.getUTCSeconds())}`;
  if (spanSeconds <= 86_400) return time;
  return time === "00:00" ? day.slice(5) : time;
}

/** Date and time to the second, for people. */
export function moment(ms: number): string {
  const date = wallClock(ms);
  const two = (n: number) => String(n).padStart(2, "0");
  const day = `${date.getUTCFullYear()}-${two(date.getUTCMonth() + 1)}-${two(date.getUTCDate())}`;
  return `${day} ${two(date.getUTCHours())}:${two(date.getUTCMinutes())}:${two(date.getUTCSeconds())}`;
}

/** Date and time to the millisecond. */
export function instant(ms: number): string {
  return `${moment(ms)}.${String(Math.round(ms) % 1000).padStart(3, "0")}`;
}

function scaled(value: number, base: number, names: string[]): string {
  let size = Math.abs(value);
  let name = 0;
  while (size >= base * 0.9995 && name + 1 < names.length) {
    size /= base;
    name += 1;
  }
  const text = names === BINARY && name === 0 ? String(Math.round(size)) : digits(size);
  return `${value < 0 ? "-" : ""}${text} ${names[name] ?? ""}`.trim();
}

function digits(value: number): string {
  const size = Math.abs(value);
  if (size >= 99.95 || Number.isInteger(value)) return value.toFixed(0);
  return value.toFixed(size >= 9.995 ? 1 : 2);
}

/** For an axis: no digits behind the point that say nothing. */
export function tick(value: number, unit: Unit): string {
  return format(Math.abs(value), unit)
    .replace(/(\.\d*?)0+(?=\D|$)/, "$1")
    .replace(/\.(?=\D|$)/, "");
}

/** Whole per cent, where the eye compares rows and tenths only flicker. */
export function whole(share: number | null | undefined): string {
  return share === null || share === undefined || !Number.isFinite(share) ? DASH : `${Math.round(share * 100)} %`;
}

/** Four digits at most, at any size: `93.12`, `0.0004`, `1.5G`. */
export function compact(value: number | null | undefined): string {
  if (value === null || value === undefined) return "–";
  const size = Math.abs(value);
  if (size !== 0 && !(1e-4 <= size && size < 1e18)) return value.toExponential(1);
  const power = size < 10_000 ? 0 : Math.floor(Math.log10(size) / 3);
  return `${Number((value / 1000 ** power).toPrecision(size < 1 ? 3 : 4))}${PREFIXES[power]}`;
}
