//! The `interrupts` collector, which reads /proc/interrupts.

use super::common::{
    Collector, DiscoveredFiles, FileFormat, FileRoots, parse_per_cpu, per_cpu_columns,
};
use crate::kernel::open_file::FileShape;

pub(super) const COLLECTOR: Collector = Collector::discovered("interrupts", discover)
    .fails_if_absent()
    .off_by_default()
    .help("interrupts by source and CPU");

pub(super) const FORMAT: FileFormat = FileFormat::new(parse_per_cpu, |entry| {
    per_cpu_columns("node_interrupts_total", entry.shape, entry.key)
});

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    // A line has a number for each CPU and may be longer than a page.
    found.add_table(roots.procfs.join("interrupts"), FileShape::UNTIL_END, FORMAT, "");
}
