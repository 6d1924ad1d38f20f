//! The `btrfs` collector, which reads /sys/fs/btrfs.

use super::common::{
    COUNTER, Collector, DiscoveredFiles, FileRoots, GAUGE, MINUTE_MS, ValueFileSpec, ValueFormat,
    column, gauge_file,
};
use crate::kernel::sysfs::{list_names, read_text};
use crate::kernel::text::{lines, number, words};
use std::path::Path;
use strobe_wire::schema::ColumnKind;

pub(super) const COLLECTOR: Collector = Collector::discovered("btrfs", discover)
    .watches("fs/btrfs")
    .every(MINUTE_MS)
    .large_build_only()
    .may_hang()
    .help("allocation, device errors and missing devices of each file system");

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    let base = roots.sysfs.join("fs/btrfs");
    for name in list_names(&base) {
        let dir = base.join(&name);

        // Not every entry is a file system: there is `features` too.
        let allocation = dir.join("allocation");
        if !allocation.is_dir() {
            continue;
        }

        // Before Linux 5.0 there is no metadata_uuid, and node_exporter has an empty label.
        let uuid = read_text(&dir.join("metadata_uuid")).unwrap_or_default();
        found.add_info("node_btrfs_info", &[("uuid", &uuid)], &[("label", dir.join("label"))]);
        let reserve = column("node_btrfs_global_rsv_size_bytes", &[("uuid", &uuid)], GAUGE);
        found.add_value(allocation.join("global_rsv_size"), ValueFormat::Signed(1), reserve);

        // Device sizes are in sectors of 512 bytes.
        let devices = list_names(&dir.join("devices"));
        for device in &devices {
            let labels = [("uuid", &*uuid), ("device", &**device)];
            let size = column("node_btrfs_device_size_bytes", &labels, GAUGE);
            found.add_value(
                dir.join("devices").join(device).join("size"),
                ValueFormat::Signed(512),
                size,
            );
        }

        add_health(&dir, &uuid, &devices, found);

        for group in ["data", "metadata", "system"] {
            let labels = [("uuid", &*uuid), ("block_group_type", group)];
            let reserved = column("node_btrfs_reserved_bytes", &labels, GAUGE);
            let dir = allocation.join(group);
            found.add_value(dir.join("bytes_reserved"), ValueFormat::Signed(1), reserved);

            // Each RAID profile in use has a subdirectory.
            for mode in list_names(&dir).iter().filter(|name| dir.join(name).is_dir()) {
                let labels = [labels[0], labels[1], ("mode", &**mode)];
                found.add_values(&dir.join(mode), LAYOUT, &labels);

                // The kernel has no file for the ratio; it follows from the profile and the number of
                // devices.
                let ratio = column("node_btrfs_allocation_ratio", &labels, ColumnKind::Float);
                found.add_constant(allocation_ratio(mode, devices.len()).to_bits(), ratio);
            }
        }
    }
}

/// Adds the missing devices, and from Linux 5.14 the errors of each.
fn add_health(dir: &Path, uuid: &str, devices: &[String], found: &mut DiscoveredFiles) {
    let ids = list_names(&dir.join("devinfo"));

    // A device that is pulled while mounted is not marked as missing: only its link dangles. One that was missing
    // at the mount has no link.
    let links = devices.iter().map(|device| dir.join("devices").join(device));
    let flags = ids.iter().map(|id| dir.join("devinfo").join(id).join("missing"));
    let missing = column("strobe_btrfs_devices_missing", &[("uuid", uuid)], GAUGE);
    found.add_sum(links.chain(flags).collect(), ValueFormat::DanglingOrNumber, missing);

    // sysfs does not say which name belongs to which id, so only a sole device is named.
    let name = devices.first().filter(|_| ids.len() == 1).map_or("", String::as_str);
    for id in &ids {
        for (kind, format) in ERRORS {
            let labels = [("uuid", uuid), ("devid", id), ("device", name), ("type", kind)];
            let errors = column("node_btrfs_device_errors_total", &labels, COUNTER);
            found.add_value(dir.join("devinfo").join(id).join("error_stats"), format, errors);
        }
    }
}

/// Finds a line such as `write_errs 3`.
fn error_count(text: &[u8], name: &[u8]) -> Option<u64> {
    lines(text).find_map(|line| number(words(line.strip_prefix(name)?).next()?))
}

/// Returns how many bytes on disk one byte of data takes.
fn allocation_ratio(mode: &str, devices: usize) -> f64 {
    let devices = f64::from(u32::try_from(devices).unwrap_or(u32::MAX));
    match mode {
        "single" | "raid0" => 1.0,
        "dup" | "raid1" | "raid10" => 2.0,
        "raid5" => devices / (devices - 1.0),
        "raid6" => devices / (devices - 2.0),
        _ => 0.0,
    }
}

const ERRORS: [(&str, ValueFormat); 5] = [
    ("write", ValueFormat::Custom(|text| error_count(text, b"write_errs"))),
    ("read", ValueFormat::Custom(|text| error_count(text, b"read_errs"))),
    ("flush", ValueFormat::Custom(|text| error_count(text, b"flush_errs"))),
    ("corruption", ValueFormat::Custom(|text| error_count(text, b"corruption_errs"))),
    ("generation", ValueFormat::Custom(|text| error_count(text, b"generation_errs"))),
];
const LAYOUT: &[ValueFileSpec] = &[
    gauge_file("used_bytes", "node_btrfs_used_bytes"),
    gauge_file("total_bytes", "node_btrfs_size_bytes"),
];
