//! The `entropy` collector, which reads /proc/sys/kernel/random.

use super::common::{Collector, DiscoveredFiles, FileRoots, gauge_file};

pub(super) const COLLECTOR: Collector = Collector::discovered("entropy", discover)
    .in_section("slow")
    .fails_if_absent()
    .help("available entropy");

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    let random = roots.procfs.join("sys/kernel/random");
    found.add_values(
        &random,
        &[
            gauge_file("entropy_avail", "node_entropy_available_bits"),
            gauge_file("poolsize", "node_entropy_pool_size_bits"),
        ],
        &[],
    );
}
