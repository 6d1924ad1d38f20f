// The sensors of a healthy server, and their sensor data records (IPMI 2.0, sections 43.1 and 43.2).

/** Sensor types (table 42-3) with their units (table 43-15) and entities (table 43-13). */
const TEMPERATURE = { type: 0x01, unit: 1, entity: 0x07 };
const VOLTAGE = { type: 0x02, unit: 4, entity: 0x07 };
const CURRENT = { type: 0x03, unit: 5, entity: 0x0a };
const POWER = { type: 0x03, unit: 6, entity: 0x07 };
const FAN = { type: 0x04, unit: 18, entity: 0x1d };
const INTRUSION = { type: 0x05, entity: 0x17 };
const POWER_SUPPLY = { type: 0x08, entity: 0x0a };
const VENDOR_DEFINED = { type: 0xc0, entity: 0x07 };

/** Event/reading types (tables 42-1 and 42-2). */
export const THRESHOLD = 0x01;
const PRESENCE = 0x08;
const REDUNDANCY = 0x0b;
const SENSOR_SPECIFIC = 0x6f;

/** The bits of discrete sensors. */
export const SUPPLY = { present: 0, failed: 1, inputLost: 3 };
export const REDUNDANT = { fully: 0, lost: 1 };
const DEVICE_ABSENT = 0;
const CASE_OPEN = 0;

/**
 * A threshold sensor reads (m * raw + b) * 10^exponent. `lower` and `upper` are raw thresholds: non-critical, critical
 * and non-recoverable. A discrete sensor has `bits`. A sensor with neither `raw` nor `bits` has no reading.
 */
export const SENSORS = [
  { name: "CPU1 Temp", ...TEMPERATURE, raw: 45, upper: [85, 90, 95] },
  { name: "Inlet Temp", ...TEMPERATURE, b: -128, raw: 150, lower: [131, 121, 118], upper: [170, 175, 180] },
  { name: "FAN1", ...FAN, m: 60, raw: 70, lower: [12, 8, 5] },
  { name: "FAN2", ...FAN, m: 60, raw: 72, lower: [12, 8, 5] },
  { name: "12V", ...VOLTAGE, m: 63, exponent: -3, raw: 192, lower: [171, 163, 160], upper: [205, 210, 213] },
  { name: "VBAT", ...VOLTAGE, m: 9, b: 300, exponent: -3, raw: 255 },
  { name: "PS1 Current", ...CURRENT, m: 2, exponent: -1, raw: 4 },
  { name: "Pwr Consumption", ...POWER, m: 14, raw: 12, upper: [64, 70, 80] },
  { name: "PS1 Status", ...POWER_SUPPLY, kind: SENSOR_SPECIFIC, bits: [SUPPLY.present] },
  { name: "PS2 Status", ...POWER_SUPPLY, kind: SENSOR_SPECIFIC, bits: [SUPPLY.present] },
  { name: "PS Redundancy", ...POWER_SUPPLY, kind: REDUNDANCY, bits: [REDUNDANT.fully] },

  // The rest is odd, but common on healthy machines.
  // An empty socket, and a fan header with nothing on it. Their raw value 0 is below the thresholds.
  { name: "CPU2 Temp", ...TEMPERATURE, lower: [10, 5, 5], upper: [85, 90, 95] },
  { name: "FAN3", ...FAN, m: 60, lower: [12, 8, 5] },
  // Intel's boards report the distance to the limit, here -40 °C.
  { name: "P1 Therm Margin", ...TEMPERATURE, isSigned: true, raw: 216 },
  // HPE reports fans in percent, and Dell gives several sensors one name.
  { name: "Fan 1 DutyCycle", ...FAN, unit: 0, isPercent: true, m: 392, exponent: -3, raw: 60 },
  { name: "Temp", ...TEMPERATURE, raw: 38 },
  { name: "Temp", ...TEMPERATURE, raw: 41 },
  // Empty bays. FreeIPMI calls the second one critical.
  { name: "PS3 Status", ...POWER_SUPPLY, kind: SENSOR_SPECIFIC, bits: [] },
  { name: "Fan 4 Presence", ...FAN, kind: PRESENCE, bits: [DEVICE_ABSENT] },
  // This stays set once the case has been opened.
  { name: "Chassis Intru", ...INTRUSION, kind: SENSOR_SPECIFIC, bits: [CASE_OPEN] },
  { name: "OEM Status", ...VENDOR_DEFINED, kind: SENSOR_SPECIFIC, bits: [1, 9] },
].map((sensor, index) => ({ number: index + 1, kind: THRESHOLD, ...sensor }));

/** Returns the bytes of a full record for a threshold sensor, and of a compact one for a discrete sensor. */
export function recordOf(sensor) {
  const isFull = sensor.kind === THRESHOLD;
  const body = [
    ...[0x20, 0, sensor.number], // owner, LUN, number
    ...[sensor.entity, sensor.number], // entity and its instance
    ...[0x7f, isFull ? 0x68 : 0x40], // initialization, capabilities
    ...[sensor.type, sensor.kind],
    ...(isFull ? thresholdFields(sensor) : discreteFields()),
    ...[0xc0 | sensor.name.length, ...Buffer.from(sensor.name)],
  ];
  return [...littleEndian(sensor.number), 0x51, isFull ? 0x01 : 0x02, body.length, ...body];
}

/** Bytes 15 to 47 of a full record. */
function thresholdFields({ unit, isSigned, isPercent, m = 1, b = 0, exponent = 0, lower, upper }) {
  const readable = (lower ? 0x07 : 0) | (upper ? 0x38 : 0);
  const tenBits = (value) => [value & 0xff, (value >> 2) & 0xc0];
  const mostSevereFirst = (thresholds = [0, 0, 0]) => thresholds.toReversed();
  return [
    ...littleEndian(lower ? 0x7000 : 0), // which comparisons a reading has
    ...littleEndian(upper ? 0x7000 : 0),
    ...[readable, readable],
    ...[(isSigned ? 0x80 : 0) | (isPercent ? 0x01 : 0), unit, 0],
    0, // linear
    ...[...tenBits(m), ...tenBits(b), 0, (exponent & 0x0f) << 4],
    ...[0, 0, 0, 0], // no nominal readings
    ...(isSigned ? [0x7f, 0x80] : [0xff, 0]), // range
    ...[...mostSevereFirst(upper), ...mostSevereFirst(lower)],
    ...[0, 0, 0, 0, 0], // hysteresis, reserved, OEM
  ];
}

/** Bytes 15 to 31 of a compact record. */
function discreteFields() {
  const allStates = littleEndian(0x7fff);
  return [
    ...[...allStates, ...allStates, ...allStates],
    ...[0xc0, 0, 0], // no numeric reading
    ...[1, 0], // the record is for one sensor
    ...[0, 0, 0, 0, 0, 0], // hysteresis, reserved, OEM
  ];
}

const littleEndian = (word) => [word & 0xff, word >> 8];
