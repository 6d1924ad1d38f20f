//! The `hwmon` collector, which reads every chip in /sys/class/hwmon.

use super::common::{Collector, DiscoveredFiles, FileRoots, GAUGE, ValueFormat, column};
use crate::kernel::sysfs::{list_names, read_line, read_text};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use strobe_wire::schema::{Column, ColumnKind};

/// A sensor sits behind i2c, SMBus or firmware, and may answer after seconds or never.
pub(super) const COLLECTOR: Collector = Collector::discovered("hwmon", discover)
    .watches("class/hwmon")
    .fails_without_sys("class/hwmon")
    .expensive()
    .help("temperatures, voltages, fans");

/// The parts of a file name such as `temp1_input`.
struct SensorFileName<'n> {
    kind: &'n str,
    sensor: String,
    property: &'n str,
}

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    let base = roots.sysfs.join("class/hwmon");
    let mut chips = BTreeSet::new();
    for name in list_names(&base) {
        let dir = base.join(&name);
        if !dir.is_dir() {
            continue;
        }

        let Some(mut chip) = chip_name(&dir, &name) else { continue };
        if !chips.insert(chip.clone()) {
            // One device may have two chips, as network cards do. The second gets its own name appended,
            // or failing that its number.
            let named = read_text(&dir.join("name")).map(|text| sanitize(&text));
            let own = named.filter(|own| !own.is_empty()).map(|own| format!("{chip}_{own}"));
            chip = match own.filter(|own| !chips.contains(own)) {
                Some(own) => own,
                None => format!("{chip}_{}", sanitize(&name)),
            };
            chips.insert(chip.clone());
        }

        let mut sensors = BTreeMap::new();
        find_sensors(&dir, &mut sensors);

        // Older drivers keep their sensors beside the device.
        find_sensors(&dir.join("device"), &mut sensors);

        if let Some(text) = read_text(&dir.join("name")).map(|text| sanitize(&text))
            && !text.is_empty()
        {
            let labels = [("chip", &*chip), ("chip_name", &*text)];
            found.add_constant(1, column("node_hwmon_chip_names", &labels, GAUGE));
        }

        for (sensor, files) in &sensors {
            let labels = [("chip", &*chip), ("sensor", &**sensor)];
            if let Some(text) = files.get("label").and_then(|path| read_line(path)) {
                let labels = [labels[0], labels[1], ("label", &*text)];
                found.add_constant(1, column("node_hwmon_sensor_label", &labels, GAUGE));
            }
            for (property, path) in files.iter().filter(|(property, _)| *property != "label") {
                if let Some(column) = sensor_column(sensor, property, files, &labels) {
                    let is_beep = sensor.starts_with("beep_enable");
                    let format =
                        if is_beep { ValueFormat::Is("1") } else { ValueFormat::Signed(1) };
                    found.add_value(path.clone(), format, column);
                }
            }
        }
    }
}

/// Names the metric and unit of one file as node_exporter does.
fn sensor_column(
    sensor: &str,
    property: &str,
    files: &BTreeMap<String, PathBuf>,
    labels: &[(&str, &str)],
) -> Option<Column> {
    let kind = parse_file_name(sensor)?.kind;

    // These three belong to the chip and have no properties.
    match kind {
        "beep_enable" => return Some(column("node_hwmon_beep_enabled", labels, GAUGE)),
        "vrm" => return Some(column("node_hwmon_voltage_regulator_version", labels, GAUGE)),
        "update_interval" => {
            let name = "node_hwmon_update_interval_seconds";
            return Some(column(name, labels, MILLI));
        }
        _ => {}
    }

    // `input` is the sensor's main value and needs no suffix, unless a file without a property has that
    // name.
    let suffix = match property {
        "input" if files.contains_key("") => "_input".to_owned(),
        "input" | "" => String::new(),
        other => format!("_{}", sanitize(other)),
    };

    let name = format!("node_hwmon_{kind}{suffix}");

    // sysfs counts in thousandths or millionths of the unit, which becomes the column's scale.
    let (unit, scale) = match (kind, property) {
        (_, "fault" | "alarm") => ("", GAUGE),
        (_, "beep") => ("_enabled", GAUGE),
        ("in" | "cpu", _) => ("_volts", MILLI),
        ("temp", "type") => ("", GAUGE),
        ("temp", _) => ("_celsius", MILLI),
        ("curr", _) => ("_amps", MILLI),
        ("energy", _) => ("_joule_total", ColumnKind::Counter { scale: 6 }),
        ("power", "accuracy") | ("humidity", _) => ("", MICRO),
        ("power", "average_interval" | "average_interval_min" | "average_interval_max") => {
            ("_seconds", MILLI)
        }
        ("power", _) => ("_watt", MICRO),
        ("fan", "input" | "min" | "max" | "target") => ("_rpm", GAUGE),
        _ => ("", GAUGE),
    };
    Some(column(&format!("{name}{unit}"), labels, scale))
}

/// Names a chip by where its device is, which does not depend on the order in which drivers were loaded;
/// failing that by its own name, or by its number.
fn chip_name(dir: &Path, hwmon: &str) -> Option<String> {
    let part = |part: Option<&std::ffi::OsStr>| {
        part.map(|part| sanitize(&part.to_string_lossy())).filter(|text| !text.is_empty())
    };
    if let Ok(device) = dir.join("device").canonicalize() {
        let name = part(device.file_name());
        let bus = part(device.parent().and_then(Path::file_name));
        match (bus, name) {
            (Some(bus), Some(name)) => return Some(format!("{bus}_{name}")),
            (None, Some(name)) => return Some(name),
            _ => {}
        }
    }

    let named = read_text(&dir.join("name")).map(|text| sanitize(&text));
    let real = || dir.canonicalize().ok().and_then(|real| part(real.file_name()));
    named.filter(|name| !name.is_empty()).or_else(real).or_else(|| Some(sanitize(hwmon)))
}

/// Adds the sensors in `dir` (`temp1`), each with its files by property (`input`, `max`).
fn find_sensors(dir: &Path, sensors: &mut BTreeMap<String, BTreeMap<String, PathBuf>>) {
    for name in list_names(dir) {
        let Some(SensorFileName { kind, sensor, property }) = parse_file_name(&name) else {
            continue;
        };

        // A file that cannot be read now (write-only, or its chip asleep) is tried again at the next
        // discovery.
        let path = dir.join(&name);
        if KINDS.contains(&kind) && path.is_file() && read_text(&path).is_some() {
            sensors.entry(sensor).or_default().insert(property.to_owned(), path);
        }
    }
}

/// Splits `temp1_input` into `temp`, `temp1` and `input`. A name without a number gets the number 0.
fn parse_file_name(name: &str) -> Option<SensorFileName<'_>> {
    let kind_end = name.find(|c: char| c.is_ascii_digit()).unwrap_or(name.len());
    let (kind, rest) = name.split_at_checked(kind_end)?;
    let digits_end = rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len());
    let (digits, rest) = rest.split_at_checked(digits_end)?;
    let property = if rest.is_empty() { "" } else { rest.strip_prefix('_')? };
    let number: u64 = if digits.is_empty() { 0 } else { digits.parse().ok()? };
    (!kind.is_empty()).then(|| SensorFileName { kind, sensor: format!("{kind}{number}"), property })
}

/// Reduces `text` to lower-case letters, digits, `:` and `_`, without `_` at either end.
fn sanitize(text: &str) -> String {
    let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, ':' | '_');
    let text: String =
        text.to_lowercase().chars().map(|c| if plain(c) { c } else { '_' }).take(200).collect();
    text.trim_matches('_').to_owned()
}

const MILLI: ColumnKind = ColumnKind::Gauge { scale: 3 };
const MICRO: ColumnKind = ColumnKind::Gauge { scale: 6 };
const KINDS: [&str; 13] = [
    "vrm",
    "beep_enable",
    "update_interval",
    "in",
    "cpu",
    "fan",
    "pwm",
    "temp",
    "curr",
    "power",
    "energy",
    "humidity",
    "intrusion",
];

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::os::unix::fs::symlink;

    /// The sensors of both chips have the same names, and all must be reported.
    #[test]
    fn two_chips_of_one_device_are_told_apart() {
        let root = std::env::temp_dir().join(format!("strobe-hwmon-{}", std::process::id()));
        let device = root.join("devices/pci0/0000:01:00.0");
        for (chip, name) in [("hwmon0", "nic"), ("hwmon1", "phy"), ("hwmon2", "phy")] {
            let dir = root.join("class/hwmon").join(chip);
            fs::create_dir_all(&dir).unwrap();
            fs::create_dir_all(&device).unwrap();
            symlink(&device, dir.join("device")).unwrap();
            fs::write(dir.join("name"), name).unwrap();
            fs::write(dir.join("temp1_input"), "1000").unwrap();
        }
        let roots = FileRoots { sysfs: root.clone(), ..FileRoots::default() };
        let mut found = DiscoveredFiles::default();
        discover(&roots, &mut found);
        let temperatures =
            found.columns().into_iter().filter(|c| c.name == "node_hwmon_temp_celsius");
        let chips: Vec<_> =
            temperatures.filter_map(|c| c.labels.value("chip").map(str::to_owned)).collect();
        let first = "pci0_0000:01:00_0";
        assert_eq!(chips, [first.to_owned(), format!("{first}_phy"), format!("{first}_hwmon2")]);
        fs::remove_dir_all(root).unwrap();
    }
}
