// The weekly schedule of a recurring silence: its fields, and its text in the API and on the page.

import { type Binding, FieldRow, TextField } from "../../../ui/field";
import { Hint } from "../../../ui/status";
import { ToggleGroup } from "../pickers";
import { ZoneField } from "../zone-field";

interface Schedule {
  /** The days on which it begins, comma-separated. */
  days: string;
  begins: string;
  ends: string;
  zone: string;
}

const DAYS: Record<string, string> = {
  mon: "Mon",
  tue: "Tue",
  wed: "Wed",
  thu: "Thu",
  fri: "Fri",
  sat: "Sat",
  sun: "Sun",
};
const EVERY_DAY = Object.keys(DAYS).join();

export function ScheduleFields({ schedule, bind }: { schedule: Schedule; bind(key: keyof Schedule): Binding }) {
  return (
    <>
      <ToggleGroup label="Begins on" choices={DAYS} {...bind("days")} />
      <FieldRow>
        <TextField label="From" type="time" required {...bind("begins")} />
        <TextField label="Until" type="time" required {...bind("ends")} />
      </FieldRow>
      <ZoneField {...bind("zone")} />
      {schedule.days && schedule.begins && schedule.ends && <Hint>{describeSchedule(schedule)}</Hint>}
    </>
  );
}

/** Reads the `repeat` of a silence. A time field has no 24:00. */
export function parseSchedule({ repeat, zone }: { repeat: string; zone: string }): Schedule {
  const [days = "", begins = "", ends = ""] = repeat.split(/[ -]/);
  return { days: days === "daily" ? EVERY_DAY : days, begins, ends: ends === "24:00" ? "00:00" : ends, zone };
}

export function scheduleFields({ days, begins, ends, zone }: Schedule): { repeat: string; zone: string } {
  if (!days) throw new Error("Choose at least one day.");
  return { repeat: `${days} ${begins}-${ends === "00:00" ? "24:00" : ends}`, zone };
}

export function describeSchedule({ days, begins, ends, zone }: Schedule): string {
  const names =
    days === EVERY_DAY
      ? "day"
      : days
          .split(",")
          .map((day) => DAYS[day])
          .join(", ");
  const end = ends === "00:00" ? "midnight" : `${ends}${ends <= begins ? " the next day" : ""}`;
  return `Every ${names} from ${begins} until ${end} (${zone})`;
}
