//! The `rapl` collector, which reads the energy counters in /sys/class/powercap, in µJ. Since Linux 5.10
//! only root may read them.

use super::common::{
    Collector, DiscoveredFiles, FileRoots, RootOnlyFile, ValueFormat, column, metric_name_part,
};
use crate::kernel::sysfs::{list_names, read_text};
use strobe_wire::schema::ColumnKind;
use strobe_wire::shared_sort::SharedSort;

pub(super) const COLLECTOR: Collector = Collector::discovered("rapl", discover)
    .watches("class/powercap")
    .fails_without_sys("class/powercap")
    .root_only(ROOT_ONLY)
    .read_order(16)
    .may_hang()
    .help("CPU energy consumption");

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    let base = roots.sysfs.join("class/powercap");
    let mut next_indexes: Vec<(String, u64)> = Vec::new();

    // Sorted by bytes, because the index of a name that occurs twice depends on the order.
    let mut zones = list_names(&base);
    zones.shared_sort_by(Ord::cmp);
    for zone in zones {
        let dir = base.join(&zone);
        let Some(text) = read_text(&dir.join("name")) else { continue };

        // A name such as `package-0` carries its index. Others are numbered in the order in which they
        // occur.
        let mut parts = text.split('-');
        let split = (parts.next(), parts.next().and_then(|n| n.parse::<u64>().ok()), parts.next());
        let (name, index) = match split {
            (Some(name), Some(index), None) => (name.to_owned(), index),
            _ => {
                let known = next_indexes.iter().rfind(|(name, _)| *name == text);
                (text.clone(), known.map_or(0, |(_, next)| *next))
            }
        };
        next_indexes.push((name.clone(), index.saturating_add(1)));

        let (index, path) = (index.to_string(), dir.to_string_lossy().into_owned());
        let metric = format!("node_rapl_{}_joules_total", metric_name_part(&name));
        let labels = [("index", &*index), ("path", &*path)];
        let joules = column(&metric, &labels, ColumnKind::Counter { scale: 6 });
        found.add_value(dir.join("energy_uj"), ValueFormat::Unsigned(1), joules);
    }
}

const ROOT_ONLY: &[RootOnlyFile] = &[RootOnlyFile {
    path: "class/powercap/intel-rapl:0/energy_uj",
    consequence: "no CPU energy metrics (rapl)",
}];
