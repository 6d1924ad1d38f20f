// A chart with a title and a one-sentence description.

import type { VNode } from "preact";
import { ApproximationMark } from "../../charts/approximation-mark";
import { TimeSeriesChart, type TimeSeriesProps } from "../../charts/time-series";
import { format } from "../../ui/format";

export interface CardSpec extends Pick<TimeSeriesProps, "unit" | "mode" | "atLeast" | "legendRows" | "emptyText"> {
  id: string;
  title: string;
  description: string;
}

interface ChartCardProps extends Omit<TimeSeriesProps, "label"> {
  spec: CardSpec;
  /** Dims the chart while its data is being replaced. */
  isBusy?: boolean;
}

export function ChartCard({ spec, isBusy, ...chart }: ChartCardProps): VNode {
  const id = `chart-${spec.id}`;
  const drawn = [chart.data, chart.lastWeek].filter((data) => data?.lines.length);
  const peak = peakOf(spec, chart);
  return (
    <article class="card" id={id} aria-labelledby={`${id}-title`} data-busy={isBusy || undefined}>
      <div class="card-title">
        <h3 id={`${id}-title`}>{spec.title}</h3>
        {peak !== null && <span class="peak">{`peak ${format(peak, spec.unit ?? "number")}`}</span>}
        <ApproximationMark approximations={drawn.flatMap((data) => data?.approximations ?? [])} />
      </div>
      <p class="explain">{spec.description}</p>
      <TimeSeriesChart
        {...spec}
        {...chart}
        id={id}
        label={`${spec.title}: chart`}
        syncKey="host"
        exportName={spec.title}
      />
    </article>
  );
}

/** The highest value of the bands that a chart draws, or null if it has none. */
function peakOf({ mode }: CardSpec, { data, bands }: Pick<TimeSeriesProps, "data" | "bands">): number | null {
  const banded = mode === "stacked" ? data?.lines.slice(0, 1) : data?.lines;
  const lines = banded?.filter(({ name }) => bands?.has(name)) ?? [];

  // A live line is ahead of its band.
  const highs = lines.flatMap(({ name, values }) => bands!.get(name)!.highs.concat(values.at(-1) ?? []));
  return highs.length > 0 ? highs.reduce((a, b) => Math.max(a, b)) : null;
}
