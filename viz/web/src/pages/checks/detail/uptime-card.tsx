// A check's long-term uptime. Today is polled. The days before it are loaded once, since they have far more samples.

import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { now } from "../../../api/clock";
import type { ListedCheck } from "../../../api/generated";
import { useQuery } from "../../../api/query";
import { timeZone } from "../../../app/time-zone";
import { counted, moment } from "../../../ui/format";
import { QueryView } from "../../../ui/query-view";
import { Hint } from "../../../ui/status";
import { HISTORY_DAYS, uptimeText } from "../listing";
import { ResultBar } from "../status";
import { type DayUptime, loadUptime, previousMonth, recentDays, totalShare } from "./uptime";

const PERIOD_DAYS = [1, 7, 30, HISTORY_DAYS];
const PAST_POLLING = { retryMs: 10_000 };
const TODAY_POLLING = { everyMs: 15_000, keepsData: true };

export function UptimeCard({ check }: { check: ListedCheck }): VNode {
  const days = useMemo(() => recentDays(now()), [dateOf(now()), timeZone.value]);
  const past = useQuery((signal) => loadUptime(check, days.slice(0, -1), signal), [days], PAST_POLLING);
  const today = useQuery((signal) => loadUptime(check, days.slice(-1), signal), [days, check.state], TODAY_POLLING);
  const data = past.data && today.data && [...past.data, ...today.data];

  return (
    <section class="sheet padded column" aria-label="Uptime">
      <h2>Uptime</h2>
      <QueryView subject="the uptime" query={{ ...today, data, error: past.error ?? today.error }}>
        {(uptime) => <UptimeFigures uptime={uptime} />}
      </QueryView>
    </section>
  );
}

function UptimeFigures({ uptime }: { uptime: DayUptime[] }): VNode {
  const measured = uptime.filter(({ samples }) => samples > 0);
  const [first] = measured;
  if (!first) return <Hint>No results yet.</Hint>;

  const cells = uptime
    .slice(uptime.indexOf(first))
    .map((day) => ({ period: dateOf(day.startMs), share: totalShare([day]) }));
  const failedCount = measured.filter(({ share }) => share < 1).length;
  return (
    <>
      <dl class="uptime-figures">
        {PERIOD_DAYS.map((count) => (
          <div key={count}>
            <dt class="hint">{count === 1 ? "Today" : `${count} days`}</dt>
            <dd>{uptimeText(totalShare(uptime.slice(-count)))}</dd>
          </div>
        ))}
        <div>
          <dt class="hint">Last month</dt>
          <dd>{uptimeText(totalShare(previousMonth(uptime)))}</dd>
        </div>
      </dl>
      {cells.length > 1 && (
        <ResultBar
          cells={cells}
          summary={`${counted(measured.length, "day")} with data, ${failedCount} with failures`}
        />
      )}
      <Hint>{cells.length > 1 ? `By day, since ${dateOf(first.startMs)}.` : "The first result is from today."}</Hint>
    </>
  );
}

function dateOf(ms: number): string {
  return moment(ms).slice(0, 10);
}
