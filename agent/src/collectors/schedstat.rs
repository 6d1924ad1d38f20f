//! The `schedstat` collector, which reads /proc/schedstat.

use super::common::{
    COUNTER, Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileFormat, FileRoots,
    NANOSECONDS, SECOND_MS, column,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::text::{lines, next_number, number, words};
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::discovered("schedstat", discover)
    .fails_without_proc("schedstat")
    .every(5 * SECOND_MS)
    .help("time that tasks ran and waited on each CPU");

pub(super) const FORMAT: FileFormat = FileFormat::new(parse, |entry| columns(entry.key));

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    let path = roots.procfs.join("schedstat");
    found.add_table(path, FileShape::Records(LINE_BYTES_MAX), FORMAT, "");
}

/// Parses `cpu0 0 0 0 0 0 0 2045936778163039 343796328169361 4767485306`. The last three fields are ns
/// running, ns waiting, and time slices.
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    for line in lines(bytes) {
        // Lines of scheduling domains stand between those of the CPUs.
        let Some(rest) = line.strip_prefix(b"cpu") else { continue };
        let mut words = words(rest);
        let Some(cpu) = words.next().filter(|cpu| number(cpu).is_some()) else {
            continue;
        };

        let mut words = words.skip(6);
        let values: [Option<u64>; 3] = std::array::from_fn(|_| next_number(&mut words));
        if values.iter().any(Option::is_some) {
            out.put(0, cpu, &values, CounterRepair::None);
        }
    }
}

fn columns(cpu: &str) -> Vec<Column> {
    let labels = [("cpu", cpu)];
    vec![
        column("node_schedstat_running_seconds_total", &labels, NANOSECONDS),
        column("node_schedstat_waiting_seconds_total", &labels, NANOSECONDS),
        column("node_schedstat_timeslices_total", &labels, COUNTER),
    ]
}

/// A line of scheduling domains has 36 numbers behind a mask of a bit a CPU.
const LINE_BYTES_MAX: usize = 2048;
