// The sensors of a host's BMC and of its hwmon chips.
//
// A healthy machine has fan headers without a fan, inputs without a sensor and bays without a power supply. So a
// sensor is only described here, and faults.ts decides which readings are faults.

import { format } from "../../../ui/format";
import { joinFacts } from "../../../ui/text";
import { SUPER_IO_CHIPS } from "./faults";
import { byPart, type Metric, type Part, type ReadMetric, type Sample } from "./parts";

type Verdict = Pick<Part, "status" | "tone">;

/** The metrics of readings, with their units. */
const IPMI_UNITS = {
  ipmi_fan_speed_ratio: "%",
  ipmi_fan_speed_rpm: "rpm",
  ipmi_temperature_celsius: "°C",
  ipmi_voltage_volts: "V",
  ipmi_current_amperes: "A",
  ipmi_power_watts: "W",
} satisfies Partial<Record<Metric, string>>;
const HWMON_UNITS = {
  node_hwmon_temp_celsius: "°C",
  node_hwmon_fan_rpm: "rpm",
  node_hwmon_in_volts: "V",
  node_hwmon_power_watt: "W",
} satisfies Partial<Record<Metric, string>>;
const IPMI_STATES = ["fan_speed", "temperature", "voltage", "current", "power", "sensor"] as const;
/** An input without a sensor reads 127 °C or so, or far below zero. */
const PLAUSIBLE_CELSIUS = { min: -40, max: 125 };
const IS_SUPER_IO = new RegExp(`^(${SUPER_IO_CHIPS})$`);

export function listBmcSensors(read: ReadMetric): Part[] {
  const readings = new Map<string, string>();
  for (const [metric, unit] of Object.entries(IPMI_UNITS)) {
    for (const [key, { value }] of byPart("ipmi", read(metric as Metric)))
      if (Number.isFinite(value)) readings.set(key, withUnit(unit === "%" ? 100 * value : value, unit));
  }

  const presence = byPart("ipmi", read("strobe_ipmi_present"));
  const states = IPMI_STATES.flatMap((name) => read(`ipmi_${name}_state`));
  return [...byPart("ipmi", states)].map(([key, { labels, value }]) => ({
    key,
    name: labels["name"] ?? key,
    ...(presence.get(key)?.value === 0 ? { status: "absent", tone: "quiet" } : bmcVerdict(value)),
    details: joinFacts(readings.get(key), labels["type"]),
  }));
}

export function listHwmonSensors(read: ReadMetric): Part[] {
  const chips = new Map(read("node_hwmon_chip_names").map(({ labels }) => [labels["chip"], labels["chip_name"]]));
  const names = byPart("hwmon", read("node_hwmon_sensor_label"));
  const limits = byPart("hwmon", read("node_hwmon_temp_crit_celsius"));

  // Each CPU socket and each NVMe drive has a chip of the same name.
  const chipNames = [...chips.values()];
  const nameOf = (chip = "") => {
    const name = chips.get(chip);
    return name && chipNames.indexOf(name) === chipNames.lastIndexOf(name) ? name : chip;
  };

  return Object.entries(HWMON_UNITS).flatMap(([metric, unit]) =>
    [...byPart("hwmon", read(metric as Metric))].map(([key, { labels, value }]) => {
      const limit = limits.get(key);
      const isTrusted = !IS_SUPER_IO.test(chips.get(labels["chip"]) ?? "");
      const hasLimit = isTrusted && limit !== undefined && limit.value > 50 && limit.value <= PLAUSIBLE_CELSIUS.max;
      return {
        key,
        name: `${nameOf(labels["chip"])} ${names.get(key)?.labels["label"] ?? labels["sensor"]}`,
        ...hwmonVerdict(value, unit, hasLimit ? limit : undefined),
        details: joinFacts(withUnit(value, unit), hasLimit && `limit ${withUnit(limit.value, unit)}`),
      };
    }),
  );
}

/** Some sensors that the BMC flags, such as that of an opened case, are no fault. They are not nominal either. */
function bmcVerdict(state: number): Verdict {
  if (state === 0) return { status: "nominal", tone: "good" };
  return { status: Number.isNaN(state) ? "without a reading" : "flagged by the BMC", tone: "quiet" };
}

function hwmonVerdict(value: number, unit: string, limit: Sample | undefined): Verdict {
  if (unit === "rpm" && value === 0) return { status: "stopped or not connected", tone: "quiet" };
  if (unit === "°C" && (value < PLAUSIBLE_CELSIUS.min || value > PLAUSIBLE_CELSIUS.max))
    return { status: "implausible", tone: "quiet" };
  if (limit && value < limit.value) return { status: "below the limit", tone: "good" };
  return { status: "without a verdict", tone: "quiet" };
}

function withUnit(value: number, unit: string): string {
  return `${Math.abs(value) < 1000 ? format(value, "number") : Math.round(value).toLocaleString("en")} ${unit}`;
}
