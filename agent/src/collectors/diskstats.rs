//! The `diskstats` collector, which reads /proc/diskstats, or `/sys/class/block/*/stat`, which holds one
//! disk's line without its name.

use super::common::{
    COUNTER, Collector, ColumnValues, CounterRepair, FileFormat, FileRoots, GAUGE, ListedFile,
    TABLE_LINE_BYTES_MAX, bounded_label, column,
};
#[cfg(feature = "inputs")]
use super::common::{DeviceFilter, DevicePattern};
use crate::kernel::open_file::{FileShape, OpenFile};
use crate::kernel::per_device_files::{DeviceLineStart, PerDeviceFiles};
use crate::kernel::text::{lines, number, words};
use crate::kernel::udev::udev_properties;
use std::path::Path;
use strobe_wire::schema::{Column, ColumnKind, Labels};

pub(super) const COLLECTOR: Collector = Collector::listed("diskstats", &[FILE])
    .read_order(10)
    .help("requests, bytes and time of each disk");

const FILE: ListedFile = ListedFile {
    tick_section: "disk",
    open: Some(open_configured),
    #[cfg(feature = "inputs")]
    filter: Some(|roots| {
        DeviceFilter::new(&roots.filters.diskstats, roots.sysfs.join("class/block"))
    }),
    doctor_note: "; /sys/class/block/*/stat if only a few disks are needed",
    #[cfg(not(feature = "small"))]
    add_labels: |roots, columns| add_udev_labels(&roots.rootfs, columns),
    ..ListedFile::new("diskstats", FileShape::Records(TABLE_LINE_BYTES_MAX), FORMAT)
};

pub(crate) const FORMAT: FileFormat =
    FileFormat::new(parse, |entry| columns(entry.key, entry.count));

/// Opens /proc/diskstats. Where most of its lines are ignored, as those of loop devices and partitions
/// are, the wanted disks are read from sysfs, and the list itself only after every `list_reads` readings.
/// A new disk shows in the list; one that has gone loses its file.
pub(crate) fn open(procfs: &Path, sysfs: &Path, list_reads: u32) -> OpenFile {
    let list = OpenFile::new(procfs.join(FILE.path), FILE.shape);
    list.with_device_files(PerDeviceFiles::new(sysfs.join("class/block"), list_reads, wanted_line))
}

fn open_configured(roots: &FileRoots) -> OpenFile {
    // The files of single disks are chosen by the default filter.
    #[cfg(feature = "inputs")]
    if !matches!(roots.filters.diskstats, DevicePattern::Unset) {
        return OpenFile::new(roots.procfs.join(FILE.path), FILE.shape);
    }
    open(&roots.procfs, &roots.sysfs, LIST_READS)
}

/// Returns the start of a line and its disk's name, unless the disk is ignored.
fn wanted_line(line: &[u8]) -> Option<DeviceLineStart<'_>> {
    let head = key(line.trim_ascii_start());
    let name = words(head).nth(2).filter(|name| !is_ignored(name))?;
    Some(DeviceLineStart { head, name })
}

/// Parses `254 0 vda` and 11 fields, 15 since Linux 4.18 (discards), 17 since 5.5 (flushes).
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    for line in lines(bytes) {
        let line = line.trim_ascii();
        let mut words = words(line);
        let (Some(major), Some(minor), Some(name)) = (words.next(), words.next(), words.next())
        else {
            continue;
        };
        if number(major).is_none()
            || number(minor).is_none()
            || !out.admits(name, !is_ignored(name))
        {
            continue;
        }

        // The first value stays 1: it is `node_disk_info`.
        let mut values = [Some(1); 1 + FIELDS.len()];
        let mut count = 0;
        for (value, (_, _, factor)) in values.iter_mut().skip(1).zip(&FIELDS) {
            let Some(word) = words.next() else { break };
            *value = number(word).and_then(|found| found.checked_mul(*factor));
            count += 1;
        }

        // Only whole groups of fields count, as some kernel version has them.
        let count = FIELD_COUNTS.into_iter().rfind(|fields| *fields <= count);
        let Some(values) = count.and_then(|count| values.get(..=count)) else { continue };

        // The key is `254 0 vda`, because the same name with another device number is another disk.
        out.put(0, key(line), values, CounterRepair::None);
    }
}

/// The columns of one disk with `count` values.
fn columns(key: &str, count: usize) -> Vec<Column> {
    let mut words = key.split_ascii_whitespace();
    let (major, minor) = (words.next().unwrap_or(""), words.next().unwrap_or(""));
    let device = words.next().unwrap_or("");

    let info = [("device", device), ("major", major), ("minor", minor)];
    let fields = FIELDS.iter().take(count.saturating_sub(1));
    std::iter::once(column("node_disk_info", &info, GAUGE))
        .chain(fields.map(|(name, kind, _)| column(name, &[("device", device)], *kind)))
        .collect()
}

/// Adds udev's model, path, revision, serial number and WWN to the labels of each `node_disk_info`.
#[cfg_attr(feature = "small", expect(dead_code, reason = "the small build does not ask udev"))]
pub(super) fn add_udev_labels(rootfs: &Path, columns: &mut [Column]) {
    for column in columns.iter_mut().filter(|column| column.name == "node_disk_info") {
        let label_value = |label| column.labels.value(label).unwrap_or_default();
        let known =
            udev_properties(rootfs, &format!("{}:{}", label_value("major"), label_value("minor")));

        // The serial number that is printed on the disk is preferred; virtual disks have only the last
        // key.
        let serial = ["SCSI_IDENT_SERIAL", "ID_SERIAL_SHORT", "ID_SERIAL"]
            .iter()
            .find_map(|key| known.get(*key).filter(|serial| !serial.is_empty()));
        let property = |key: &str| known.get(key);
        let found = [
            ("model", property("ID_MODEL")),
            ("path", property("ID_PATH")),
            ("revision", property("ID_REVISION")),
            ("serial", serial),
            ("wwn", property("ID_WWN")),
        ];

        let mut labels = std::mem::take(&mut column.labels).0;
        let found = found.into_iter().filter_map(|(label, value)| Some((label, value?)));
        labels.extend(found.map(|(label, value)| (label.to_owned(), bounded_label(value))));
        column.labels = Labels::new(labels);
    }
}

/// Matches node_exporter's default filter, `^(z?ram|loop|fd|(h|s|v|xv)d[a-z]|nvme\d+n\d+p)\d+$`.
pub(crate) fn is_ignored(name: &[u8]) -> bool {
    // Every ignored name ends in a number, which keeps `sda` and drops `sda1`.
    let digits = name.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    let stem = name.get(..name.len() - digits).unwrap_or(name);
    if stem.len() == name.len() {
        return false;
    }

    match stem {
        b"ram" | b"zram" | b"loop" | b"fd" => true,
        [b'h' | b's' | b'v', b'd', b'a'..=b'z'] | [b'x', b'v', b'd', b'a'..=b'z'] => true,
        [b'n', b'v', b'm', b'e', middle @ .., b'p'] => {
            let mut parts = middle.split(|byte| *byte == b'n');
            let digits = |part: Option<&[u8]>| {
                part.is_some_and(|part| !part.is_empty() && part.iter().all(u8::is_ascii_digit))
            };
            digits(parts.next()) && digits(parts.next()) && parts.next().is_none()
        }
        _ => false,
    }
}

/// The first three words of a line.
fn key(line: &[u8]) -> &[u8] {
    let mut words = 0;
    let mut before = b' ';
    for (index, byte) in line.iter().enumerate() {
        let blank = matches!(byte, b' ' | b'\t');
        words += usize::from(blank && !matches!(before, b' ' | b'\t'));
        if words == 3 {
            return line.get(..index).unwrap_or(line);
        }
        before = *byte;
    }

    line
}

/// How many readings of the disks' own files there are between two of /proc/diskstats.
const LIST_READS: u32 = 4;

const MILLISECONDS: ColumnKind = ColumnKind::Counter { scale: 3 };
/// What the kernel calls a sector here, whatever the disk.
const SECTOR_BYTES: u64 = 512;
const FIELD_COUNTS: [usize; 3] = [11, 15, 17];
const FIELDS: [(&str, ColumnKind, u64); 17] = [
    ("node_disk_reads_completed_total", COUNTER, 1),
    ("node_disk_reads_merged_total", COUNTER, 1),
    ("node_disk_read_bytes_total", COUNTER, SECTOR_BYTES),
    ("node_disk_read_time_seconds_total", MILLISECONDS, 1),
    ("node_disk_writes_completed_total", COUNTER, 1),
    ("node_disk_writes_merged_total", COUNTER, 1),
    ("node_disk_written_bytes_total", COUNTER, SECTOR_BYTES),
    ("node_disk_write_time_seconds_total", MILLISECONDS, 1),
    ("node_disk_io_now", GAUGE, 1),
    ("node_disk_io_time_seconds_total", MILLISECONDS, 1),
    ("node_disk_io_time_weighted_seconds_total", MILLISECONDS, 1),
    ("node_disk_discards_completed_total", COUNTER, 1),
    ("node_disk_discards_merged_total", COUNTER, 1),
    ("node_disk_discarded_sectors_total", COUNTER, 1),
    ("node_disk_discard_time_seconds_total", MILLISECONDS, 1),
    ("node_disk_flush_requests_total", COUNTER, 1),
    ("node_disk_flush_requests_time_seconds_total", MILLISECONDS, 1),
];

#[cfg(test)]
mod tests {
    use super::is_ignored;

    #[test]
    fn partitions_and_pseudo_disks_are_left_out() {
        for name in ["ram0", "zram1", "loop7", "fd0", "sda1", "xvda12", "hdb2", "nvme0n1p1"] {
            assert!(is_ignored(name.as_bytes()), "{name}");
        }
        for name in
            ["vda", "sdaa", "sdaa1", "nvme0n1", "nvme0n1n2p1", "dm-0", "md0", "mmcblk0p1", "", "7"]
        {
            assert!(!is_ignored(name.as_bytes()), "{name}");
        }
    }
}
