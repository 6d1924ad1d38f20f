// The controls for a dashboard's time range and refresh interval.

import type { VNode } from "preact";
import { setQuery } from "../../../app/router";
import { TimePicker } from "../../../app/time-picker";
import { IconButton } from "../../../ui/button";
import { Menu } from "../../../ui/popover";
import { type DashboardTime, REFRESH_CHOICES } from "./time";

export function DashboardTimeControls({ time }: { time: DashboardTime }): VNode {
  const intervals = () =>
    REFRESH_CHOICES.map((refresh) => ({ label: describeRefresh(refresh), onSelect: () => setQuery({ refresh }) }));

  return (
    <>
      <TimePicker value={time} onChange={({ from, to }) => setQuery({ from, to, range: null }, "push")} />
      <fieldset class="joined foldable" aria-label="Refresh">
        <IconButton icon="↻" label="Refresh now" onClick={time.reload} />
        <Menu class="action dropdown" button={describeRefresh(time.refresh)} items={intervals} />
      </fieldset>
    </>
  );
}

function describeRefresh(refresh: string): string {
  if (refresh === "off") return "No refresh";
  return refresh === "auto" ? "Every 5 s" : `Every ${refresh.replace(/m$/, "min").replace(/\d+/, "$& ")}`;
}
