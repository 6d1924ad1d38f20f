//! The `softnet` collector, which reads /proc/net/softnet_stat.

use super::common::{
    COUNTER, Collector, ColumnValues, CounterRepair, FileFormat, KERNEL_SECTION, ListedFile,
    SECOND_MS, TABLE_LINE_BYTES_MAX, column,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::text::{DecimalDigits, hex_word, lines, words};
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::listed("softnet", &[FILE])
    .in_section(KERNEL_SECTION)
    .every(5 * SECOND_MS)
    .read_order(11)
    .help("packets that each CPU processed or dropped");

const FILE: ListedFile =
    ListedFile::new("net/softnet_stat", FileShape::Records(TABLE_LINE_BYTES_MAX), FORMAT)
        .tick_section("cpu");

pub(super) const FORMAT: FileFormat = FileFormat::new(parse, |entry| columns(entry.key));

/// Parses `00f50059 00000000 00000002 …`, a line for each online CPU. Since Linux 5.10 the thirteenth
/// word is the CPU's number. Before, the n-th line is taken for CPU n, as node_exporter 1.5 always does.
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    // Before 5.10 a row does not name its CPU. If there are fewer rows than there once were, some CPU is
    // offline and no row can be assigned.
    let rows = lines(bytes).count();
    out.rows_max = out.rows_max.max(rows);
    let is_short = rows < out.rows_max;

    for (index, line) in lines(bytes).enumerate() {
        let mut words = words(line);
        let values: [Option<u64>; METRICS.len()] =
            std::array::from_fn(|_| words.next().and_then(hex_word));
        let by_position = || u64::try_from(index).ok().filter(|_| !is_short);
        let cpu = words.nth(9).and_then(hex_word).or_else(by_position);
        if values.iter().all(Option::is_some)
            && let Some(cpu) = cpu
        {
            out.put(0, DecimalDigits::new(cpu).bytes(), &values, CounterRepair::None);
        }
    }
}

fn columns(cpu: &str) -> Vec<Column> {
    METRICS.map(|name| column(name, &[("cpu", cpu)], COUNTER)).into()
}

const METRICS: [&str; 3] = [
    "node_softnet_processed_total",
    "node_softnet_dropped_total",
    "node_softnet_times_squeezed_total",
];
