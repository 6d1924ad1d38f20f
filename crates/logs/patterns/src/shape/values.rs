//! Recognizes values by how programs print them. Each `_len` function looks at the start of its text.

use crate::writer::closer;

/// Returns the length of a word, a number, a name or a path, without punctuation at its end.
pub(super) fn token_len(text: &str) -> usize {
    let bytes = text.as_bytes();
    let mut len = 0;
    let mut end = 0;
    while let Some(byte) = bytes.get(len) {
        let next = bytes.get(len + 1).copied().unwrap_or(b' ');
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'_' => end = len + 1,
            b'.' if next == b'.' && bytes.get(len + 2) != Some(&b'/') => break,
            b'/' if end > 0 => end = len + 1,
            b'.' | b'-' | b'/' | b'@' | b'$' | b'+' | b'~' => {}
            b'\\' if next.is_ascii_alphanumeric() || next == b'\\' => {}
            // Letters of 2 bytes are those of alphabets, which separate words with spaces.
            0xc2..=0xdf if text.split_at(len).1.starts_with(char::is_alphabetic) => {
                len += 1;
                end = len + 1;
            }
            _ => break,
        }
        len += 1;
    }
    end
}

/// Whether a token is a value wherever it stands.
pub(super) fn is_value(token: &str) -> bool {
    let mut slash_count = 0;
    let mut is_hex = true;
    for byte in token.bytes() {
        match byte {
            b'0'..=b'9' | b'\\' => return true,
            b'/' => slash_count += 1,
            _ => {}
        }
        is_hex &= byte.is_ascii_hexdigit();
    }
    // `decade` and `facade` are the longest common words of hex digits.
    (is_hex && token.len() > 6)
        || slash_count > 1
        || token.trim_start_matches(['.', '~']).starts_with('/')
        || matches!(token, "null" | "NULL" | "nil" | "None" | "NaN" | "undefined" | "localhost")
}

/// Whether a word may be a byte or two of a hex dump.
pub(super) fn is_hex_group(word: &str) -> bool {
    matches!(word.len(), 2 | 4)
        && word.bytes().all(|byte| byte.is_ascii_hexdigit())
        && !matches!(word, "be" | "db" | "DB" | "fd" | "FD" | "dead" | "face" | "feed")
}

/// Whether a token is the name of a host, a file, a class or a mailbox.
pub(super) fn is_qualified_name(token: &str) -> bool {
    token.trim_start_matches(['.', '@']).contains(['.', '@']) && !is_exception(token)
}

pub(super) fn is_exception(token: &str) -> bool {
    token.ends_with("Exception") || token.ends_with("Error")
}

/// Whether a word is a unit that programs choose by the size of the number before it.
pub(super) fn is_scaled_unit(word: &str) -> bool {
    let word = word.strip_suffix("/s").unwrap_or(word);
    matches!(word, "ns" | "us" | "µs" | "ms" | "s" | "sec" | "secs" | "min" | "mins")
        || matches!(
            word.strip_suffix('s').unwrap_or(word),
            "byte" | "millisecond" | "second" | "minute" | "hour" | "day"
        )
        || matches!(
            word.as_bytes(),
            [b'B']
                | [b'k' | b'K' | b'M' | b'G' | b'T', b'B' | b'b']
                | [b'K' | b'M' | b'G' | b'T', b'i', b'B']
        )
}

/// Whether a word is the name of a month or a weekday, in full or in 3 letters.
pub(super) fn is_date_name(word: &str) -> bool {
    let word = word.strip_suffix(',').unwrap_or(word);
    word.len() >= 3
        && word.starts_with(|first: char| first.is_ascii_uppercase())
        && DATE_NAMES
            .iter()
            .any(|name| *name == word || (word.len() == 3 && name.starts_with(word)))
}

/// Whether a word can follow a time of day, as `CEST` and `PM` do.
pub(super) fn is_time_suffix(word: &str) -> bool {
    let is_zone = (3..=4).contains(&word.len())
        && word.ends_with('T')
        && word.bytes().all(|byte| byte.is_ascii_uppercase())
        && !is_http_method(word);
    is_zone || matches!(word, "UTC" | "AM" | "PM")
}

pub(super) fn is_http_method(word: &str) -> bool {
    matches!(word, "GET" | "POST" | "PUT" | "DELETE" | "HEAD" | "PATCH" | "OPTIONS" | "CONNECT")
}

/// Whether a text is a date or a Unix time, or contains a time of day.
pub(super) fn is_timestamp(text: &str) -> bool {
    let is_unix_time = || {
        let digits = text.split('.').next().unwrap_or_default();
        matches!(digits.len(), 10 | 13)
            && digits.starts_with(['1', '2'])
            && digits.parse::<u64>().is_ok()
    };
    match text.as_bytes() {
        [
            b'1' | b'2',
            b'0' | b'9',
            _,
            _,
            b'-' | b'/' | b'.',
            b'0' | b'1',
            _,
            b'-' | b'/' | b'.',
            b'0'..=b'3',
            _,
            ..,
        ] => true,
        _ => has_clock(text) || is_unix_time(),
    }
}

/// Whether a text contains a time of day with seconds.
fn has_clock(text: &str) -> bool {
    let mut parts = text.as_bytes().split(|byte| *byte == b':');
    let mut before = parts.next().unwrap_or_default();
    let mut has_hour_and_minute = false;
    for part in parts {
        if has_hour_and_minute && part.first().is_some_and(u8::is_ascii_digit) {
            return true;
        }
        has_hour_and_minute = before.last().is_some_and(u8::is_ascii_digit)
            && (1..=2).contains(&part.len())
            && part.iter().all(u8::is_ascii_digit);
        before = part;
    }
    false
}

/// Returns the length of a MAC or IPv6 address, some of whose groups may have no digit.
pub(super) fn hex_address_len(text: &str) -> Option<usize> {
    let len = text.bytes().take_while(|byte| byte.is_ascii_hexdigit() || *byte == b':').count();
    let (run, after) = text.split_at(len);
    let address = run.trim_end_matches(':');
    let is_address = address.matches(':').count() >= 5
        || (address.contains("::") && address.bytes().any(|byte| byte.is_ascii_digit()));
    (is_address && token_len(after) == 0).then_some(address.len())
}

/// Returns the length of a URL or a path with its query.
pub(super) fn location_len(text: &str) -> usize {
    let is_end = |it: char| it.is_whitespace() || it.is_control() || "\"'<>()[]{}|,;".contains(it);
    let location = text.split(is_end).next().unwrap_or_default();
    location.trim_end_matches(['.', ':', '\\']).len()
}

/// Returns the length of brackets with all that they contain, or `None` if they are not closed.
pub(super) fn balanced_len(text: &[u8]) -> Option<usize> {
    let open = *text.first()?;
    let close = closer(open)?;
    let mut depth = 0_usize;
    for index in memchr::memchr2_iter(open, close, text) {
        depth = if text[index] == open { depth + 1 } else { depth - 1 };
        if depth == 0 {
            return Some(index + 1);
        }
    }
    None
}

/// A text in quotes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Quotation<'a> {
    pub open: &'a str,
    pub content: &'a str,
    pub close: &'a str,
}

impl<'a> Quotation<'a> {
    /// Reads the quotation at the start of a text.
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let [open, close] = *QUOTES.iter().find(|[open, _]| text.starts_with(open))?;
        let rest = text.split_at(open.len()).1;
        // A quote that is escaped, or an apostrophe inside a word, closes nothing.
        let end = rest.match_indices(close).map(|(index, _)| index).find(|index| {
            let (before, after) = rest.split_at(*index);
            let backslash_count = before.bytes().rev().take_while(|byte| *byte == b'\\').count();
            let after = after.split_at(close.len()).1;
            backslash_count % 2 == 0 && !after.starts_with(char::is_alphanumeric)
        })?;
        Some(Self { open, content: rest.split_at(end).0, close })
    }

    pub(super) fn len(&self) -> usize {
        self.open.len() + self.content.len() + self.close.len()
    }
}

const QUOTES: [[&str; 2]; 6] =
    [["\"", "\""], ["'", "'"], ["\\\"", "\\\""], ["`", "`"], ["‘", "’"], ["“", "”"]];
const DATE_NAMES: [&str; 19] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
    "Monday",
    "Tuesday",
    "Wednesday",
    "Thursday",
    "Friday",
    "Saturday",
    "Sunday",
];
