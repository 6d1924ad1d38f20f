// Translates the options of a time series panel's fields into traces.

import type { TimeRange } from "../../../dashboards/frame";
import { asNumber, asObject, asText } from "../../../dashboards/json";
import type { JsonObject } from "../../../dashboards/model";
import type { PanelProps } from "../../../dashboards/panel-type";
import { colorSchemeOf } from "../../fields/colors";
import { displayValue } from "../../fields/display";
import { fieldRange } from "../../fields/thresholds";
import type { Trace, TraceStyle } from "../../traces/trace";
import { samplesOf } from "./samples";
import { isHiddenFrom, linksOf, type PanelSeries, timeFieldOf } from "./series";
import { stackOf, stepsOnScale, valueAxes } from "./value-axes";

const INTERPOLATIONS = ["smooth", "stepBefore", "stepAfter"] as const;
/** The fill down to another series would be invisible without an opacity of its own. */
const BAND_OPACITY = 0.35;

export function tracesOf(all: PanelSeries[], range: TimeRange, interpolate: PanelProps["interpolate"]): Trace[] {
  const axes = valueAxes(all, interpolate);
  return all.map((series, index) => {
    const { name, color, field, frame, custom } = series;
    const links = (timeMs: number) => linksOf(series, timeFieldOf(frame)!.values.indexOf(timeMs), interpolate);
    return {
      ...samplesOf(series, range),
      name,
      color,
      style: styleOf(series),
      axis: axes[index]!,
      format: (value) => displayValue(value, field).text,
      stack: custom["transform"] === "constant" ? undefined : stackOf(series),
      isFlipped: custom["transform"] === "negative-Y",
      fillBelowTo: asText(custom["fillBelowTo"]) || undefined,
      // A stacked or transformed line is not drawn at its own values.
      band: stackOf(series) || custom["transform"] ? undefined : field.band,
      colorStops: custom["gradientMode"] === "scheme" ? colorStopsOf(series) : undefined,
      isHiddenFromTooltip: isHiddenFrom(series, "tooltip"),
      links: field.config.links?.length ? links : undefined,
    };
  });
}

/** Reads an option that must be a number within limits. */
export function numberOption(value: unknown, fallback: number, min: number, max: number): number {
  return Math.min(max, Math.max(min, asNumber(value) ?? fallback));
}

function styleOf({ custom, frame }: PanelSeries): TraceStyle {
  const { drawStyle, showPoints } = custom;
  const pointSize = numberOption(custom["pointSize"], 5, 1, 40);
  if (drawStyle === "points") return { lineWidth: 0, points: "always", pointSize };

  const fillOpacity = numberOption(custom["fillOpacity"], 0, 0, 100) / 100;
  const bars = {
    widthFactor: numberOption(custom["barWidthFactor"], 0.6, 0.1, 1),
    align: Math.sign(asNumber(custom["barAlignment"]) ?? 0),
    stepMs: frame.stepMs,
  };
  return {
    lineWidth: numberOption(custom["lineWidth"], 1, 0, 10),
    dash: dashOf(asObject(custom["lineStyle"])),
    interpolation: INTERPOLATIONS.find((name) => name === custom["lineInterpolation"]) ?? "linear",
    fillOpacity: fillOpacity || (custom["fillBelowTo"] ? BAND_OPACITY : 0),
    isFillFaded: custom["gradientMode"] === "opacity",
    points: showPoints === "always" || showPoints === "never" ? showPoints : "auto",
    pointSize,
    bars: drawStyle === "bars" ? bars : undefined,
    showsValues: custom["showValues"] === true,
  };
}

function dashOf({ fill, dash }: JsonObject): number[] {
  if (fill !== "dash" && fill !== "dot") return [];
  const lengths = Array.isArray(dash) ? dash.slice(0, 8).map((length) => numberOption(length, 10, 0, 100)) : [];
  return lengths.some((length) => length >= 1) ? lengths : [fill === "dot" ? 0 : 10, 10];
}

function colorStopsOf({ field }: PanelSeries): Trace["colorStops"] {
  const scheme = colorSchemeOf(field);
  if (scheme) {
    const { min, max } = fieldRange(field);
    return () => scheme.map((color, i) => ({ color, value: min + ((max - min) * i) / (scheme.length - 1) }));
  }
  if (field.config.color?.mode !== "thresholds") return undefined;

  // Two stops at each threshold make a hard edge.
  return (scale) =>
    stepsOnScale(field, scale)
      .flatMap((step, i, steps) => [step, { ...step, value: steps[i + 1]?.value ?? Infinity }])
      .filter((_, i, stops) => stops[i | 1]!.value > scale.min && stops[i & ~1]!.value <= scale.max);
}
