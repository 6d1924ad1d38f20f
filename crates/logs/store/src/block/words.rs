//! The keys by which a filter knows the words and addresses of a text. They are part of the format.
//!
//! ```text
//! SegFault       segfa egfau gfaul fault           5 letters in a row, unless all are hex digits
//! 10.0.4.17      .0.4.1  .0.4.17                   2 whole groups of an address, and the start of the next
//! 2001:db8::f3   :db8::f  :db8::f3
//! ```
//!
//! A key depends only on the bytes that it covers, so a text has all keys of its substrings. No key lies within a number,
//! a time of day or a hex id. The keys of a block are therefore those of its dictionary, and those across the *seams*
//! between a variable and its neighbours.

use crate::bloom::mix;

/// The keys of some texts.
#[derive(Debug, Default)]
pub(super) struct WordKeys {
    pub keys: foldhash::HashSet<u64>,
    /// Whether a text has one of [`FOLDED_TO_ASCII`].
    pub has_folded_letter: bool,
}

impl WordKeys {
    pub(super) fn add_text(&mut self, text: &[u8]) {
        self.add_letters(text);
        self.add_addresses(text);

        let has = |letter: &char| {
            memchr::memmem::find(text, letter.encode_utf8(&mut [0; 4]).as_bytes()).is_some()
        };
        self.has_folded_letter |= !text.is_ascii() && FOLDED_TO_ASCII.iter().any(has);
    }

    /// Adds the keys that begin before `seam` and end after it.
    #[inline]
    pub(super) fn add_seam(&mut self, line: &[u8], seam: usize) {
        let (before, after) = line.split_at(seam);
        let ([.., last], [first, ..]) = (before, after) else { return };
        let shared = class_of(*last) & class_of(*first);
        if shared != 0 {
            self.add_runs_across(line, seam, shared);
        }
    }

    /// `shared` has the classes of both bytes at the seam.
    #[inline(never)]
    fn add_runs_across(&mut self, line: &[u8], seam: usize, shared: u8) {
        let (before, after) = line.split_at(seam);
        let run_of = |class: u8, key_bytes: usize| {
            let belongs = |byte: &&u8| class_of(**byte) & class != 0;
            let start = seam - before.iter().rev().take(key_bytes - 1).take_while(belongs).count();
            &line[start..seam + after.iter().take(key_bytes - 1).take_while(belongs).count()]
        };
        if shared & LETTER != 0 {
            self.add_letters(run_of(LETTER, GRAM_BYTES));
        }
        if shared & IN_ADDRESS != 0 {
            self.add_addresses(run_of(IN_ADDRESS, ADDRESS_KEY_BYTES_MAX));
        }
    }

    fn add_letters(&mut self, text: &[u8]) {
        let mut gram = 0_u64;
        let mut letter_count = 0;
        let mut hex_count = 0;
        for &byte in text {
            gram =
                (gram << 8 | u64::from(byte.to_ascii_lowercase())) & ((1 << (8 * GRAM_BYTES)) - 1);
            letter_count = if class_of(byte) & LETTER == 0 { 0 } else { letter_count + 1 };
            hex_count = if class_of(byte) & IN_ADDRESS == 0 { 0 } else { hex_count + 1 };
            if letter_count >= GRAM_BYTES && hex_count < GRAM_BYTES {
                self.keys.insert(mix(gram));
            }
        }
    }

    fn add_addresses(&mut self, mut text: &[u8]) {
        let extend = |key: u64, byte: &u8| mix(key ^ u64::from(byte.to_ascii_lowercase()));
        while let Some(start) = text.iter().position(|byte| matches!(byte, b'.' | b':')) {
            if let Some([first, second, [separator, digits @ ..]]) = three_groups(&text[start..]) {
                let mut key = first.iter().chain(second).chain([separator]).fold(0, extend);
                for digit in digits {
                    key = extend(key, digit);
                    self.keys.insert(key);
                }
            }
            text = &text[start + 1..];
        }
    }
}

/// Returns the groups of an address that a text begins with, each with the separator before it.
fn three_groups(mut text: &[u8]) -> Option<[&[u8]; 3]> {
    let separator = *text.first()?;
    let mut take_group = || {
        let rest = text.strip_prefix(&[separator])?.iter();
        let digit_count = match separator {
            b'.' => rest.take(3).take_while(|byte| byte.is_ascii_digit()).count(),
            _ => rest.take(4).take_while(|byte| byte.is_ascii_hexdigit()).count(),
        };
        text.split_off(..=digit_count)
    };
    let groups = [take_group()?, take_group()?, take_group()?];

    // In `2026:13:55:36`, an access log would have new keys every second.
    let is_clock =
        groups[..2].iter().all(|group| matches!(group, [b':', b'0'..=b'5', b'0'..=b'9']));
    (!is_clock).then_some(groups)
}

#[inline]
fn class_of(byte: u8) -> u8 {
    CLASSES[usize::from(byte)]
}

/// The Kelvin sign and the long s, which `(?i)k` and `(?i)s` match.
pub(super) const FOLDED_TO_ASCII: [char; 2] = ['\u{212a}', '\u{17f}'];
const GRAM_BYTES: usize = 5;
const ADDRESS_KEY_BYTES_MAX: usize = ":ffff:ffff:ffff".len();
const LETTER: u8 = 1;
const IN_ADDRESS: u8 = 2;
const CLASSES: [u8; 256] = {
    let mut table = [0; 256];
    let mut byte = u8::MAX;
    while byte > 0 {
        table[byte as usize] = match byte.to_ascii_lowercase() {
            b'a'..=b'f' => LETTER | IN_ADDRESS,
            b'0'..=b'9' | b'.' | b':' => IN_ADDRESS,
            // The bytes of U+FFFD, which a parsed field has where its line has invalid UTF-8.
            0xef | 0xbf | 0xbd => 0,
            b'g'..=b'z' | 0x80.. => LETTER,
            _ => 0,
        };
        byte -= 1;
    }
    table
};
