//! The keys by which a filter knows a short number after a name. They are part of the format.
//!
//! ```text
//! /api/cart/77      art/77        4 letters or `/_-`, and a whole run of 1 to 4 digits that no letter follows
//! \/api\/cart\/77   art/77        JSON may escape a slash
//! web-17 user42     web-17 user42
//! ```
//!
//! Such a number is too common to be a key alone. A text has the keys of the values of its fields, not of all substrings.

#![deny(clippy::indexing_slicing)]

use super::numbers::{WINDOW_BYTES, byte_mask};
use crate::bloom::mix;
use foldhash::HashSet;

/// Adds the keys of a text.
pub(super) fn add_keys(text: &[u8], keys: &mut HashSet<u64>) {
    // Windows overlap by a name, so each digit is looked at once, with all of the name before it.
    for offset in (0..text.len()).step_by(WINDOW_BYTES - NAME_BYTES) {
        let window = text.get(offset..).unwrap_or_default();
        let names = byte_mask(window, |byte| is_name(byte) | (byte == b'\\'));
        let digits = byte_mask(window, |byte| byte.is_ascii_digit());
        let mut starts = (1..=NAME_BYTES).fold(digits, |starts, shift| starts & names << shift);
        while starts != 0 {
            keys.extend(key_at(text, offset + starts.trailing_zeros() as usize));
            starts &= starts - 1;
        }
    }
}

/// Returns the key of the run of digits that begins at `start`, if it has one.
fn key_at(text: &[u8], start: usize) -> Option<u64> {
    let (mut before, after) = text.split_at_checked(start)?;
    let digit_count =
        after.iter().take(DIGITS_MAX).take_while(|byte| byte.is_ascii_digit()).count();
    let (digits, rest) = after.split_at_checked(digit_count)?;
    if rest.first().is_some_and(u8::is_ascii_alphanumeric) {
        return None;
    }

    let mut name = [0; NAME_BYTES];
    for place in name.iter_mut().rev() {
        *place = *before.split_off_last().filter(|byte| is_name(**byte))?;
        if *place == b'/' {
            before = before.strip_suffix(b"\\").unwrap_or(before);
        }
    }
    // The ends of hex ids would fill the filter.
    let is_hex = name.iter().all(|&byte| byte.is_ascii_hexdigit() || byte == b'-');
    let bytes = name.iter().chain(digits).fold(0, |key, &byte| key << 8 | u64::from(byte));
    // In a filter, keys that differ by 1 or 2 share bits.
    (!is_hex).then(|| mix(bytes))
}

#[inline]
fn is_name(byte: u8) -> bool {
    ((byte | 0x20).wrapping_sub(b'a') < 26) | (byte == b'/') | (byte == b'_') | (byte == b'-')
}

const NAME_BYTES: usize = 4;
const DIGITS_MAX: usize = 4;
const _: () = assert!(NAME_BYTES + DIGITS_MAX <= size_of::<u64>());

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn keys_of(text: &str) -> HashSet<u64> {
        let mut keys = HashSet::default();
        add_keys(text.as_bytes(), &mut keys);
        keys
    }

    /// Stored filters would hide lines if the keys changed.
    #[test]
    fn the_keys_are_stable() {
        let keys = keys_of("/api/cart/77 web-1234 db-1 user12345 user4x dead-42 took 17");
        assert_eq!(keys, HashSet::from_iter([0x6172_742f_3737, 0x7765_622d_3132_3334].map(mix)));
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 3000, rng_seed: proptest::test_runner::RngSeed::Fixed(110), ..ProptestConfig::default() })]

        #[test]
        fn a_line_has_the_keys_of_its_values_at_any_offset(
            before in "[ -~]{0,130}",
            value in "([a-z/_-]{1,6}|[0-9]{1,5}|[ .:]){1,12}",
            escapes_slashes: bool,
        ) {
            let written = if escapes_slashes { value.replace('/', r"\/") } else { value.clone() };
            let line = format!(r#"{before}"{written}"}}"#);
            prop_assert!(keys_of(&line).is_superset(&keys_of(&value)));
        }
    }
}
