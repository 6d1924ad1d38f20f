//! The entry point of the fuzz target for blocks.

use strobe_wire::logs::LogEntry;

use super::builder::{BlockBuilder, BlockEncoding};
use super::decoder::BlockDecoder;
use super::query::{BlockQuery, EntryContent};
use crate::filter::{LineCondition, LineFilter, LineTest};

/// Reads `data` as a block. Then stores its lines, and searches them for the first one.
///
/// # Panics
/// The search gives other lines than a test of each.
pub fn fuzz_block(data: &[u8]) {
    let lines: Vec<&[u8]> = data.split(|&byte| byte == b'\n').take(1000).collect();
    let any_of = vec![LineTest::Contains(lines[0].iter().copied().take(100).collect())];
    let filter = LineFilter::new(&[LineCondition { any_of, is_negated: false }]);
    let filter = filter.expect("a substring is a valid filter");
    let content = EntryContent::Full;
    let query = BlockQuery { filter: &filter, chunks: &[0, 1], time_ns: 0..i64::MAX, content };

    // Any result will do, but not a panic.
    let mut decoder = BlockDecoder::default();
    let _ = decoder.scan(data, &query, &mut |_| {});
    let _ = decoder.scan(
        data,
        &BlockQuery { filter: &LineFilter::default(), time_ns: 0..i64::MAX, ..query },
        &mut |_| {},
    );

    // Repetition turns variables into fixed text.
    let lines = lines[1..]
        .iter()
        .filter(|line| line.len() <= 1000)
        .collect::<Vec<_>>()
        .repeat(data.len() % 4 + 1);
    let mut builder = BlockBuilder::new();
    builder.begin_chunk();
    for line in &lines {
        builder.push(&LogEntry::new(1, line));
    }
    let blocks = [builder.compact_block(), Some(builder.finish(BlockEncoding::Plain))];
    for block in blocks.iter().flatten() {
        let mut expected = lines.iter().filter(|line| filter.matches(line));
        let outcome = decoder.scan(block, &query, &mut |found| {
            assert_eq!(expected.next().map(|line| **line), Some(found.entry.text));
        });
        assert_eq!(outcome, Ok(()));
        assert_eq!(expected.next(), None);
    }
}
