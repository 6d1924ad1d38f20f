// Compares what strobe-hardware reads with what smartctl, smartctl_exporter and FreeIPMI read from the same devices.

import assert from "node:assert/strict";

/** The command that ipmi_exporter runs. */
export const IPMIMONITORING = [
  "ipmimonitoring --quiet-cache --ignore-unrecognized-events --comma-separated-output --no-header-output",
  "--sdr-cache-recreate --output-event-bitmask --output-sensor-state",
].join(" ");

/** How ipmi_exporter names the series of a sensor with each unit: the prefix, the value's suffix, and its scale. */
const IPMI_UNITS = {
  RPM: { prefix: "ipmi_fan_speed", suffix: "rpm" },
  "%": { prefix: "ipmi_fan_speed", suffix: "ratio", scale: 0.01 },
  C: { prefix: "ipmi_temperature", suffix: "celsius" },
  V: { prefix: "ipmi_voltage", suffix: "volts" },
  A: { prefix: "ipmi_current", suffix: "amperes" },
  W: { prefix: "ipmi_power", suffix: "watts" },
  "N/A": { prefix: "ipmi_sensor", suffix: "value" },
};
const IPMI_STATES = { Nominal: 0, Warning: 1, Critical: 2, "N/A": Number.NaN };

/** @typedef {{ name: string, labels: Record<string, string>, value: number, tolerance?: number }} Sample */

/** Reads all devices now. @returns {Promise<Sample[]>} */
export const readOnce = async (machine) => parseSamples(await machine.run("strobe-hardware --once --drives on"));

/** Checks these drives, given by their kernel names, and returns a summary. */
export async function compareWithSmartctl(machine, devices) {
  const expected = [];
  for (const device of devices) {
    // smartctl's exit code has a bit for each thing that is wrong with the drive.
    const json = await machine.run(`smartctl --info --health --attributes --json /dev/${device} || true`);
    expected.push(...samplesOfSmartctl(device, JSON.parse(json)));
  }
  return assertIncludes(await readOnce(machine), expected);
}

export async function compareWithIpmimonitoring(machine) {
  const rows = (await machine.run(IPMIMONITORING)).split("\n");
  return assertIncludes(await readOnce(machine), rows.flatMap(samplesOfIpmimonitoring));
}

/** The helper sends fewer series than the exporter. Those that both send must have the same labels and values. */
export async function compareWithExporter(machine, exporterText) {
  // The exporter sends 0 for a size that smartctl does not print, such as that of QEMU's NVMe controller.
  const isUnknownSize = ({ name, value }) => /_capacity_|_block_size/.test(name) && value === 0;
  const exporter = parseSamples(exporterText);
  const unknownSizes = exporter.filter(isUnknownSize);
  const isShared = ({ name, labels }) =>
    name !== "smartctl_device" && labels.device && find(exporter, { name, labels: { device: labels.device } });
  const helper = await readOnce(machine);
  return assertIncludes(
    exporter,
    helper.filter((sample) => isShared(sample) && !find(unknownSizes, sample)),
  );
}

function samplesOfSmartctl(device, smart) {
  const sample = (suffix, value, labels) => ({
    name: `smartctl_device${suffix}`,
    labels: { device, ...labels },
    value,
  });
  const identity = {
    protocol: smart.device.protocol,
    model_name: smart.model_name ?? smart.scsi_model_name,
    serial_number: smart.serial_number,
    ...(smart.firmware_version && { firmware_version: smart.firmware_version }),
  };

  const nvme = smart.nvme_smart_health_information_log ?? {};
  const nvmeFields = ["critical_warning", "available_spare", "available_spare_threshold", "percentage_used"];
  const attributes = (smart.ata_smart_attributes?.table ?? []).filter(({ id }) => [1, 5, 9, 12].includes(id));
  const samplesOfAttribute = ({ id, name, value, worst, thresh, raw }) =>
    Object.entries({ value, worst, thresh, raw: raw.value }).map(([type, number]) =>
      sample("_attribute", number, { attribute_id: `${id}`, attribute_name: name, attribute_value_type: type }),
    );

  return [
    sample("", 1, identity),
    sample("_smart_status", Number(smart.smart_status.passed)),
    sample("_capacity_bytes", smart.user_capacity?.bytes),
    sample("_temperature", smart.temperature?.current, { temperature_type: "current" }),
    sample("_power_on_seconds", smart.power_on_time && smart.power_on_time.hours * 3600),
    sample("_power_cycle_count", smart.power_cycle_count),
    ...[...nvmeFields, "media_errors", "num_err_log_entries"].map((field) => sample(`_${field}`, nvme[field])),
    ...attributes.flatMap(samplesOfAttribute),
  ].filter(({ value }) => value !== undefined);
}

function samplesOfIpmimonitoring(row) {
  const [id, name, type, state, reading, unit] = row.split(",");
  const { prefix, suffix, scale = 1 } = IPMI_UNITS[unit];
  const labels = prefix === "ipmi_sensor" ? { id, name, type } : { id, name };

  // FreeIPMI prints 2 decimals.
  return [
    { name: `${prefix}_state`, labels, value: IPMI_STATES[state] },
    { name: `${prefix}_${suffix}`, labels, value: Number(reading) * scale, tolerance: 0.0051 * scale },
  ];
}

/** @type {(actual: Sample[], expected: Sample[]) => string} */
function assertIncludes(actual, expected) {
  const differences = expected.flatMap((wanted) => {
    const value = find(actual, wanted)?.value;
    const isEqual = Object.is(value, wanted.value) || Math.abs(value - wanted.value) <= (wanted.tolerance ?? 0);
    return isEqual ? [] : [`${wanted.name}${JSON.stringify(wanted.labels)} is ${value}, not ${wanted.value}`];
  });
  assert.ok(expected.length > 0, "there is nothing to compare");
  assert.ok(differences.length === 0, differences.join("; "));
  return `${expected.length} values`;
}

/** Returns the sample with this name that has at least these labels. */
function find(samples, { name, labels }) {
  const hasLabels = (sample) => Object.entries(labels).every(([key, value]) => sample.labels[key] === value);
  return samples.find((sample) => sample.name === name && hasLabels(sample));
}

/** @returns {Sample[]} */
function parseSamples(text) {
  return [...text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)].map(([, name, pairs = "", value]) => ({
    name,
    labels: Object.fromEntries([...pairs.matchAll(/(\w+)="([^"]*)"/g)].map((match) => match.slice(1))),
    value: Number(value),
  }));
}
