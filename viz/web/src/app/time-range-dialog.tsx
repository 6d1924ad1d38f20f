// The time picker's dialog for a custom range: 2 typed times, or days from a calendar. A date without a time means
// all of that day.

import type { VNode } from "preact";
import { now } from "../api/clock";
import { parseTime } from "../dashboards/time-range";
import { FormDialog } from "../ui/dialog";
import { FieldRow, TextField, useFields } from "../ui/field";
import { moment } from "../ui/format";
import { Hint } from "../ui/status";
import { Calendar } from "./calendar";
import { resolveTexts, type TimeTexts } from "./time-selection";
import { timeZone } from "./time-zone";

interface CustomRangeProps {
  /** As the user reads it. */
  initial: TimeTexts;
  onChange(value: TimeTexts): void;
}

export function CustomRangeDialog({ initial, onChange }: CustomRangeProps): VNode {
  const { values, set, bind } = useFields({ ...initial });
  const from = values.from.trim();
  const to = values.to.trim();

  // The first click chooses a day, and the second the other end of several.
  const pick = (day: string) => {
    if (!isDate(from) || to !== "") set({ from: day, to: "" });
    else set(day < from ? { from: day, to: from } : { to: day });
  };
  return (
    <FormDialog title="Custom time range" verb="Show" onSubmit={async () => onChange(portableRange({ from, to }))}>
      <FieldRow wide>
        <TextField label="From" required {...bind("from")} />
        <TextField label="To" placeholder={isDate(from) ? "the end of that day" : "now"} {...bind("to")} />
      </FieldRow>
      <Hint>
        For example now-90m, now/w or 2026-01-31 14:00 ({timeZone.value}). Or click a day, or the first and the last.
      </Hint>
      <Calendar first={dayOf(from)} last={dayOf(to) || dayOf(from)} today={dayOf(moment(now()))} onPick={pick} />
    </FormDialog>
  );
}

/** Dates become milliseconds, so that a link means the same in every time zone. Throws what is wrong. */
function portableRange({ from, to }: TimeTexts): TimeTexts {
  const end = to || (isDate(from) ? from : "now");
  const texts = { from: portable(from, false), to: portable(end, true) };
  if (!resolveTexts(texts)) throw new Error("The start must be before the end.");
  return texts;
}

function portable(text: string, isEnd: boolean): string {
  const ms = parseTime(text, now(), isEnd);
  if (ms === null) throw new Error(`“${text}” is not a time.`);
  return text.includes("now") ? text : String(ms);
}

function isDate(text: string): boolean {
  return text !== "" && dayOf(text) === text;
}

/** The date with which a text begins, or else the empty text. */
function dayOf(text: string): string {
  const [day = ""] = /^\d{4}-\d\d-\d\d/.exec(text) ?? [];
  return Number.isNaN(Date.parse(day)) ? "" : day;
}
