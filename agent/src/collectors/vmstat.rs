//! The `vmstat` collector, which reads node_exporter's default fields of /proc/vmstat.

use super::common::{
    COUNTER, Collector, ColumnValues, CounterRepair, FileFormat, KERNEL_SECTION, ListedFile,
    SECOND_MS, TABLE_LINE_BYTES_MAX, column, metric_name_part,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::text::{lines, next_number, words};
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::listed("vmstat", &[FILE])
    .in_section(KERNEL_SECTION)
    .every(5 * SECOND_MS)
    .read_order(4)
    .help("paging, swapping, OOM kills");

const FILE: ListedFile = ListedFile::new("vmstat", FileShape::Fixed(TABLE_LINE_BYTES_MAX), FORMAT);

pub(super) const FORMAT: FileFormat = FileFormat::new(parse, |entry| columns(entry.key));

/// Parses the wanted ones of lines such as `pgfault 17153072`.
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    let mut end = 0;
    for line in lines(bytes) {
        end += line.len() + 1;

        // Most lines are not wanted, and their first letters show it before they are split.
        if !is_wanted(line) {
            continue;
        }
        let mut words = words(line);
        let Some(key) = words.next().filter(|key| is_wanted(key)) else { continue };
        out.put(0, key, &[next_number(&mut words)], CounterRepair::None);

        // The kernel need not print what follows the last wanted line.
        out.wanted_bytes = end;
    }
}

fn columns(key: &str) -> Vec<Column> {
    vec![column(&format!("node_vmstat_{}", metric_name_part(key)), &[], COUNTER)]
}

/// Matches node_exporter's default filter, `^(oom_kill|pgpg|pswp|pg.*fault).*`.
fn is_wanted(key: &[u8]) -> bool {
    match key {
        [b'o', ..] => key.starts_with(b"oom_kill"),
        [b'p', b's', ..] => key.starts_with(b"pswp"),
        [b'p', b'g', rest @ ..] => {
            rest.starts_with(b"pg") || rest.windows(5).any(|part| part == b"fault")
        }
        _ => false,
    }
}
