//! The `bonding` collector, which reads the bonds in /sys/class/net.

use super::common::{Collector, DiscoveredFiles, FileRoots, GAUGE, ValueFormat, column};
use crate::kernel::sysfs::read_text;

pub(super) const COLLECTOR: Collector = Collector::discovered("bonding", discover)
    .watches("class/net")
    .fails_if_absent()
    .may_hang()
    .help("total and active interfaces of each bond");

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    let base = roots.sysfs.join("class/net");
    let masters = read_text(&base.join("bonding_masters")).unwrap_or_default();
    for master in masters.split_whitespace() {
        let dir = base.join(master);
        let slaves = read_text(&dir.join("bonding/slaves")).unwrap_or_default();
        let states = slaves.split_whitespace().map(|slave| {
            // Kernels before 3.13 say `slave_`.
            let state = |prefix: &str| {
                dir.join(format!("{prefix}_{slave}")).join("bonding_slave/mii_status")
            };
            Some(state("lower")).filter(|path| path.exists()).unwrap_or_else(|| state("slave"))
        });

        // Each link that is up counts 1, so the sum is the number of active ones.
        let labels = [("master", master)];
        let active = column("node_bonding_active", &labels, GAUGE);
        found.add_sum(states.collect(), ValueFormat::Is("up"), active);

        // An interface that joins must not count as down until the next discovery.
        let count = column("node_bonding_slaves", &labels, GAUGE);
        found.rediscover_on_change(|found| {
            found.add_value(dir.join("bonding/slaves"), ValueFormat::Words, count);
        });
    }
}
