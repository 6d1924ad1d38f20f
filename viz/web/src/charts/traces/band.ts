// The band behind a trace: the lowest and highest values that each of its points stands for.

import type { ValueBand } from "../../dashboards/frame";
import type { Layer } from "./stack";
import { nearestIndex, smallestStep, type Trace } from "./trace";

const BAND_STYLE = { lineWidth: 0.5, fillOpacity: 0.22, points: "never" } as const;
/** Points that are more steps apart have a gap between them. */
const GAP_STEPS = 2.5;

/** Its values are the upper edge, which gets a thin line: a spike is too narrow for a fill to show. */
export function bandLayer(trace: Trace, { times, lows, highs }: ValueBand): Layer {
  const gapMs = GAP_STEPS * (smallestStep(times) ?? Infinity);
  const layer: Required<Layer> = { trace: { ...trace, style: BAND_STYLE }, times: [], values: [], base: [] };
  const append = (time: number, low: number | null, high: number | null) => {
    layer.times.push(time);
    layer.base.push(low);
    layer.values.push(high);
  };

  times.forEach((time, at) => {
    if (at > 0 && time - times[at - 1]! > gapMs) append(time - 1, null, null);
    append(time, lows[at]!, highs[at]!);
  });
  return layer;
}

/** A value for the tooltip, with the range of its band if that says more. */
export function formatWithBand({ band, format }: Trace, value: number, timeMs: number): string {
  const at = band ? nearestIndex(band.times, timeMs) : -1;
  if (!band || at < 0) return format(value);

  const low = format(band.lows[at]!);
  const high = format(band.highs[at]!);
  return low === high ? format(value) : `${format(value)} (${low} to ${high})`;
}
