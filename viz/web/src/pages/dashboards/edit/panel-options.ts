// The panel options that have a control in the editor. Any other can be set in the panel's JSON.

import type { Panel } from "../../../dashboards/model";
import type { VariableSet } from "../../../dashboards/variables";
import { checkOwnRange, checkShift, checkStep } from "./checks";
import { valueAt, withValue } from "./operations";
import type { OptionSpec } from "./option-field";

const CUSTOM = "fieldConfig.defaults.custom";
const SERIES = ["timeseries"];
const WITH_LEGEND = ["timeseries", "barchart", "histogram", "piechart", "state-timeline", "status-history"];
const REDUCING = ["stat", "gauge", "bargauge", "piechart"];
const STACKING = { none: "Off", normal: "Normal", percent: "100 %" };
export const COLORS = {
  green: "Green",
  yellow: "Yellow",
  orange: "Orange",
  red: "Red",
  blue: "Blue",
  purple: "Purple",
};
export const DRAW_STYLES = { line: "Lines", bars: "Bars", points: "Points" };
export const CALCULATIONS = {
  lastNotNull: "Last",
  mean: "Mean",
  min: "Minimum",
  max: "Maximum",
  sum: "Total",
  count: "Count",
};
const COLOR_MODES = { "": "Default", "palette-classic": "By series", thresholds: "By thresholds" };

export const GENERAL_OPTIONS: OptionSpec[] = [
  { label: "Title", path: "title" },
  { label: "Description", path: "description" },
];

// biome-ignore format: one line per option
export const DISPLAY_OPTIONS: OptionSpec[] = [
  { label: "Style", path: `${CUSTOM}.drawStyle`, types: SERIES, fallback: "line", choices: DRAW_STYLES },
  { label: "Stacking", path: `${CUSTOM}.stacking.mode`, types: SERIES, fallback: "none", choices: STACKING },
  { label: "Fill opacity (0–100)", path: `${CUSTOM}.fillOpacity`, types: SERIES, kind: "number", fallback: "0" },
  { label: "Show thresholds", path: `${CUSTOM}.thresholdsStyle.mode`, types: SERIES, fallback: "off", choices: { off: "Off", line: "As lines", area: "As areas" } },
  { label: "Calculation", path: "options.reduceOptions.calcs", types: REDUCING, kind: "list", fallback: "lastNotNull", choices: CALCULATIONS },
  { label: "Colour", path: "options.colorMode", types: ["stat"], fallback: "value", choices: { none: "None", value: "Value", background: "Background" } },
  { label: "Sparkline", path: "options.graphMode", types: ["stat"], fallback: "area", choices: { area: "On", none: "Off" } },
  { label: "Orientation", path: "options.orientation", types: ["stat", "gauge", "bargauge", "barchart"], fallback: "auto", choices: { auto: "Automatic", horizontal: "Horizontal", vertical: "Vertical" } },
  { label: "Shape", path: "options.pieType", types: ["piechart"], fallback: "pie", choices: { pie: "Pie", donut: "Donut" } },
  { label: "Content (Markdown)", path: "options.content", types: ["text"], kind: "lines" },
  { label: "Show the time", path: "options.showTime", types: ["logs"], kind: "switch" },
  { label: "Wrap lines", path: "options.wrapLogMessage", types: ["logs"], kind: "switch" },
  { label: "Show the legend", path: "options.legend.showLegend", types: WITH_LEGEND, kind: "switch", fallback: true },
  { label: "Legend style", path: "options.legend.displayMode", types: WITH_LEGEND, fallback: "list", choices: { list: "List", table: "Table" } },
  { label: "Legend position", path: "options.legend.placement", types: WITH_LEGEND, fallback: "bottom", choices: { bottom: "Bottom", right: "Right" } },
  { label: "Legend values", path: "options.legend.calcs", types: SERIES, kind: "list", help: "For example: min, mean, max, lastNotNull" },
];

export const VALUE_OPTIONS: OptionSpec[] = [
  { label: "Decimals", path: "fieldConfig.defaults.decimals", kind: "number", fallback: "auto" },
  { label: "Minimum", path: "fieldConfig.defaults.min", kind: "number", fallback: "auto" },
  { label: "Maximum", path: "fieldConfig.defaults.max", kind: "number", fallback: "auto" },
  { label: "Colour scheme", path: "fieldConfig.defaults.color.mode", choices: COLOR_MODES },
];

export const TIME_OPTIONS: OptionSpec[] = [
  { label: "Minimum step", path: "interval", help: "For example: 1m", check: checkStep },
  { label: "Own time range", path: "timeFrom", help: "For example: 24h", check: checkOwnRange },
  { label: "Time shift", path: "timeShift", help: "For example: 1d", check: checkShift },
];

export const REPEAT_OPTIONS: OptionSpec[] = [
  { label: "Direction", path: "repeatDirection", fallback: "h", choices: { h: "Horizontal", v: "Vertical" } },
  { label: "Panels per line", path: "maxPerRow", kind: "number", fallback: "4" },
];

/** The options of one type mean nothing to another, except those that the editor offers for both. */
export function withType(panel: Panel, type: string, options: Panel["options"] = {}): Panel {
  const isShared = ({ path, types = [] }: OptionSpec) =>
    path.startsWith("options.") &&
    types.includes(panel.type) &&
    types.includes(type) &&
    valueAt(panel, path) !== undefined;
  return DISPLAY_OPTIONS.filter(isShared).reduce(
    (changed: Panel, { path }) => withValue(changed, path, valueAt(panel, path)),
    { ...panel, type, options },
  );
}

export function repeatOption(variables: VariableSet): OptionSpec {
  const names = variables.list.value.map(({ definition: { name } }) => [name, `$${name}`]);
  return {
    label: "Repeat for each value of",
    path: "repeat",
    choices: { "": "No repeat", ...Object.fromEntries(names) },
  };
}
