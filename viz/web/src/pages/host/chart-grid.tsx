// One group of a host's charts. New samples render this, and not the whole page. A chart without data takes one line.

import type { VNode } from "preact";
import type { ChartData } from "../../charts/data";
import type { TimeSeriesProps } from "../../charts/time-series";
import { ChartCard } from "./chart-card";
import type { ChartSpec } from "./chart-specs";
import type { HostFeed } from "./feed";
import type { HostPeaks } from "./peaks";

export interface ChartGridProps
  extends Pick<TimeSeriesProps, "marks" | "events" | "subject" | "onZoom" | "onReset" | "onCursor"> {
  charts: ChartSpec[];
  feed: HostFeed;
  /** By the id of the chart. */
  lastWeek: Map<string, ChartData> | undefined;
  peaks: HostPeaks | undefined;
}

export function ChartGrid({ charts, feed, lastWeek, peaks, ...chart }: ChartGridProps): VNode {
  const empty = charts.filter(({ id }) => feed.dataOf(id).value?.lines.length === 0);
  const drawn = charts.filter((spec) => !empty.includes(spec));
  return (
    <div class="chart-grid">
      {drawn.map((spec) => (
        <ChartCard
          key={spec.id}
          spec={spec}
          data={feed.dataOf(spec.id).value}
          lastWeek={lastWeek?.get(spec.id)}
          bands={peaks?.get(spec.id)}
          error={feed.error.value}
          isBusy={feed.isLoading.value}
          window={feed.window.value}
          {...chart}
        />
      ))}
      {empty.map(({ id, title, emptyText }) => (
        <div key={id} id={`chart-${id}`} class="collapsed-card">
          <h3>{title}</h3>
          <p class="note">{emptyText}</p>
        </div>
      ))}
    </div>
  );
}
