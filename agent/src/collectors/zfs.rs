//! The `zfs` collector, which reads the kstats below /proc/spl/kstat/zfs.

use super::common::{
    Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileFormat, FileRoots, GAUGE,
    ValueFormat, column, metric_name_part,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::sysfs::list_names;
use crate::kernel::text::{lines, number, words};
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::discovered("zfs", discover)
    .fails_without_proc("spl/kstat/zfs")
    .may_hang()
    .help("caches and pools");

pub(super) const KSTAT_FORMAT: FileFormat =
    FileFormat::new(parse_kstat, |entry| kstat_columns(entry.subject, entry.key));

pub(super) const POOL_FORMAT: FileFormat =
    FileFormat::new(parse_pool, |entry| pool_columns(entry.subject, entry.key));

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    let base = roots.procfs.join("spl/kstat/zfs");

    // Which of these files exist depends on the version of ZFS.
    for (file, metric) in KSTAT_FILES {
        found.add_table(base.join(file), FileShape::UNTIL_END, KSTAT_FORMAT, metric);
    }

    // Every subdirectory is a pool.
    for pool in list_names(&base).iter().filter(|name| base.join(name).is_dir()) {
        let dir = base.join(pool);
        found.add_table(dir.join("io"), FileShape::UNTIL_END, POOL_FORMAT, pool);

        // One column for each state reads the same file, and the one that matches is 1.
        if dir.join("state").exists() {
            for state in POOL_STATES {
                let labels = [("zpool", &**pool), ("state", state)];
                let column = column("node_zfs_zpool_state", &labels, GAUGE);
                found.add_value(dir.join("state"), ValueFormat::IsAnyCase(state), column);
            }
        }
    }
}

/// Parses `hits 4 8772612`: name, type and value, below a heading. Type 4 is a u64.
fn parse_kstat(bytes: &[u8], out: &mut ColumnValues) {
    let mut is_below_heading = false;
    for line in lines(bytes) {
        let mut words = words(line);
        let (Some(name), Some(kind), Some(value)) = (words.next(), words.next(), words.next())
        else {
            continue;
        };

        if is_below_heading && kind == b"4" {
            // Counters and sizes are mixed, and node_exporter has all as `untyped`. Here they are gauges,
            // which are signed, so a value from 2^63 on is absent.
            out.put(
                0,
                name,
                &[number(value).filter(|v| i64::try_from(*v).is_ok())],
                CounterRepair::None,
            );
        }
        is_below_heading |= (name, kind, value) == (&b"name"[..], &b"type"[..], &b"data"[..]);
    }
}

/// `subject` holds the metric's prefix and, for a data set, its pool and name, one on each line.
fn kstat_columns(subject: &str, name: &str) -> Vec<Column> {
    let mut subject = subject.split('\n');
    let mut part = || subject.next().unwrap_or("");
    let (prefix, pool, dataset) = (part(), part(), part());
    let labels = [("zpool", pool), ("dataset", dataset)];
    vec![column(&format!("node_{prefix}_{}", metric_name_part(name)), &labels, GAUGE)]
}

/// Parses a line of names that begins with `nread`, and the line of values below it.
fn parse_pool(bytes: &[u8], out: &mut ColumnValues) {
    let mut lines = lines(bytes).skip_while(|line| !line.starts_with(b"nread"));
    let (Some(names), Some(values)) = (lines.next(), lines.next()) else { return };
    for (name, value) in words(names).zip(words(values)) {
        out.put(0, name, &[number(value)], CounterRepair::None);
    }
}

fn pool_columns(pool: &str, name: &str) -> Vec<Column> {
    vec![column(&format!("node_zfs_zpool_{}", metric_name_part(name)), &[("zpool", pool)], GAUGE)]
}

const POOL_STATES: [&str; 7] =
    ["online", "degraded", "faulted", "offline", "removed", "unavail", "suspended"];
const KSTAT_FILES: [(&str, &str); 11] = [
    ("abdstats", "zfs_abd"),
    ("arcstats", "zfs_arc"),
    ("dbufstats", "zfs_dbuf"),
    ("dmu_tx", "zfs_dmu_tx"),
    ("dnodestats", "zfs_dnode"),
    ("fm", "zfs_fm"),
    ("vdev_cache_stats", "zfs_vdev_cache"),
    ("vdev_mirror_stats", "zfs_vdev_mirror"),
    ("xuio_stats", "zfs_xuio"),
    ("zfetchstats", "zfs_zfetch"),
    ("zil", "zfs_zil"),
];
