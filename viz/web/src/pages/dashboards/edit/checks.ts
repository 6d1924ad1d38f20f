// The checks of the editor's text fields. Each returns what is wrong with a text, or "".

import { resolveTexts } from "../../../app/time-selection";
import { validZone } from "../../../app/time-zone";
import { applyDateMath, parseDuration, parseTime } from "../../../dashboards/time-range";

export function checkTitle(text: string): string {
  return text.trim() ? "" : "Enter a title.";
}

export function checkZone(text: string): string {
  return ["", "browser"].includes(text) || validZone(text)
    ? ""
    : `"${text}" is not a time zone. Use one such as utc or Europe/Berlin.`;
}

export function checkTime(text: string): string {
  return !text || parseTime(text, Date.now()) !== null
    ? ""
    : `"${text}" is not a time. Use one such as now-6h or 2027-01-31 08:00.`;
}

export function checkOrder(from: string, to: string): string {
  return checkTime(from) || checkTime(to) || resolveTexts({ from, to }) ? "" : "The start must be before the end.";
}

export function checkStep(text: string): string {
  return durationProblem(text, parseDuration(text) !== null);
}

export function checkOwnRange(text: string): string {
  return durationProblem(
    text,
    parseTime(text.trim().startsWith("now") ? text : `now-${text.trim()}`, Date.now()) !== null,
  );
}

export function checkShift(text: string): string {
  return durationProblem(text, applyDateMath(Date.now(), `-${text.trim()}`, false) !== null);
}

/** What a variable stands for is known only when the panel runs. */
function durationProblem(text: string, isValid: boolean): string {
  return isValid || !text.trim() || /\$|\[\[/.test(text)
    ? ""
    : `"${text}" is not a duration. Use one such as 5m, 24h or 7d.`;
}
