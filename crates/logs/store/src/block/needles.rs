//! The keys by which a filter knows long substrings, such as ids.
//!
//! A *run* is a stretch of `[0-9A-Za-z_-]`. Each 16 consecutive bytes of a run give one key: the smallest hash of their 9
//! 8-grams, without regard to case. The keys of a needle are therefore among those of any text that contains it, and
//! neighbouring windows mostly share theirs. The hashes are part of the format.
//!
//! Release 95470830 put a filter of them in front of each block. That format is only read:
//!
//! ```text
//! 3 | length of the filter, u32 LE | its CRC32C, u32 LE | filter | a block of another format
//! ```

#![deny(clippy::indexing_slicing)]

use crate::bloom::{self, mix};

/// A filter in front of a block, whose checksum was right.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NeedleFilter<'a>(&'a [u8]);

impl<'a> NeedleFilter<'a> {
    /// Returns where the filter of a block ends, given at least its [`HEADER_BYTES`].
    pub(crate) fn end(block: &[u8]) -> Option<usize> {
        let length = u32::from_le_bytes(*block.strip_prefix(&[FORMAT])?.first_chunk()?);
        HEADER_BYTES.checked_add(length as usize)
    }

    /// Returns `None` if the block has no filter, or a damaged one.
    pub(crate) fn of(block: &'a [u8]) -> Option<Self> {
        let (checksum, bits) =
            block.get(HEADER_BYTES - 4..Self::end(block)?)?.split_first_chunk()?;
        (crc32c::crc32c(bits) == u32::from_le_bytes(*checksum)).then_some(Self(bits))
    }

    pub(crate) fn may_have(self, keys: &[u64]) -> bool {
        keys.iter().all(|key| bloom::may_have(self.0, *key))
    }
}

pub(super) fn keys_of(texts: &[&[u8]]) -> foldhash::HashSet<u64> {
    let mut runs = foldhash::HashSet::default();
    texts.iter().for_each(|text| visit_runs(text, |run| _ = runs.insert(run)));
    let mut keys = foldhash::HashSet::default();
    runs.into_iter().for_each(|run| visit_keys(run, |key| _ = keys.insert(key)));
    keys
}

/// Visits the runs that are long enough. Most bytes between them are never read.
fn visit_runs<'t>(mut text: &'t [u8], mut visit: impl FnMut(&'t [u8])) {
    let is_outside = |byte: &u8| IS_OUTSIDE.get(usize::from(*byte)) == Some(&true);
    while let Some((window, rest)) = text.split_first_chunk::<WINDOW_BYTES>() {
        let last = window.iter().rposition(is_outside).unwrap_or_else(|| {
            let length = WINDOW_BYTES + rest.iter().position(is_outside).unwrap_or(rest.len());
            visit(text.split_at(length).0);
            length - 1
        });
        text = text.split_at(last + 1).1;
    }
}

fn visit_keys(run: &[u8], mut visit: impl FnMut(u64)) {
    let mut hashes = [0; WINDOW_BYTES - 7];
    let mut last = None;
    for (index, gram) in run.windows(8).filter_map(<[u8]>::first_chunk).enumerate() {
        hashes.copy_within(1.., 0);
        let [.., newest] = &mut hashes;
        *newest = mix(u64::from_le_bytes(*gram) | LOWER_CASE);

        let key = hashes.into_iter().fold(u64::MAX, u64::min);
        if index + 1 >= hashes.len() && last.replace(key) != Some(key) {
            visit(key);
        }
    }
}

const FORMAT: u8 = 3;
pub(crate) const HEADER_BYTES: usize = 9;
const WINDOW_BYTES: usize = 16;
const LOWER_CASE: u64 = u64::from_le_bytes([0x20; 8]);
#[expect(clippy::indexing_slicing, reason = "checked at compile time")]
const IS_OUTSIDE: [bool; 256] = {
    let mut table = [true; 256];
    let mut byte = 0_u8;
    while byte.is_ascii() {
        table[byte as usize] = !(byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-');
        byte += 1;
    }
    table
};

#[cfg(test)]
mod tests {
    use super::*;

    const RELEASED: [u8; 19] =
        [3, 10, 0, 0, 0, 252, 222, 180, 120, 16, 129, 5, 0, 19, 0, 33, 2, 8, 0];

    /// Stored filters would hide lines if the hashes changed.
    #[test]
    fn the_format_is_stable() {
        let line = b"trace=4bf92f3577b34da6A3CE929d0e0e-47_6 ok";
        let filter = NeedleFilter::of(&RELEASED).unwrap();
        assert_eq!(filter.0, bloom::build(keys_of(&[line]), 10));
        assert!(filter.may_have(&Vec::from_iter(keys_of(&[line]))));
    }

    #[test]
    fn a_damaged_filter_is_not_used() {
        let block = [&RELEASED[..], &[1; 200]].concat();
        assert!(NeedleFilter::of(&block).is_some());
        for bit in 0..8 * NeedleFilter::end(&block).unwrap() {
            let mut damaged = block.clone();
            *damaged.get_mut(bit / 8).unwrap() ^= 1 << (bit % 8);
            assert!(NeedleFilter::of(&damaged).is_none());
        }
    }
}
