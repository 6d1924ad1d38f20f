// A month of days to choose from. Days are written as 2026-01-31, which sorts as text, and belong to no time zone.
// One day has the focus, and the arrow keys move it.

import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { IconButton } from "../ui/button";

interface CalendarProps {
  /** The first and the last of the chosen days. */
  first: string;
  last: string;
  /** No later day can be chosen. */
  today: string;
  onPick(day: string): void;
}

const DAY_MS = 86_400_000;
/** Weeks start on Monday, as in `now/w`. */
const WEEKDAYS = ["Mo", "Tu", "We", "Th", "Fr", "Sa", "Su"];
const KEY_STEPS: Record<string, number> = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -7, ArrowDown: 7 };

export function Calendar({ first, last, today, onPick }: CalendarProps): VNode {
  const [focused, setFocused] = useState(first && first < today ? first : today);
  const moveTo = (day: string) => setFocused(day < today ? day : today);

  // After a move into another month, the day's button exists only once that is rendered.
  const focusedButton = useRef<HTMLButtonElement>(null);
  const followsKeys = useRef(false);
  useLayoutEffect(() => {
    if (followsKeys.current) focusedButton.current?.focus();
    followsKeys.current = false;
  });
  const onKeyDown = (event: KeyboardEvent) => {
    const step = KEY_STEPS[event.key];
    if (!step) return;
    event.preventDefault();
    followsKeys.current = true;
    moveTo(addDays(focused, step));
  };

  const days = daysOfMonth(focused);
  const pick = (day: string) => {
    setFocused(day);
    onPick(day);
  };
  return (
    <fieldset class="calendar" aria-label="Calendar">
      <IconButton icon="‹" label="Previous month" onClick={() => moveTo(addDays(days[0]!, -1))} />
      <b aria-live="polite">{dayName(focused, { month: "long", year: "numeric" })}</b>
      <IconButton icon="›" label="Next month" onClick={() => moveTo(addDays(days.at(-1)!, 1))} />
      {WEEKDAYS.map((name) => (
        <span key={name} aria-hidden="true">
          {name}
        </span>
      ))}
      {days.map((day) => (
        <button
          key={day}
          ref={day === focused ? focusedButton : null}
          type="button"
          style={{ gridColumn: `${new Date(day).getUTCDay() || WEEKDAYS.length}` }}
          tabIndex={day === focused ? 0 : -1}
          disabled={day > today}
          aria-label={dayName(day, { day: "numeric", month: "long", year: "numeric" })}
          aria-pressed={first !== "" && first <= day && day <= last}
          aria-current={day === today ? "date" : undefined}
          onClick={() => pick(day)}
          onKeyDown={onKeyDown}
        >
          {Number(day.slice(8))}
        </button>
      ))}
    </fieldset>
  );
}

function daysOfMonth(day: string): string[] {
  const month = day.slice(0, 8);
  return Array.from({ length: 31 }, (_, i) => addDays(`${month}01`, i)).filter((one) => one.startsWith(month));
}

function addDays(day: string, count: number): string {
  return new Date(Date.parse(day) + count * DAY_MS).toISOString().slice(0, 10);
}

function dayName(day: string, parts: Intl.DateTimeFormatOptions): string {
  return new Date(day).toLocaleDateString("en-GB", { ...parts, timeZone: "UTC" });
}
