// Loads a classic histogram as the data of a heatmap panel.

import { valuesAtSteps } from "../../../api/figures";
import { type QueryRange, queryRange, type Series } from "../../../api/promql";
import type { Field, Frame, PanelData } from "../../../dashboards/frame";
import { type Coverage, stepRange, stepsOf } from "../coverage";

const COLUMNS_MAX = 90;

export async function loadBuckets(selector: string, coverage: Coverage, signal: AbortSignal): Promise<PanelData> {
  const { from, to, intervalMs } = coverage;
  const steps = stepsOf(coverage, Math.min(COLUMNS_MAX, Math.ceil((to - from) / intervalMs)));
  const expr = `sum by (le) (rate(${selector}${stepRange(coverage, steps)}))`;
  const { series, approximations } = await queryRange(expr, steps, signal);
  return {
    range: { fromMs: from, toMs: to },
    queries: [{ language: "promql", kind: "range", expr }],
    frames: bucketFrames(series, steps),
    lines: [],
    errors: [],
    warnings: [],
    approximations,
  };
}

/** Turns cumulative buckets into separate ones. A histogram without observations has no frame. */
export function bucketFrames(series: Series[], steps: QueryRange): Frame[] {
  if (!series.some(({ values }) => values.some((value) => value > 0))) return [];

  const boundOf = ({ labels }: Series) => (labels["le"] === "+Inf" ? Infinity : Number(labels["le"]));
  const buckets = [...series].sort((a, b) => boundOf(a) - boundOf(b));
  const cumulative = buckets.map((bucket) => valuesAtSteps(bucket, steps));
  const rows = buckets.map(({ labels }, row): Field => {
    const below = cumulative[row - 1];
    const values = cumulative[row]!.map((value, at) => value && Math.max(0, value - (below?.[at] ?? 0)));
    return { name: "Value", type: "number", labels, values, config: {} };
  });

  const times = cumulative[0]!.map((_, at) => Math.round((steps.start + at * steps.step) * 1000));
  const time: Field = { name: "Time", type: "time", values: times, config: {} };
  return [{ kind: "heatmap-rows", stepMs: steps.step * 1000, fields: [time, ...rows] }];
}
