//! The Bloom filters that rule out a block for a search: one of [`super::words`], one of long
//! [`super::needles`], such as ids, two of [`super::numbers`], and one of [`numbered_names`].
//!
//! ```text
//! 1 if the block has a letter that case folding maps to ASCII, else 0 | bits        or nothing: any text may be there
//! ```
//!
//! They cover the lines, their metadata, and what a parser gets from JSON's escapes.

#![deny(clippy::indexing_slicing)]

use super::entries::RawEntries;
use super::needles;
use super::numbered_names;
use super::numbers::NumberKeys;
use super::search_keys::FilterKind;
use super::words::WordKeys;
use crate::bloom;
use foldhash::HashSet;
use memchr::memmem::Finder;
use strobe_log_syntax::json::unescape;
use strobe_wire::logs::{EntryMarks, varint};

/// The filters of a block, in the order of [`FilterKind::ALL`].
#[derive(Debug, Default)]
pub(crate) struct BlockFilters(pub(crate) [Vec<u8>; FilterKind::ALL.len()]);

/// The size of the block that filters are made for.
#[derive(Clone, Copy)]
pub(super) struct EncodedSize {
    pub block_bytes: usize,
    /// What its layouts take of that.
    pub layout_bytes: usize,
}

impl BlockFilters {
    /// `words` are those of the entries' texts and metadata.
    pub(super) fn new(entries: &RawEntries, mut words: WordKeys, size: EncodedSize) -> Self {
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
            let bytes = (keys.len() * BITS_PER_KEY / 8 + 8)
                .min(bytes_min.max(size.block_bytes / share_divisor));
            if bytes * 8 < keys.len() * BITS_PER_KEY_MIN {
                return Vec::new();
            }
            [vec![words.has_folded_letter.into()], bloom::build(keys, bytes)].concat()
        };
        let texts = [entries.texts.bytes(), &unescaped, &metadata_lines(entries)];
        let [whole, grams] = number_filters(&texts, size);
        let names = numbered_name_filter(&texts, size);
        Self([
            build(words.keys, WORDS_SHARE_DIVISOR),
            build(ids, IDS_SHARE_DIVISOR),
            whole,
            grams,
            names,
        ])
    }
}

/// Returns each name and value of metadata as a line. In encoded metadata, the lengths around a value may look like digits.
fn metadata_lines(entries: &RawEntries) -> Vec<u8> {
    let mut lines = Vec::new();
    for mut metadata in entries.each_metadata().map(|metadata| metadata.0) {
        while let Some(text) = varint::take_bytes(&mut metadata) {
            lines.extend_from_slice(text);
            lines.push(b'\n');
        }
    }
    lines
}

fn numbered_name_filter(texts: &[&[u8]], size: EncodedSize) -> Vec<u8> {
    let mut keys = HashSet::default();
    texts.iter().for_each(|text| numbered_names::add_keys(text, &mut keys));
    let bits_max = 8 * BYTES_MIN.max(size.block_bytes / NAMES_SHARE_DIVISOR);
    number_filter((bits_max / keys.len().max(1)).min(NAME_BITS_PER_KEY), keys)
}

fn number_filter(bits_per_key: usize, keys: HashSet<u64>) -> Vec<u8> {
    if bits_per_key < NUMBER_BITS_PER_KEY_MIN {
        return Vec::new();
    }
    let bytes = keys.len() * bits_per_key / 8 + 2;
    [vec![0], bloom::build(keys, bytes)].concat()
}

/// Returns the filter of whole numbers and that of digits, which have one limit for both.
fn number_filters(texts: &[&[u8]], size: EncodedSize) -> [Vec<u8>; 2] {
    let mut keys = NumberKeys::default();
    texts.iter().for_each(|text| keys.add_text(text));

    let share = size.block_bytes.saturating_sub(size.layout_bytes) / NUMBERS_SHARE_DIVISOR;
    let bits_max = 8 * BYTES_MIN.max(share.saturating_sub(size.layout_bytes));
    let NumberKeys { whole, grams } = keys;
    let mut key_count = whole.len() + grams.len();
    // If they do not fit together, the smaller one gets all the room.
    if key_count * NUMBER_BITS_PER_KEY_MIN > bits_max {
        key_count = whole.len().min(grams.len());
    }
    let bits_per_key = (bits_max / key_count.max(1)).min(BITS_PER_KEY);
    [whole, grams].map(|keys| {
        if keys.len() > key_count { Vec::new() } else { number_filter(bits_per_key, keys) }
    })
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
/// For the filters of numbers together with the layouts.
const NUMBERS_SHARE_DIVISOR: usize = 10;
const NAMES_SHARE_DIVISOR: usize = 14;
/// A key that is absent then passes one time in 23.
const NAME_BITS_PER_KEY: usize = 7;
/// Most numbers have one key, which then passes one time in 4.
const NUMBER_BITS_PER_KEY_MIN: usize = 3;
/// A filter of words or ids may always take this part of the lines' size, or [`BYTES_MIN`].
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
        assert_eq!(
            filters.0.map(|filter| crc32c::crc32c(&filter))[..2],
            [184_926_721, 1_823_933_069]
        );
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
