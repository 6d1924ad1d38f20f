// A check's uptime: one cell for each day, and the percentage, which links to the check's charts.

import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import type { ListedCheck } from "../../api/generated";
import { link } from "../../app/links";
import { counted, moment } from "../../ui/format";
import type { Tone } from "../../ui/tone";
import { type Day, type DayUptime, totalShare, uptimeText } from "./uptime";

interface UptimeBarProps {
  check: ListedCheck;
  days: Day[];
  /** Undefined until it is loaded. */
  uptime: DayUptime[] | undefined;
}

/** A day below this is red. It is about 15 minutes of failures. */
const ALARM_SHARE = 0.99;

export function UptimeBar({ check: { instance, check }, days, uptime }: UptimeBarProps): VNode {
  // The list is polled more often than the uptime, and a page has thousands of cells.
  const bar = useMemo(() => uptime && <DayCells days={days} uptime={uptime} />, [days, uptime]);
  if (!uptime) return <div class="uptime" />;

  const percentage = uptimeText(totalShare(uptime));
  const fromMs = days[uptime.findIndex(({ samples }) => samples > 0)]?.startMs ?? days.at(-1)!.startMs;
  const href = link("/d/built-in:checks", { "var-instance": instance, "var-check": check, from: fromMs, to: "now" });
  return (
    <div class="uptime">
      {bar}
      <a href={href} aria-label={`${percentage}: charts of ${instance} ${check}`}>
        {percentage}
      </a>
    </div>
  );
}

function DayCells({ days, uptime }: { days: Day[]; uptime: DayUptime[] }): VNode {
  const measured = uptime.filter(({ samples }) => samples > 0);
  const failed = measured.filter(({ share }) => share < 1);
  const summary = `${counted(measured.length, "day")} with data, ${failed.length} with failures`;
  return (
    <div class="uptime-days" role="img" aria-label={summary}>
      {uptime.map((day, index) => {
        const date = moment(days[index]!.startMs).slice(0, 10);
        return <i key={date} data-tone={toneOf(day)} title={`${date}: ${uptimeText(totalShare([day]))}`} />;
      })}
    </div>
  );
}

function toneOf({ samples, share }: DayUptime): Tone {
  if (samples === 0) return "quiet";
  if (share < ALARM_SHARE) return "alarm";
  return share < 1 ? "warn" : "good";
}
