//! Blocks return what was put in, filter as a test of each line would, and survive damage.
//!
//! `STROBE_BLOCK_SEEDS=100000` runs a longer search.

mod samples;

use samples::{START_NS, SampleEntry, SampleRandom};
use strobe_wire::random::SeededRandom;

use super::decoder::BlockError;
use super::*;
use crate::filter::{LineCondition, LineFilter, LineTest};

#[derive(PartialEq, Eq, Debug)]
struct SampleResult {
    chunk: u32,
    offset: u64,
    entry: SampleEntry,
}

#[test]
fn filtered_scan_equals_filtering_the_entries() {
    let mut decoder = BlockDecoder::default();
    let mut builder = BlockBuilder::new();
    for seed in 0..seeds() {
        let mut random = SampleRandom(SeededRandom::new(seed));
        let chunks = random.chunks();
        let entries: Vec<_> = chunks.iter().flatten().collect();
        let blocks = both_formats(&mut builder, &chunks);

        for round in 0..8 {
            let conditions = if round == 0 { Vec::new() } else { random.conditions(&entries) };
            let filter = LineFilter::new(&conditions).unwrap();
            let selected: Vec<u32> =
                (0..4).filter(|_| round < 5 || random.0.index(2) == 0).collect();
            let mut query = BlockQuery { chunks: &selected, ..everything(&filter) };
            if round % 3 == 2 {
                query.content = EntryContent::NoText;
            }
            if let Some(entry) = entries.get(random.0.index(200)).filter(|_| round > 5) {
                query.time_ns.start = entry.time_ns;
            }

            for block in &blocks {
                let found = scan(&mut decoder, block, &query).unwrap();
                let is_equal = found == expected(&chunks, &query);
                assert!(is_equal, "seed {seed}, format {}, {conditions:?}", block[0]);
            }
        }
    }
}

#[test]
fn damaged_blocks_do_not_panic() {
    let mut decoder = BlockDecoder::default();
    let filters = [LineFilter::default(), regex_filter("(?i)e.*1")];
    for seed in 0..seeds() / 4 {
        let mut random = SampleRandom(SeededRandom::new(seed));
        let mut chunks = random.chunks();
        chunks[0].push(SampleEntry::line(1, "never empty"));
        for block in both_formats(&mut BlockBuilder::new(), &chunks) {
            let cut = &block[..random.0.index(block.len())];
            let outcome = decoder.scan(cut, &everything(&filters[0]), &mut |_| {});
            assert_eq!(outcome, Err(BlockError::Damaged), "seed {seed}");

            for filter in filters.iter().cycle().take(20) {
                let mut damaged = block.clone();
                damaged[random.0.index(block.len())] = random.0.byte();
                let _ = decoder.scan(&damaged, &everything(filter), &mut |_| {});
            }
        }
    }
}

#[test]
fn unknown_format_is_named() {
    let outcome = scan(&mut BlockDecoder::default(), &[9, 0], &everything(&LineFilter::default()));
    assert_eq!(outcome, Err(BlockError::UnknownFormat(9)));
}

/// The files hold the released formats. Never write them again: add files for a new format.
#[test]
fn released_blocks_stay_readable() {
    let filter = LineFilter::default();
    let query = everything(&filter);
    for name in ["plain", "compact"] {
        let path =
            format!("{}/../../../tests/fuzz/seeds/log_block/{name}", env!("CARGO_MANIFEST_DIR"));
        let found = scan(&mut BlockDecoder::default(), &std::fs::read(path).unwrap(), &query);
        assert!(found.unwrap() == expected(&samples::fixture(), &query), "{name}");
    }
}

/// A scan that reached the missing last byte would fail.
#[test]
fn search_without_matches_does_not_read_the_columns() {
    let [compact, _] = both_formats(&mut BlockBuilder::new(), &samples::fixture()[..1]);
    let is_skipped = |pattern| {
        let cut = &compact[..compact.len() - 1];
        scan(&mut BlockDecoder::default(), cut, &everything(&regex_filter(pattern))).is_ok()
    };

    for pattern in
        ["timeout", "(?i)timeout", "took.*never", "0123456789abcdef", "status x", "ms, user"]
    {
        assert!(is_skipped(pattern), "{pattern}");
    }
    for pattern in ["took", "(?i)TOOK", "status 404", "\\w+"] {
        assert!(!is_skipped(pattern), "{pattern}");
    }
}

#[test]
fn predictable_parts_cost_almost_nothing() {
    let size = |unit_ns: i64, make: &dyn Fn(i64) -> SampleEntry| {
        let mut random = SampleRandom(SeededRandom::new(1));
        let times = (0..2000).map(|index| index * 256 + i64::from(random.0.byte()));
        let entries = times.map(|time| make(START_NS + time * unit_ns)).collect();
        both_formats(&mut BlockBuilder::new(), &[entries])[0].len()
    };
    let bare = |time_ns| SampleEntry::line(time_ns, "ready");
    let with_clock =
        |time_ns| SampleEntry::line(time_ns, samples::clock(time_ns + 3_600_000_000_000));
    let with_fields =
        |time_ns| bare(time_ns).with_field("unit", "a.service").with_field("pid", "7");

    let nanoseconds = size(1, &bare);
    assert!(size(0, &bare) < 150, "equal times");
    assert!(size(1_000_000, &bare) < nanoseconds + 50, "milliseconds");
    assert!(size(1_000_000, &with_clock) < nanoseconds + 50, "the time in the text");
    assert!(size(1, &with_fields) < nanoseconds + 50, "repeated metadata");
}

#[test]
fn compact_encoding_keeps_the_smaller_format() {
    let format = |chunks: &[Vec<SampleEntry>]| {
        let mut builder = BlockBuilder::new();
        fill(&mut builder, chunks);
        let block = builder.finish(BlockEncoding::Compact);
        block[0]
    };
    assert_eq!(format(&samples::fixture()), compact::FORMAT);
    assert_eq!(format(&[vec![SampleEntry::line(1, "1 a2b3 4.5 6:7")]]), plain::FORMAT);
}

#[test]
fn malformed_metadata_and_the_longest_line_come_back() {
    let longest = vec![SampleEntry::line(1, "1 ".repeat(128 << 10))];
    let padded_length =
        SampleEntry { metadata: vec![0x81, 0, b'a', 0], ..SampleEntry::line(1, "") };
    let filter = LineFilter::default();
    for chunks in [[longest], [vec![padded_length; 50]]] {
        let mut builder = BlockBuilder::new();
        fill(&mut builder, &chunks);
        let block =
            builder.compact_block().unwrap_or_else(|| builder.finish(BlockEncoding::Compact));
        let found = scan(&mut BlockDecoder::default(), &block, &everything(&filter)).unwrap();
        assert!(found == expected(&chunks, &everything(&filter)));
    }
}

#[test]
fn invalid_regex_is_named() {
    let any_of = vec![LineTest::Regex("a(".into())];
    let error = LineFilter::new(&[LineCondition { any_of, is_negated: false }]).unwrap_err();
    assert!(error.to_string().starts_with("invalid regular expression \"a(\""), "{error}");
}

fn seeds() -> u64 {
    std::env::var("STROBE_BLOCK_SEEDS").map_or(200, |count| count.parse().unwrap())
}

fn fill(builder: &mut BlockBuilder, chunks: &[Vec<SampleEntry>]) {
    for chunk in chunks {
        builder.begin_chunk();
        chunk.iter().for_each(|entry| builder.push(&entry.as_entry()));
    }
}

fn both_formats(builder: &mut BlockBuilder, chunks: &[Vec<SampleEntry>]) -> [Vec<u8>; 2] {
    fill(builder, chunks);
    [builder.compact_block().unwrap(), builder.finish(BlockEncoding::Plain)]
}

fn regex_filter(pattern: &str) -> LineFilter {
    let any_of = vec![LineTest::Regex(pattern.into())];
    LineFilter::new(&[LineCondition { any_of, is_negated: false }]).unwrap()
}

fn everything(filter: &LineFilter) -> BlockQuery<'_> {
    let content = EntryContent::Full;
    BlockQuery { filter, chunks: &[0, 1, 2, 3], time_ns: i64::MIN..i64::MAX, content }
}

fn scan(
    decoder: &mut BlockDecoder,
    block: &[u8],
    query: &BlockQuery<'_>,
) -> Result<Vec<SampleResult>, BlockError> {
    let mut found = Vec::new();
    decoder.scan(block, query, &mut |BlockEntry { chunk, offset, entry }| {
        found.push(SampleResult { chunk, offset, entry: SampleEntry::of(&entry) });
    })?;
    Ok(found)
}

fn expected(chunks: &[Vec<SampleEntry>], query: &BlockQuery<'_>) -> Vec<SampleResult> {
    let mut results = Vec::new();
    for (chunk, entries) in (0..).zip(chunks).filter(|(chunk, _)| query.chunks.contains(chunk)) {
        let mut offset = 0_u64;
        for mut entry in entries.iter().cloned() {
            let span = entry.span;
            let passes = entry.as_entry().marks.is_gap || query.filter.matches(&entry.text);
            if passes && query.time_ns.contains(&entry.time_ns) {
                if query.content == EntryContent::NoText {
                    entry.text.clear();
                }
                results.push(SampleResult { chunk, offset, entry });
            }
            offset = offset.wrapping_add(span);
        }
    }
    results
}
