// One group of a host's charts. New samples render this, and not the whole page.

import type { VNode } from "preact";
import type { ChartData } from "../../charts/data";
import type { TimeSeriesProps } from "../../charts/time-series";
import { ChartCard } from "./chart-card";
import type { ChartGroup } from "./chart-specs";
import type { HostFeed } from "./feed";
import type { HostPeaks } from "./peaks";

interface ChartSectionProps
  extends Pick<TimeSeriesProps, "marks" | "events" | "subject" | "onZoom" | "onReset" | "onCursor"> {
  group: ChartGroup;
  feed: HostFeed;
  /** By the id of the chart. */
  lastWeek: Map<string, ChartData> | undefined;
  peaks: HostPeaks | undefined;
}

export function ChartSection({ group, feed, lastWeek, peaks, ...chart }: ChartSectionProps): VNode {
  const id = `group-${group.title.toLowerCase()}`;
  return (
    <section aria-labelledby={id}>
      <h2 id={id}>{group.title}</h2>
      <div class="grid">
        {group.charts.map((spec) => (
          <ChartCard
            key={spec.id}
            spec={spec}
            data={feed.dataOf(spec).value}
            lastWeek={lastWeek?.get(spec.id)}
            bands={peaks?.get(spec.id)}
            error={feed.error.value}
            isBusy={feed.isLoading.value}
            window={feed.window.value}
            {...chart}
          />
        ))}
      </div>
    </section>
  );
}
