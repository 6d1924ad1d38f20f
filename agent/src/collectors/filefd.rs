//! The `filefd` collector, which reads /proc/sys/fs/file-nr.

use super::common::{
    Collector, ColumnValues, CounterRepair, FileFormat, GAUGE, ListedFile, SLOW_MS, column,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::text::{next_number, words};
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::listed("filefd", &[FILE])
    .in_section("slow")
    .every(SLOW_MS)
    .read_order(6)
    .help("file handles in use");

const FILE: ListedFile = ListedFile::new("sys/fs/file-nr", FileShape::Line, FORMAT);

pub(super) const FORMAT: FileFormat = FileFormat::new(parse, |_| columns());

/// Parses `638\t0\t2466177`: allocated, unused (always 0), maximum.
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    let mut words = words(bytes.trim_ascii());
    let allocated = next_number(&mut words);
    words.next();
    out.put(0, b"", &[allocated, next_number(&mut words)], CounterRepair::None);
}

fn columns() -> Vec<Column> {
    ["node_filefd_allocated", "node_filefd_maximum"].map(|name| column(name, &[], GAUGE)).into()
}
