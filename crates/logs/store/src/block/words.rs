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

/// A part of an address, such as `.0.4.` and `17`.
struct AddressTail<'a> {
    /// Whole groups, and the separators around them.
    groups: &'a [u8],
    /// Each start of these completes a key.
    digits: &'a [u8],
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
            if let Some(AddressTail { groups, digits }) = AddressTail::at_start_of(&text[start..]) {
                let mut key = groups.iter().fold(0, extend);
                for digit in digits {
                    key = extend(key, digit);
                    self.keys.insert(key);
                }
            }
            text = &text[start + 1..];
        }
    }
}

impl<'a> AddressTail<'a> {
    /// `text` begins with a separator.
    fn at_start_of(text: &'a [u8]) -> Option<Self> {
        let (&separator, mut rest) = text.split_first()?;
        let count_digits = |group: &[u8]| match separator {
            b'.' => group.iter().take(3).take_while(|byte| byte.is_ascii_digit()).count(),
            _ => group.iter().take(4).take_while(|byte| byte.is_ascii_hexdigit()).count(),
        };

        // With `2026:13:55:36`, an access log would have new keys every second. A MAC address has more groups.
        let is_like_clock = matches!(
            text,
            [b':', b'0'..=b'2', b'0'..=b'9', b':', b'0'..=b'5', b'0'..=b'9', b':', ..]
        );
        for _ in 0..if is_like_clock { 3 } else { 2 } {
            rest = rest[count_digits(rest)..].strip_prefix(&[separator])?;
        }
        Some(Self { groups: &text[..text.len() - rest.len()], digits: &rest[..count_digits(rest)] })
    }
}

#[inline]
fn class_of(byte: u8) -> u8 {
    CLASSES[usize::from(byte)]
}

/// The Kelvin sign and the long s, which `(?i)k` and `(?i)s` match.
pub(super) const FOLDED_TO_ASCII: [char; 2] = ['\u{212a}', '\u{17f}'];
const GRAM_BYTES: usize = 5;
const ADDRESS_KEY_BYTES_MAX: usize = ":23:59:ffff:ffff".len();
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
