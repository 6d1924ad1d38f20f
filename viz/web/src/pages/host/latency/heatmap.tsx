// A card with the heatmap of a latency histogram, over the page's time range.

import type { ComponentChildren, VNode } from "preact";
import { useMemo } from "preact/hooks";
import { fixedAt, type TimeSelection } from "../../../app/time-selection";
import { selectTime } from "../../../app/time-toolbar";
import { ApproximationMark } from "../../../charts/approximation-mark";
import { StandalonePanel } from "../../../charts/panels/standalone";
import type { TimeRange } from "../../../dashboards/frame";
import type { Panel } from "../../../dashboards/model";
import type { Coverage } from "../coverage";
import { useWindowQuery } from "../use-usage";
import { loadBuckets } from "./buckets";

interface HeatmapProps {
  title: string;
  description: string;
  /** Selects the `_bucket` series. */
  selector: string;
  selection: TimeSelection;
  /** Gives the sampling interval. */
  coverage: Coverage;
  isVisible: boolean;
  /** Controls. */
  children?: ComponentChildren;
}

const HEIGHT_PX = 240;

export function LatencyHeatmap(props: HeatmapProps): VNode {
  const { title, selector, selection, coverage } = props;
  const panel = useMemo(() => panelOf(title), [title]);
  const { data, error, isLoading } = useWindowQuery(
    selector,
    selection,
    (window, signal) => loadBuckets(selector, { ...coverage, ...window }, signal),
    props.isVisible,
  );
  const zoom = ({ fromMs, toMs }: TimeRange) => selectTime(fixedAt(selection, { from: fromMs, to: toMs }));

  return (
    <article class="card latency-heatmap" aria-label={title} data-busy={isLoading || undefined}>
      <div class="card-title">
        <h3>{title}</h3>
        <ApproximationMark approximations={data?.approximations ?? []} />
      </div>
      <div class="latency-controls">
        <p class="explain">{props.description}</p>
        {props.children}
      </div>
      {error && <p class="hint" role="status">{`Cannot load the heatmap: ${error}`}</p>}
      <StandalonePanel panel={panel} data={error ? undefined : data} height={HEIGHT_PX} onZoom={zoom} />
    </article>
  );
}

function panelOf(title: string): Panel {
  return {
    id: 0,
    type: "heatmap",
    title,
    gridPos: { x: 0, y: 0, w: 0, h: 0 },
    fieldConfig: { defaults: { noValue: "Nothing was measured in this time range." } },
    options: {
      yAxis: { unit: "s" },
      // The slow events matter most and are few, so the lowest colour must stand out from the card.
      color: { scheme: "YlOrRd", min: 0 },
    },
  };
}
