// Gives each field its configuration: the panel's defaults, then the field's own settings, then each override that
// matches, in order. It also adds `seriesIndex` for the palette, and `extent` for an automatic minimum and maximum.

import { displayName } from "../../dashboards/field-names";
import type { Field, Frame } from "../../dashboards/frame";
import { asNumber, asObject, asObjects, asText, asTexts } from "../../dashboards/json";
import type { FieldConfig, JsonObject, Panel } from "../../dashboards/model";
import { reduceField } from "../../dashboards/reducers";
import { type Interpolate, interpolateField } from "./links";
import { asRegex } from "./patterns";
import { extentOf } from "./thresholds";

/** `names` are the field's display names: its own, and those that earlier overrides gave it. */
type Matcher = (field: Field, frame: Frame, names: string[]) => boolean;

interface Override {
  matches: Matcher;
  properties: JsonObject[];
}

/** Grafana's, for a panel that has none. */
export const DEFAULT_THRESHOLDS = { steps: [{ color: "green" }, { color: "red", value: 80 }] };

export function applyFieldConfig(frames: Frame[], panel: Panel, interpolate: Interpolate): Frame[] {
  const defaults: FieldConfig = { thresholds: DEFAULT_THRESHOLDS, ...asObject(panel.fieldConfig?.defaults) };
  const overrides = asObjects(panel.fieldConfig?.overrides).map((override) => ({
    matches: matcherOf(asObject(override["matcher"]), interpolate),
    properties: asObjects(override["properties"]),
  }));
  const extent = extentOf(frames.flatMap(({ fields }) => fields.filter(({ type }) => type === "number")));

  let seriesIndex = 0;
  return frames.map((frame) => ({
    ...frame,
    fields: frame.fields.map((original) => {
      const config = withDefaults(original, defaults);
      const field = { ...original, config };
      const rename = (template: unknown, name: string) => {
        config.displayName = name;
        config.displayName = interpolateField(asText(template), { field, frame }, interpolate) || name;
      };

      const name = displayName(original, frame, frames);
      rename(field.type === "time" || original.config.displayName ? "" : defaults.displayName, name);
      applyOverrides(field, frame, overrides, { name, rename });

      config["extent"] = config["fieldMinMax"] ? extentOf([field]) : extent;
      if (field.type === "number") config["seriesIndex"] = seriesIndex++;
      if (config.noValue) config.noValue = interpolate(asText(config.noValue));
      if (asText(config.unit).includes("$")) config.unit = interpolate(asText(config.unit));
      return field;
    }),
  }));
}

function withDefaults({ config }: Field, defaults: FieldConfig): FieldConfig {
  const own = Object.entries(config).filter(([, value]) => value !== undefined && value !== null);
  return { ...defaults, ...Object.fromEntries(own), custom: { ...asObject(defaults.custom), ...config.custom } };
}

function applyOverrides(
  field: Field,
  frame: Frame,
  overrides: Override[],
  { name, rename }: { name: string; rename: (template: unknown, name: string) => void },
): void {
  for (const { matches, properties } of overrides) {
    if (!matches(field, frame, [name, field.config.displayName ?? name])) continue;
    for (const { id, value } of properties) {
      if (id === "displayName") rename(value, name);
      else setProperty(field.config, asText(id).split(".", 5), value);
    }
  }
}

/** Copies each object on the path, because the fields share those of the defaults. */
function setProperty(target: JsonObject, [key = "", ...rest]: string[], value: unknown): void {
  if (key === "__proto__") return;
  if (rest.length > 0) {
    const child = { ...asObject(target[key]) };
    setProperty(child, rest, value);
    target[key] = child;
  } else if (value === undefined || value === null) delete target[key];
  else target[key] = value;
}

function matcherOf({ id, options }: JsonObject, interpolate: Interpolate): Matcher {
  const text = interpolate(asText(options));
  const settings = asObject(options);
  switch (id) {
    case "byName":
      return (field, _, names) => field.name === text || names.includes(text);
    case "byNames": {
      const listed = new Set(asTexts(settings["names"]));
      const isExcluding = settings["mode"] === "exclude";
      return (field, _, names) =>
        [field.name, ...names].some((name) => listed.has(name)) ? !isExcluding : isExcluding && field.type !== "time";
    }
    case "byRegexp": {
      const regex = asRegex(text);
      return (_field, _frame, names) => names.some((name) => regex?.test(name));
    }
    case "byFrameRefID":
      return (_, frame) => frame.refId === text;
    case "byType":
      return (field) => field.type === text;
    case "numeric":
      return (field) => field.type === "number";
    case "time":
      return (field) => field.type === "time";
    case "byValue":
      return (field) => field.type !== "time" && matchesValue(field, settings);
    default:
      return () => false;
  }
}

function matchesValue(field: Field, { reducer, op, value }: JsonObject): boolean {
  // These reducers answer yes or no, and the comparison that is stored with them means nothing.
  if (reducer === "allIsNull") return field.values.every((it) => it === null);
  if (reducer === "allIsZero") return field.values.includes(0) && field.values.every((it) => it === 0 || it === null);

  const left = asNumber(reduceField(field, asText(reducer) || "lastNotNull"));
  const right = asNumber(value) ?? 0;
  if (left === undefined) return false;
  if (left === right) return ["eq", "gte", "lte"].includes(asText(op) || "eq");
  return (left > right ? ["gt", "gte", "neq"] : ["lt", "lte", "neq"]).includes(asText(op));
}
