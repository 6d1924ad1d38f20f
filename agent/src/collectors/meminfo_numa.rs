//! The `meminfo_numa` collector, which reads `meminfo` and `numastat` of each node in
//! /sys/devices/system/node.

use super::common::{
    COUNTER, Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileFormat, FileRoots, GAUGE,
    column, metric_name_part,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::sysfs::{list_names, number_after};
use crate::kernel::text::{lines, next_number, words};
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::discovered("meminfo_numa", discover)
    .off_by_default()
    .help("memory of each NUMA node");

pub(super) const MEMINFO_FORMAT: FileFormat =
    FileFormat::new(parse_meminfo, |entry| meminfo_columns(entry.subject, entry.key));

pub(super) const NUMASTAT_FORMAT: FileFormat =
    FileFormat::new(parse_numastat, |entry| numastat_columns(entry.subject, entry.key));

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    let base = roots.sysfs.join("devices/system/node");
    for name in list_names(&base) {
        let Some(node) = number_after(&name, "node") else { continue };
        let dir = base.join(&name);
        found.add_table(dir.join("meminfo"), FileShape::Whole, MEMINFO_FORMAT, node);
        found.add_table(dir.join("numastat"), FileShape::Whole, NUMASTAT_FORMAT, node);
    }
}

/// Parses `Node 0 MemTotal: 32927252 kB`.
fn parse_meminfo(bytes: &[u8], out: &mut ColumnValues) {
    for line in lines(bytes) {
        let mut words = words(line);
        let (Some(b"Node"), Some(_), Some(key)) = (words.next(), words.next(), words.next()) else {
            continue;
        };
        let Some(key) = key.strip_suffix(b":") else { continue };

        let value = next_number(&mut words);
        let unit = if words.next() == Some(b"kB") { 1024 } else { 1 };
        out.put(0, key, &[value.and_then(|value| value.checked_mul(unit))], CounterRepair::None);
    }
}

fn meminfo_columns(node: &str, key: &str) -> Vec<Column> {
    let name = metric_name_part(&key.replace(')', ""));
    vec![column(&format!("node_memory_numa_{name}"), &[("node", node)], GAUGE)]
}

/// Parses `numa_hit 193460335812`.
fn parse_numastat(bytes: &[u8], out: &mut ColumnValues) {
    for line in lines(bytes) {
        let mut words = words(line);
        let Some(key) = words.next() else { continue };
        out.put(0, key, &[next_number(&mut words)], CounterRepair::None);
    }
}

fn numastat_columns(node: &str, key: &str) -> Vec<Column> {
    let name = format!("node_memory_numa_{}_total", metric_name_part(key));
    vec![column(&name, &[("node", node)], COUNTER)]
}
