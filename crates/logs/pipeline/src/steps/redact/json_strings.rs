//! The strings of a JSON line. A key within one of them has its value there too, even if that is not closed.

use std::cell::OnceCell;

#[derive(Debug)]
pub(super) struct JsonStrings<'a> {
    text: &'a [u8],
    /// Where strings open and close. Most lines have no secret, and are never parsed.
    quotes: OnceCell<Vec<usize>>,
}

impl<'a> JsonStrings<'a> {
    pub(super) fn new(text: &'a [u8]) -> Self {
        Self { text, quotes: OnceCell::new() }
    }

    /// Searches the text up to the end of the string that `at` is in, or else all of it.
    pub(super) fn find_within<T>(&self, at: usize, find: impl Fn(&[u8]) -> Option<T>) -> Option<T> {
        if self.quotes.get().is_none() {
            find(self.text)?;
        }
        let quotes = self.quotes.get_or_init(|| find_quotes(self.text));
        let next = quotes.partition_point(|&quote| quote < at);
        let end = quotes.get(next).filter(|_| next % 2 == 1);
        find(end.and_then(|&end| self.text.get(..end)).unwrap_or(self.text))
    }
}

/// Finds none in malformed JSON, where a quote may be a part of the secret.
fn find_quotes(text: &[u8]) -> Vec<usize> {
    let is_unescaped = |&at: &usize| {
        text.iter().take(at).rev().take_while(|&&byte| byte == b'\\').count().is_multiple_of(2)
    };
    let quotes: Vec<usize> = memchr::memchr_iter(b'"', text).filter(is_unescaped).collect();
    let is_delimited = |pair: &[usize]| {
        let &[open, close] = pair else { return false };
        text.split_at(open).0.trim_ascii_end().last().is_some_and(|it| b"{[,:".contains(it))
            && text
                .split_at(close + 1)
                .1
                .trim_ascii_start()
                .first()
                .is_some_and(|it| b"}],:".contains(it))
    };
    if matches!(text.trim_ascii(), [b'{', b'"' | b' ', .., b'}'])
        && quotes.chunks(2).all(is_delimited)
    {
        quotes
    } else {
        Vec::new()
    }
}
