//! Text that knows which of its parts a rule's author has written. The rest was inserted from labels or queries.

use std::ops::Range;

/// A text with its authored parts. One that is made from a string has none.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct MarkedText {
    text: String,
    /// Byte ranges in order. None is empty, and no two touch.
    authored: Vec<Range<usize>>,
}

/// A part of a text that is all authored, or all inserted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TextPiece<'a> {
    pub(crate) text: &'a str,
    pub(crate) is_authored: bool,
}

impl MarkedText {
    pub(crate) fn as_str(&self) -> &str {
        &self.text
    }

    pub(crate) fn into_string(self) -> String {
        self.text
    }

    pub(crate) fn has_authored(&self) -> bool {
        !self.authored.is_empty()
    }

    pub(crate) fn push(&mut self, piece: TextPiece<'_>) {
        let start = self.text.len();
        self.text += piece.text;
        if !piece.is_authored || piece.text.is_empty() {
            return;
        }
        match self.authored.last_mut() {
            Some(last) if last.end == start => last.end = self.text.len(),
            _ => self.authored.push(start..self.text.len()),
        }
    }

    /// Returns the pieces in order. Authored and inserted ones take turns.
    pub(crate) fn pieces(&self) -> impl Iterator<Item = TextPiece<'_>> {
        let bounds = self.authored.iter().flat_map(|range| [range.start, range.end]);
        let starts = [0].into_iter().chain(bounds.clone());
        let ranges = starts.zip(bounds.chain([self.text.len()]));
        ranges.enumerate().filter_map(|(index, (start, end))| {
            let text = self.text.get(start..end).filter(|text| !text.is_empty())?;
            Some(TextPiece { text, is_authored: index % 2 == 1 })
        })
    }

    /// Returns each character as a piece.
    pub(crate) fn chars(&self) -> impl Iterator<Item = TextPiece<'_>> {
        self.pieces().flat_map(|piece| {
            piece.text.split_inclusive(|_| true).map(move |text| TextPiece { text, ..piece })
        })
    }

    /// Returns the text after an inserted `prefix`.
    pub(crate) fn after(&self, prefix: &str) -> Self {
        [TextPiece::inserted(prefix)].into_iter().chain(self.pieces()).collect()
    }

    pub(crate) fn trim(&self) -> Self {
        let start_count = self.text.chars().take_while(|next| next.is_whitespace()).count();
        self.chars().skip(start_count).take(self.text.trim().chars().count()).collect()
    }

    /// Returns the words with one space between them.
    pub(crate) fn to_one_line(&self) -> Self {
        let mut line = Self::default();
        for piece in self.chars() {
            if !piece.text.starts_with(|next: char| next.is_whitespace() || next.is_control()) {
                line.push(piece);
            } else if !line.text.ends_with(' ') {
                line.push(TextPiece { text: " ", ..piece });
            }
        }
        line.trim()
    }
}

impl<'a> TextPiece<'a> {
    pub(crate) fn authored(text: &'a str) -> Self {
        Self { text, is_authored: true }
    }

    pub(crate) fn inserted(text: &'a str) -> Self {
        Self { text, is_authored: false }
    }
}

impl From<String> for MarkedText {
    fn from(text: String) -> Self {
        Self { text, authored: Vec::new() }
    }
}

impl<'a> FromIterator<TextPiece<'a>> for MarkedText {
    fn from_iter<I: IntoIterator<Item = TextPiece<'a>>>(pieces: I) -> Self {
        let mut text = Self::default();
        pieces.into_iter().for_each(|piece| text.push(piece));
        text
    }
}
