//! The entry point of the fuzz target for blocks.

use strobe_wire::logs::LogEntry;

use super::builder::{BlockBuilder, BlockEncoding};
use super::decoder::{BlockDecoder, BlockError, CompactBlock};
use super::query::{BlockQuery, ClassQuery, EntryContent};
use crate::fields::projection::{FieldProjection, LineMeasure, LineParsers, ProjectedField};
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
    let _ = CompactBlock::of(data).map(|block| every_third_line(&mut decoder, block));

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

        if let Some(block) = CompactBlock::of(block) {
            let expected = lines.iter().step_by(3).map(|line| line.to_vec());
            assert_eq!(every_third_line(&mut decoder, block), Ok(expected.collect()));
        }
    }
}

/// Puts the lines into classes by some fields, and then builds some of them.
fn every_third_line(
    decoder: &mut BlockDecoder,
    block: CompactBlock<'_>,
) -> Result<Vec<Vec<u8>>, BlockError> {
    let parsers = LineParsers { has_json: true, has_logfmt: true, ..LineParsers::default() };
    let fields = ["a", "b_c", "k8s", "status"].map(|name| ProjectedField {
        name: name.to_owned(),
        tests: None,
        thresholds: None,
        is_measured: false,
    });
    let projection = &FieldProjection::new(parsers, fields.into(), None, LineMeasure::Length)
        .expect("the names are few and short");
    let query = ClassQuery {
        needed_values: &[],
        projection,
        chunks: &[0, 1],
        time_ns: Some(0..i64::MAX),
        is_measure_hidden: false,
    };
    let rows = Vec::from_iter((0..decoder.classify(block, &query)?.classes.len()).step_by(3));

    let mut lines = Vec::new();
    decoder.build_rows(block, &rows, &mut |found| lines.push(found.entry.text.to_vec()))?;
    Ok(lines)
}
