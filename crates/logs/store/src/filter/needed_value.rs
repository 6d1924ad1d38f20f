//! Rules out a line that cannot have the value which a label filter asks for. That is cheaper than any parsing.

use crate::stream::LogStream;
use memchr::memmem::Finder;
use strobe_wire::logs::LogEntry;

#[derive(Clone, Debug)]
pub(crate) struct NeededValue {
    labels: Vec<String>,
    any_of: Vec<Finder<'static>>,
    /// A part of each value that is in no variable of a template, if all have one.
    fixed_texts: Option<Vec<Finder<'static>>>,
}

impl NeededValue {
    pub(super) fn new(labels: Vec<String>, any_of: &[&[u8]]) -> Self {
        let finder = |text: &[u8]| Finder::new(text).into_owned();
        let longest_run = |value: &&[u8]| {
            finder(literal_runs(value).max_by_key(|run| run.len()).unwrap_or_default())
        };
        Self {
            labels,
            any_of: any_of.iter().map(longest_run).collect(),
            fixed_texts: any_of.iter().map(|value| fixed_text(value).map(finder)).collect(),
        }
    }

    #[inline]
    pub(crate) fn may_be_in(&self, stream: &LogStream, entry: &LogEntry<'_>) -> bool {
        let is_in = |bytes: &[u8]| self.any_of.iter().any(|value| value.find(bytes).is_some());
        entry.marks.is_gap
            || is_in(entry.text)
            || is_in(entry.metadata.0)
            || memchr::memchr(b'\\', entry.text).is_some()
            || self.may_be_label_of(stream)
    }

    pub(crate) fn may_be_label_of(&self, stream: &LogStream) -> bool {
        stream.labels.iter().any(|label| self.labels.contains(&label.name))
    }

    /// Returns texts of which a line without escapes has one in its template, if it has the value.
    pub(crate) fn fixed_texts(&self) -> Option<&[Finder<'static>]> {
        self.fixed_texts.as_deref()
    }
}

/// Returns the parts of a value that its line has too. A parser may have put any other character in the place of invalid UTF-8.
fn literal_runs(value: &[u8]) -> impl Iterator<Item = &[u8]> {
    value.split(|byte| !byte.is_ascii_graphic())
}

/// Returns the longest part of a value that has a letter, and touches no word with a digit. Only such words have variables.
fn fixed_text(value: &[u8]) -> Option<&[u8]> {
    let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || b"-._".contains(byte);
    let mut parts = Vec::new();
    for run in literal_runs(value) {
        let mut start = 0;
        let mut end = 0;
        for piece in run.chunk_by(|left, right| is_word(left) == is_word(right)) {
            if piece.iter().any(u8::is_ascii_digit) {
                parts.push(&run[start..end]);
                start = end + piece.len();
            }
            end += piece.len();
        }
        parts.push(&run[start..]);
    }
    // Punctuation alone may be inside a time of day.
    parts.retain(|part| part.iter().any(u8::is_ascii_alphabetic));
    parts.into_iter().max_by_key(|part| part.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fixed_text_leaves_out_all_that_may_be_a_variable() {
        for (value, expected) in [
            ("/api/cart/77", Some("/api/cart/")),
            ("slow query", Some("query")),
            ("web-1.example.org:http", Some(":http")),
            ("user42", None),
            ("12:00:01,250", None),
            ("", None),
        ] {
            assert_eq!(fixed_text(value.as_bytes()), expected.map(str::as_bytes), "{value}");
        }
    }
}
