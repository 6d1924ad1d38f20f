//! The keys by which filters know numbers. They are part of the format.
//!
//! ```text
//! "user":77123,     77123                   a whole run of 5 to 7 digits, unless it touches a hex letter or follows a point
//! order 482139771   48213977 82139771       each 8 digits in a row
//! ```
//!
//! A text has the second kind of keys of all its substrings, and the first kind of the values of its fields.

#![deny(clippy::indexing_slicing)]

use foldhash::HashSet;
use std::ops::Range;

#[derive(Debug, Default)]
pub(super) struct NumberKeys {
    pub whole: HashSet<u64>,
    pub grams: HashSet<u64>,
}

impl NumberKeys {
    pub(super) fn add_text(&mut self, text: &[u8]) {
        // Most runs are short. Bit masks pass over them without a branch, which could not be predicted.
        let mut position = 0;
        while let Some(rest) = text.get(position..) {
            let digits = byte_mask(rest, |byte| byte.is_ascii_digit());
            let starts = (1..RUN_DIGITS_MIN).fold(digits, |starts, shift| starts & digits >> shift);
            if starts == 0 {
                position += WINDOW_BYTES - (RUN_DIGITS_MIN - 1);
                continue;
            }
            let start = position + starts.trailing_zeros() as usize;
            position =
                start + text.iter().skip(start).take_while(|byte| byte.is_ascii_digit()).count();
            self.add_run(text, start..position);
        }
    }

    fn add_run(&mut self, text: &[u8], run: Range<usize>) {
        let before = run.start.checked_sub(1).and_then(|place| text.get(place));
        let after = text.get(run.end);
        let digits = text.get(run).unwrap_or_default();
        if digits.len() >= GRAM_DIGITS {
            let grams = digits.windows(GRAM_DIGITS).filter_map(<[u8]>::first_chunk);
            self.grams.extend(grams.map(|gram| u64::from_le_bytes(*gram)));
        // Parts of ids and fractions would fill the filter, and nobody asks for them.
        } else if !matches!(before, Some(b'a'..=b'f' | b'.')) && !matches!(after, Some(b'a'..=b'f'))
        {
            self.whole.insert(digits.iter().fold(0, |key, &digit| key << 8 | u64::from(digit)));
        }
    }
}

/// Returns a bit for each of the first [`WINDOW_BYTES`] that passes a test. The text is padded with zeros.
#[inline]
pub(super) fn byte_mask(text: &[u8], test: impl Fn(u8) -> bool) -> u64 {
    let window: [u8; WINDOW_BYTES] = text
        .first_chunk()
        .copied()
        .unwrap_or_else(|| std::array::from_fn(|index| text.get(index).copied().unwrap_or(0)));
    let mut flags = [0; WINDOW_BYTES];
    for (flag, byte) in flags.iter_mut().zip(window) {
        *flag = u8::from(test(byte));
    }
    // The product has the lowest bits of the 8 bytes in its highest byte.
    flags.as_chunks().0.iter().rfold(0, |mask, bytes| {
        mask << 8 | u64::from_le_bytes(*bytes).wrapping_mul(0x0102_0408_1020_4080) >> 56
    })
}

pub(super) const WINDOW_BYTES: usize = 64;
const RUN_DIGITS_MIN: usize = 5;
const GRAM_DIGITS: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2000, rng_seed: proptest::test_runner::RngSeed::Fixed(88), ..ProptestConfig::default() })]

        #[test]
        fn runs_are_found_at_any_offset(text in "([0-9]{1,10}|[ ax.é]{1,30}){0,20}") {
            let mut expected = NumberKeys::default();
            for run in regex::Regex::new("[0-9]{5,}").unwrap().find_iter(&text) {
                expected.add_run(text.as_bytes(), run.range());
            }
            let mut found = NumberKeys::default();
            found.add_text(text.as_bytes());
            prop_assert_eq!(found.whole, expected.whole);
            prop_assert_eq!(found.grams, expected.grams);
        }
    }

    /// Stored filters would hide lines if the keys changed.
    #[test]
    fn the_keys_are_stable() {
        let mut keys = NumberKeys::default();
        keys.add_text(b"1234 u77123 0.55555 f66666 88888a 123456789");
        assert_eq!(keys.whole, HashSet::from_iter([0x37_3731_3233]));
        assert_eq!(keys.grams, HashSet::from_iter([0x3837_3635_3433_3231, 0x3938_3736_3534_3332]));
    }
}
