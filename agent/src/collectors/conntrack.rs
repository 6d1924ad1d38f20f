//! The `conntrack` collector, which reads /proc/sys/net/netfilter and /proc/net/stat/nf_conntrack.

use super::common::{
    Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileFormat, FileRoots, GAUGE,
    TABLE_LINE_BYTES_MAX, column, gauge_file,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::text::{hex_word, lines, words};
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::discovered("conntrack", discover)
    .in_section("slow")
    .fails_if_absent()
    .help("tracked connections");

pub(super) const FORMAT: FileFormat = FileFormat::new(parse, |_| columns());

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    let limits = roots.procfs.join("sys/net/netfilter");

    // Without this file nothing is tracked, whatever the table says, and node_exporter reports nothing.
    if !limits.join("nf_conntrack_count").exists() {
        return;
    }

    found.add_values(
        &limits,
        &[
            gauge_file("nf_conntrack_count", "node_nf_conntrack_entries"),
            gauge_file("nf_conntrack_max", "node_nf_conntrack_entries_limit"),
        ],
        &[],
    );

    // Without the table the two values above are still reported, but the collector counts as failed.
    let path = roots.procfs.join("net/stat/nf_conntrack");
    found.lacks_needed_file = !path.exists();
    found.add_table(path, FileShape::Records(TABLE_LINE_BYTES_MAX), FORMAT, "");
}

/// Sums the hexadecimal lines of all CPUs below the heading. `entries` is the same in each, and is not
/// summed.
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    let mut sums = [None; METRICS.len()];
    for line in lines(bytes).skip(1) {
        for (at, word) in words(line).enumerate() {
            let place = METRICS.iter().position(|(field, _)| *field == at);
            let Some(sum) = place.and_then(|place| sums.get_mut(place)) else { continue };
            let Some(value) = hex_word(word) else { continue };
            *sum = Some(sum.unwrap_or(0_u64).saturating_add(value));
        }
    }

    if sums.iter().any(Option::is_some) {
        out.put(0, b"", &sums, CounterRepair::None);
    }
}

fn columns() -> Vec<Column> {
    METRICS.map(|(_, name)| column(name, &[], GAUGE)).into()
}

/// Field of a line and metric, as node_exporter takes them.
const METRICS: [(usize, &str); 8] = [
    (2, "node_nf_conntrack_stat_found"),
    (4, "node_nf_conntrack_stat_invalid"),
    (5, "node_nf_conntrack_stat_ignore"),
    (8, "node_nf_conntrack_stat_insert"),
    (9, "node_nf_conntrack_stat_insert_failed"),
    (10, "node_nf_conntrack_stat_drop"),
    (11, "node_nf_conntrack_stat_early_drop"),
    (16, "node_nf_conntrack_stat_search_restart"),
];
