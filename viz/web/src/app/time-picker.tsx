// The time picker of every page: ranges, a custom window, panning, zooming and the time zone.
// Whatever dragging on a chart does can be done here with the keyboard.

import type { VNode } from "preact";
import { now } from "../api/clock";
import { parseTime } from "../dashboards/time-range";
import { IconButton } from "../ui/button";
import { FormDialog, openDialog } from "../ui/dialog";
import { SelectField, useFields } from "../ui/field";
import { counted, moment } from "../ui/format";
import { useIsPhone } from "../ui/phone";
import { Menu } from "../ui/popover";
import { CustomRangeDialog } from "./time-range-dialog";
import { resolveTexts, type TimeTexts, windowTexts } from "./time-selection";
import { BROWSER_ZONE, chooseZone, chosenZone } from "./time-zone";

interface TimePickerProps {
  value: TimeTexts;
  onChange(value: TimeTexts): void;
}

const RANGES = ["1m", "5m", "15m", "1h", "6h", "24h", "7d", "30d"];
const UNIT_NAMES: Record<string, string> = { s: "second", m: "minute", h: "hour", d: "day", w: "week", y: "year" };
const PRESETS: TimeTexts[] = [
  ...RANGES.map((range) => ({ from: `now-${range}`, to: "now" })),
  { from: "now/d", to: "now" },
  { from: "now-1d/d", to: "now-1d/d" },
];
/** Each moves the range by a fraction of its length, then scales it. */
const MOVES = [
  { icon: "‹", label: "Earlier", shift: -0.5, scale: 1 },
  { icon: "›", label: "Later", shift: 0.5, scale: 1 },
  { icon: "−", label: "Zoom out", shift: 0, scale: 2 },
  { icon: "+", label: "Zoom in", shift: 0, scale: 0.5 },
];

/** The page needs a `<DialogOutlet>`. */
export function TimePicker({ value, onChange }: TimePickerProps): VNode {
  const isPhone = useIsPhone();
  const moves = MOVES.map((move) => ({ ...move, onSelect: () => onChange(moved(value, move)) }));
  const typed = { from: readable(value.from), to: readable(value.to) };
  const items = () => [
    ...PRESETS.map((preset) => ({ label: describe(preset), onSelect: () => onChange(preset) })),
    ...(isPhone ? moves : []),
    { label: "Custom…", onSelect: () => openDialog(<CustomRangeDialog initial={typed} onChange={onChange} />) },
    { label: "Time zone…", onSelect: () => openDialog(<TimeZoneDialog />) },
  ];

  return (
    <fieldset class="joined time-range" aria-label="Time range">
      <Menu class="action dropdown" button={describe(value)} items={items} />
      {!isPhone &&
        moves.map(({ icon, label, onSelect }) => (
          <IconButton key={label} icon={icon} label={label} onClick={onSelect} />
        ))}
    </fieldset>
  );
}

/** The result never ends in the future. */
function moved(value: TimeTexts, { shift, scale }: (typeof MOVES)[number]): TimeTexts {
  const window = resolveTexts(value);
  if (!window) return value;
  const length = window.to - window.from;
  const end = Math.min((window.from + window.to) / 2 + shift * length + (length * scale) / 2, now());
  return windowTexts({ from: end - length * scale, to: end });
}

function TimeZoneDialog(): VNode {
  const { values, bind } = useFields({ zone: chosenZone.value });
  const zones = [BROWSER_ZONE, "UTC", ...Intl.supportedValuesOf("timeZone")];
  const choices = { "": "Automatic", ...Object.fromEntries(zones.map((zone) => [zone, zone.replaceAll("_", " ")])) };
  const help = `It applies to all pages in this browser. Automatic is a dashboard's own zone, or else ${BROWSER_ZONE}.`;
  return (
    <FormDialog title="Time zone" verb="Apply" onSubmit={async () => chooseZone(values.zone)}>
      <SelectField label="Show times in" choices={choices} help={help} {...bind("zone")} />
    </FormDialog>
  );
}

export function describe({ from, to }: TimeTexts): string {
  const last = to === "now" && /^now-(\d+)([smhdwy])$/.exec(from);
  if (last) return `Last ${counted(Number(last[1]), UNIT_NAMES[last[2]!]!)}`;
  if (from === "now/d" && (to === "now" || to === from)) return "Today";
  if (from === "now-1d/d" && to === from) return "Yesterday";

  const start = readable(from);
  const end = readable(to);
  const isOneDay = /^\d/.test(start) && start.slice(0, 11) === end.slice(0, 11);
  const isWholeDays = start.endsWith(" 00:00:00") && end.endsWith(" 23:59:59");
  if (isWholeDays) return isOneDay ? start.slice(0, 10) : `${start.slice(0, 10)} – ${end.slice(0, 10)}`;
  return `${start} – ${isOneDay ? end.slice(11) : end}`;
}

function readable(text: string): string {
  const ms = /^\d/.test(text) ? parseTime(text, now()) : null;
  return ms === null ? text : moment(ms);
}
