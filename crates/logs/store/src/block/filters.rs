//! The two Bloom filters that rule out a block for a search: one of [`words`](super::words) and one of long
//! [`needles`](super::needles), such as ids.
//!
//! ```text
//! 1 if the block has a letter that case folding maps to ASCII, else 0 | bits        or nothing: any text may be there
//! ```
//!
//! They cover the lines, their metadata, and what a parser gets from JSON's escapes.

#![deny(clippy::indexing_slicing)]

use super::entries::RawEntries;
use super::needles;
use super::words::WordKeys;
use crate::bloom;
use foldhash::HashSet;
use memchr::memmem::Finder;
use strobe_log_syntax::json::unescape;
use strobe_wire::logs::EntryMarks;

/// The filters of a block: that of words, then that of ids.
#[derive(Debug, Default)]
pub(crate) struct BlockFilters(pub(crate) [Vec<u8>; 2]);

impl BlockFilters {
    /// `words` are those of the entries' texts and metadata, and `block_bytes` is the entries' encoded size.
    pub(super) fn new(entries: &RawEntries, mut words: WordKeys, block_bytes: usize) -> Self {
        // Gap markers pass every line filter, so a block with one must always be read.
        let is_gap = |flags: &u64| {
            u8::try_from(*flags).is_ok_and(|flags| EntryMarks::from_flags(flags).is_gap)
        };
        if entries.flags.iter().any(is_gap) {
            return Self::default();
        }

        let unescaped = unescaped_lines(entries);
        words.add_text(&unescaped);
        let ids = needles::keys_of(&[entries.texts.bytes(), &entries.metadata, &unescaped]);

        // Logs that compress very well still need room for their words.
        let bytes_min = BYTES_MIN.max(entries.texts.bytes().len() / TEXT_SHARE_DIVISOR);
        let build = |keys: HashSet<u64>, share_divisor: usize| {
            let bytes =
                (keys.len() * BITS_PER_KEY / 8 + 8).min(bytes_min.max(block_bytes / share_divisor));
            if bytes * 8 < keys.len() * BITS_PER_KEY_MIN {
                return Vec::new();
            }
            [vec![words.has_folded_letter.into()], bloom::build(keys, bytes)].concat()
        };
        Self([build(words.keys, WORDS_SHARE_DIVISOR), build(ids, IDS_SHARE_DIVISOR)])
    }
}

/// Returns the lines in which an escape such as `\u0041` may hide a part of a key, unescaped.
fn unescaped_lines(entries: &RawEntries) -> Vec<u8> {
    let escapes = Finder::new(br"\u");
    let hides_keys = |text: &[u8]| {
        let is_harmless =
            |code: &[u8]| HARMLESS_ESCAPES.iter().any(|start| code.starts_with(start.as_bytes()));
        escapes.find_iter(text).any(|start| !text.get(start + 2..).is_some_and(is_harmless))
    };

    let mut lines = Vec::new();
    if hides_keys(entries.texts.bytes()) {
        let mut buffer = Vec::new();
        for text in entries.texts.iter().filter(|text| hides_keys(text)) {
            lines.extend_from_slice(unescape(text, &mut buffer));
            lines.push(b'\n');
        }
    }
    lines
}

/// The common ones: control characters, and `"&'<=>`.
const HARMLESS_ESCAPES: [&str; 8] = ["000", "001", "0022", "0026", "0027", "003c", "003d", "003e"];
/// A key that is absent then passes one time in 60.
const BITS_PER_KEY: usize = 10;
/// It passes every other time, which still helps with a needle of several keys.
const BITS_PER_KEY_MIN: usize = 2;
/// A filter may take this part of its block's size.
const WORDS_SHARE_DIVISOR: usize = 10;
/// That gives random 32-digit ids 5 bits for each of their about 4 keys.
const IDS_SHARE_DIVISOR: usize = 6;
/// A filter may always take this part of the lines' size, or [`BYTES_MIN`].
const TEXT_SHARE_DIVISOR: usize = 2000;
const BYTES_MIN: usize = 64;

#[cfg(test)]
mod tests {
    use crate::block::search_keys::{FilterKind, SearchKeys};
    use crate::block::{BlockBuilder, BlockEncoding};
    use proptest::prelude::*;
    use strobe_wire::logs::LogEntry;

    fn builder_of(line: &str) -> BlockBuilder {
        let mut builder = BlockBuilder::new();
        builder.begin_chunk();
        builder.push(&LogEntry::new(0, line.as_bytes()));
        builder
    }

    /// Stored filters would hide lines if the keys changed.
    #[test]
    fn the_format_is_stable() {
        let line =
            "SegFault ошибка at 10.0.4.17 2001:db8::f3 trace=4bf92f3577b34da6a3ce929d0e0e4736";
        let filters = builder_of(line).finish_with_filters(BlockEncoding::Compact).filters;
        assert_eq!(filters.0.map(|filter| crc32c::crc32c(&filter)), [184_926_721, 1_823_933_069]);
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 3000, rng_seed: proptest::test_runner::RngSeed::Fixed(74), ..ProptestConfig::default() })]

        #[test]
        fn mining_finds_the_keys_of_every_substring(
            line in "([a-hA-H]{1,6}|[a-f]{4}[0-9]{8}[a-f]{4}|(\\.[0-9]{1,4}){1,4}|(:[0-9a-f]{0,4}){1,4}|1[0-9]:07:59|[ é_-]){1,10}",
            ends: [prop::sample::Index; 2],
        ) {
            let mut builder = builder_of(&line);
            builder.compact_block().unwrap();
            let mined = builder.take_words().keys;

            let [a, b] = ends.map(|end| end.index(line.len() + 1));
            for needle in [line.as_bytes(), line.as_bytes().get(a.min(b)..a.max(b)).unwrap()] {
                prop_assert!(SearchKeys::new(&needle.to_ascii_uppercase(), &[]).of_kind(FilterKind::Words).iter().all(|key| mined.contains(key)));
            }
        }
    }
}
