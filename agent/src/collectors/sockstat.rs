//! The `sockstat` collector, which reads /proc/net/sockstat and sockstat6.

use super::common::{
    Collector, ColumnValues, CounterRepair, FileFormat, GAUGE, ListedFile, SLOW_MS, StackKey,
    column, metric_name_part,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::process_files::page_bytes;
use crate::kernel::text::{lines, number, words};
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::listed("sockstat", FILES)
    .in_section("slow")
    .every(SLOW_MS)
    .read_order(7)
    .help("sockets and their memory by protocol");

const FILES: &[ListedFile] = &[
    ListedFile::new("net/sockstat", FileShape::Whole, FORMAT),
    ListedFile::new("net/sockstat6", FileShape::Whole, FORMAT).optional(),
];

pub(super) const FORMAT: FileFormat = FileFormat::new(
    |bytes, out| parse(bytes, page_bytes(), out),
    |entry| columns(entry.shape, entry.key),
);

/// Parses `TCP: inuse 1 orphan 0 tw 0 alloc 1 mem 144`.
pub(super) fn parse(bytes: &[u8], page_bytes: u64, out: &mut ColumnValues) {
    for line in lines(bytes) {
        let mut words = words(line);
        let Some(protocol) = words.next().and_then(|word| word.strip_suffix(b":")) else {
            continue;
        };

        while let (Some(field), Some(value)) = (words.next(), words.next()) {
            let mut key = StackKey::<128>::new();
            if !key.push_all(&[protocol, b"_", field]) {
                continue;
            }

            // `mem` counts pages, and is reported in bytes as well.
            let value = number(value);
            let bytes = value.and_then(|pages| pages.checked_mul(page_bytes));
            match field {
                b"mem" => out.put(SHAPE_PAGES, key.bytes(), &[value, bytes], CounterRepair::None),
                _ => out.put(SHAPE_PLAIN, key.bytes(), &[value], CounterRepair::None),
            }
        }
    }
}

pub(super) fn columns(shape: u8, key: &str) -> Vec<Column> {
    let name = format!("node_sockstat_{}", metric_name_part(key));
    match shape {
        SHAPE_PAGES => {
            vec![column(&name, &[], GAUGE), column(&format!("{name}_bytes"), &[], GAUGE)]
        }
        _ => vec![column(&name, &[], GAUGE)],
    }
}

const SHAPE_PLAIN: u8 = 0;
const SHAPE_PAGES: u8 = 1;
