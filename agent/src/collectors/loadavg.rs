//! The `loadavg` collector, which reads /proc/loadavg.

use super::common::{Collector, ColumnValues, CounterRepair, FileFormat, ListedFile, column};
use crate::kernel::open_file::FileShape;
use crate::kernel::text::{hundredths, words};
use strobe_wire::schema::{Column, ColumnKind};

pub(super) const COLLECTOR: Collector =
    Collector::listed("loadavg", &[FILE]).read_order(2).help("load averages");

const FILE: ListedFile = ListedFile::new("loadavg", FileShape::Whole, FORMAT);

pub(super) const FORMAT: FileFormat = FileFormat::new(parse, |_| columns());

/// Parses `0.42 0.28 0.29 3/180 4711`.
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    let mut words = words(bytes);
    let values: [Option<u64>; 3] = std::array::from_fn(|_| words.next().and_then(hundredths));
    out.put(0, b"", &values, CounterRepair::None);
}

fn columns() -> Vec<Column> {
    ["node_load1", "node_load5", "node_load15"]
        .map(|name| column(name, &[], ColumnKind::Gauge { scale: 2 }))
        .into()
}
