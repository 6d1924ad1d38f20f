//! The `stat` collector, which reads the lines of /proc/stat below those of the CPUs.

use super::common::{
    COUNTER, Collector, ColumnValues, CounterRepair, FileFormat, GAUGE, ListedFile, column,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::text::{lines, next_number, words};
use strobe_wire::schema::{Column, ColumnKind};

pub(super) const COLLECTOR: Collector = Collector::listed("stat", &[FILE])
    .read_order(0)
    .help("interrupts, context switches, forks, boot time");

const FILE: ListedFile = ListedFile::new("stat", FileShape::Whole, FORMAT);

pub(super) const FORMAT: FileFormat = FileFormat::new(parse, |_| columns());

/// Parses lines such as `ctxt 837794`.
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    let mut values = [None; METRICS.len()];
    for line in lines(bytes) {
        let mut words = words(line);
        let Some(name) = words.next() else { continue };
        let known = METRICS.iter().position(|(line, _, _)| line.as_bytes() == name);
        if let Some(value) = known.and_then(|index| values.get_mut(index)) {
            // On the `intr` line the first number is the total.
            *value = next_number(&mut words);
        }
    }
    out.put(0, b"", &values, CounterRepair::None);
}

fn columns() -> Vec<Column> {
    METRICS.iter().map(|(_, name, kind)| column(name, &[], *kind)).collect()
}

const METRICS: [(&str, &str, ColumnKind); 6] = [
    ("intr", "node_intr_total", COUNTER),
    ("ctxt", "node_context_switches_total", COUNTER),
    ("btime", "node_boot_time_seconds", GAUGE),
    ("processes", "node_forks_total", COUNTER),
    ("procs_running", "node_procs_running", GAUGE),
    ("procs_blocked", "node_procs_blocked", GAUGE),
];
