//! What a sensor's bits mean (IPMI 2.0, tables 42-2 and 42-3).
//!
//! The standard names each bit, but not how bad it is. That follows FreeIPMI's defaults, as ipmi_exporter does.

use super::records::{SensorRecord, THRESHOLD};

/// The value of a state metric.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum SensorState {
    Nominal = 0,
    Warning = 1,
    Critical = 2,
}

/// The bits of one kind of sensor that are not nominal.
struct SeverityMasks {
    warning: u16,
    critical: u16,
}

/// Returns `None` for a sensor whose bits have no agreed meaning, such as a maker's own.
pub(super) fn state(record: &SensorRecord, bits: u16) -> Option<SensorState> {
    let masks = match record.reading_type {
        // The non-critical thresholds are nominal.
        THRESHOLD => masks(&[], &[1, 2, 4, 5]),
        SENSOR_SPECIFIC => specific_masks(record.kind)?,
        reading_type => generic_masks(reading_type, record.kind)?,
    };
    Some(if bits & masks.critical != 0 {
        SensorState::Critical
    } else if bits & masks.warning != 0 {
        SensorState::Warning
    } else {
        SensorState::Nominal
    })
}

/// Returns whether the part is installed, if the sensor tells that.
pub(super) fn is_present(record: &SensorRecord, bits: u16) -> Option<bool> {
    // Without a bit for presence, a healthy sensor has no bit set. A part that has failed is there, even if its BMC then
    // clears that bit. Some BMCs call an empty socket disabled.
    let unless_only = |presence: u8, empty: &[u8]| {
        (record.reading_mask & mask(&[presence]) != 0).then(|| bits & !mask(empty) != 0)
    };
    match (record.reading_type, record.kind) {
        (SENSOR_SPECIFIC, POWER_SUPPLY | DRIVE_SLOT) => unless_only(0, &[]),
        (SENSOR_SPECIFIC, MEMORY) => unless_only(6, &[4]),
        (SENSOR_SPECIFIC, PROCESSOR) => unless_only(7, &[8, 9]),
        (SENSOR_SPECIFIC, ENTITY_PRESENCE) => Some(bits & 0b10 == 0),
        (PRESENCE, _) => Some(bits & 0b01 == 0),
        _ => None,
    }
}

pub(super) fn kind_name(kind: u8) -> &'static str {
    match kind {
        0xc0.. => "OEM Reserved",
        _ => KIND_NAMES.get(usize::from(kind)).copied().unwrap_or("N/A"),
    }
}

fn generic_masks(reading_type: u8, kind: u8) -> Option<SeverityMasks> {
    Some(match (reading_type, kind) {
        (ASSERTED, TEMPERATURE | VOLTAGE | FAN | POWER_SUPPLY | POWER_UNIT | SYSTEM_EVENT) => {
            masks(&[1], &[])
        }
        (ASSERTED, PROCESSOR | MEMORY | MODULE) => masks(&[], &[1]),
        (ASSERTED, DRIVE_SLOT) => masks(&[0], &[]),
        (PREDICTIVE_FAILURE, DRIVE_SLOT)
        | (LIMIT, TEMPERATURE | VOLTAGE)
        | (PERFORMANCE, VOLTAGE) => masks(&[], &[1]),
        (SEVERITY, _) => masks(&[1, 4, 7], &[2, 3, 5, 6]),
        (PRESENCE, FAN | POWER_UNIT | DRIVE_SLOT | MODULE | ENTITY_PRESENCE | MANAGEMENT) => {
            masks(&[], &[0])
        }
        (AVAILABILITY, FAN) => masks(&[1, 2, 3, 4, 5, 7], &[6, 8]),
        (REDUNDANCY, FAN | POWER_SUPPLY | POWER_UNIT | COOLING_DEVICE | MEMORY) => {
            masks(&[2, 6, 7], &[1, 3, 4, 5])
        }
        _ => return None,
    })
}

fn specific_masks(kind: u8) -> Option<SeverityMasks> {
    Some(match kind {
        PHYSICAL_SECURITY => masks(&[], &[0, 1, 2, 3, 4, 5, 6]),
        PROCESSOR => masks(&[10, 12], &[0, 1, 2, 3, 4, 5, 6, 8, 9, 11]),
        POWER_SUPPLY => masks(&[7], &[1, 2, 3, 4, 5, 6]),
        POWER_UNIT => masks(&[2, 3], &[4, 5, 6, 7]),
        MEMORY => masks(&[0, 5, 9], &[1, 2, 3, 4, 7, 10]),
        DRIVE_SLOT => masks(&[], &[1, 2, 5, 6, 8]),
        FIRMWARE_PROGRESS => masks(&[], &[0, 1]),
        EVENT_LOGGING => masks(&[5], &[0, 1, 3, 4, 6]),
        SYSTEM_EVENT => masks(&[0, 5], &[2]),
        CRITICAL_INTERRUPT => masks(&[3, 7, 11], &[0, 1, 2, 4, 5, 6, 8, 9, 10]),
        BUTTON => masks(&[3, 4], &[]),
        CABLE => masks(&[], &[1]),
        SLOT => masks(&[1, 6, 7, 8], &[0]),
        WATCHDOG => masks(&[0, 8], &[1, 2, 3]),
        ENTITY_PRESENCE => masks(&[], &[1, 2]),
        MANAGEMENT => masks(&[], &[0, 1, 2, 3, 4, 5]),
        BATTERY => masks(&[0], &[1]),
        _ => return None,
    })
}

fn masks(warning: &[u8], critical: &[u8]) -> SeverityMasks {
    SeverityMasks { warning: mask(warning), critical: mask(critical) }
}

fn mask(offsets: &[u8]) -> u16 {
    offsets.iter().map(|offset| 1 << offset).sum()
}

// Event/reading types.
const ASSERTED: u8 = 0x03;
const PREDICTIVE_FAILURE: u8 = 0x04;
const LIMIT: u8 = 0x05;
const PERFORMANCE: u8 = 0x06;
const SEVERITY: u8 = 0x07;
const PRESENCE: u8 = 0x08;
const AVAILABILITY: u8 = 0x0a;
const REDUNDANCY: u8 = 0x0b;
const SENSOR_SPECIFIC: u8 = 0x6f;

// Sensor types.
const TEMPERATURE: u8 = 0x01;
const VOLTAGE: u8 = 0x02;
pub(super) const FAN: u8 = 0x04;
const PHYSICAL_SECURITY: u8 = 0x05;
const PROCESSOR: u8 = 0x07;
const POWER_SUPPLY: u8 = 0x08;
const POWER_UNIT: u8 = 0x09;
const COOLING_DEVICE: u8 = 0x0a;
const MEMORY: u8 = 0x0c;
const DRIVE_SLOT: u8 = 0x0d;
const FIRMWARE_PROGRESS: u8 = 0x0f;
const EVENT_LOGGING: u8 = 0x10;
const SYSTEM_EVENT: u8 = 0x12;
const CRITICAL_INTERRUPT: u8 = 0x13;
const BUTTON: u8 = 0x14;
const MODULE: u8 = 0x15;
const CABLE: u8 = 0x1b;
const SLOT: u8 = 0x21;
const WATCHDOG: u8 = 0x23;
const ENTITY_PRESENCE: u8 = 0x25;
const MANAGEMENT: u8 = 0x28;
const BATTERY: u8 = 0x29;

/// The `type` label of each sensor type.
const KIND_NAMES: [&str; 45] = [
    "reserved",
    "Temperature",
    "Voltage",
    "Current",
    "Fan",
    "Physical Security",
    "Platform Security Violation Attempt",
    "Processor",
    "Power Supply",
    "Power Unit",
    "Cooling Device",
    "Other Units Based Sensor",
    "Memory",
    "Drive Slot",
    "POST Memory Resize",
    "System Firmware Progress",
    "Event Logging Disabled",
    "Watchdog 1",
    "System Event",
    "Critical Interrupt",
    "Button/Switch",
    "Module/Board",
    "Microcontroller/Coprocessor",
    "Add In Card",
    "Chassis",
    "Chip Set",
    "Other Fru",
    "Cable/Interconnect",
    "Terminator",
    "System Boot Initiated",
    "Boot Error",
    "OS Boot",
    "OS Critical Stop",
    "Slot/Connector",
    "System ACPI Power State",
    "Watchdog 2",
    "Platform Alert",
    "Entity Presence",
    "Monitor ASIC/IC",
    "LAN",
    "Management Subsystem Health",
    "Battery",
    "Session Audit",
    "Version Change",
    "FRU State",
];
