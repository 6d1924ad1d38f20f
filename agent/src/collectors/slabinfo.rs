//! The `slabinfo` collector, which reads /proc/slabinfo. Only root may do so.

use super::common::{
    Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileFormat, FileRoots, GAUGE, column,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::text::{lines, next_number, words};
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::discovered("slabinfo", discover)
    .fails_without_proc("slabinfo")
    .off_by_default()
    .help("objects of each slab cache");

pub(super) const FORMAT: FileFormat = FileFormat::new(parse, |entry| columns(entry.key));

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    found.add_table(roots.procfs.join("slabinfo"), FileShape::UNTIL_END, FORMAT, "");
}

/// Parses `kmalloc-64 9984 9984 64 64 1 : tunables …`.
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    for line in lines(bytes).filter(|line| !line.starts_with(b"#")) {
        let mut words = words(line);
        let Some(slab) = words.next() else { continue };
        let values: [Option<u64>; METRICS.len()] = std::array::from_fn(|_| next_number(&mut words));

        // This also skips the first line, which gives the file's version.
        if values.iter().all(Option::is_some) {
            out.put(0, slab, &values, CounterRepair::None);
        }
    }
}

fn columns(slab: &str) -> Vec<Column> {
    METRICS.map(|name| column(name, &[("slab", slab)], GAUGE)).into()
}

const METRICS: [&str; 5] = [
    "node_slabinfo_active_objects",
    "node_slabinfo_objects",
    "node_slabinfo_object_size_bytes",
    "node_slabinfo_objects_per_slab",
    "node_slabinfo_pages_per_slab",
];
