//! The `clocksource` collector, which reads /sys/devices/system/clocksource. In node_exporter it is part
//! of `time`.

use super::common::{Collector, DiscoveredFiles, FileRoots, GAUGE, HOUR_MS, column};
use crate::kernel::sysfs::{list_names, number_after, read_text};

pub(super) const COLLECTOR: Collector = Collector::discovered("clocksource", discover)
    .in_section("identity")
    .every(HOUR_MS)
    .help("available and current clock sources");

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    let base = roots.sysfs.join("devices/system/clocksource");
    for name in list_names(&base) {
        let Some(device) = number_after(&name, "clocksource") else { continue };
        let available = read_text(&base.join(&name).join("available_clocksource"));
        for source in available.unwrap_or_default().split_whitespace() {
            let labels = [("device", device), ("clocksource", source)];
            found.add_constant(1, column("node_time_clocksource_available_info", &labels, GAUGE));
        }

        // The kernel may switch its clock source, so this label is read at each reading.
        let current = base.join(&name).join("current_clocksource");
        let texts = [("clocksource", current)];
        found.add_info("node_time_clocksource_current_info", &[("device", device)], &texts);
    }
}
