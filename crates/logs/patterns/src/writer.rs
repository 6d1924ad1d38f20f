//! Builds the text of a pattern from literals and variables.
//!
//! Variables with only punctuation between them become one, so that a list of any length, an address with or without a
//! port, and a padded number all give the same text. A wildcard only ever replaces text, so the result matches the line.
//!
//! Inside this crate a wildcard is the one character [`WILDCARD`], which no literal contains. This is *compact* text.

/// Compact pattern text that is being written.
#[derive(Debug, Default)]
pub(crate) struct PatternWriter {
    text: String,
    /// Whether the text has reached its limit. It then ends with a wildcard, which takes the rest of the line.
    is_full: bool,
    /// The number of wildcards written, including those that were merged later.
    wildcard_count: usize,
}

impl PatternWriter {
    pub(crate) fn new() -> Self {
        Self { text: String::with_capacity(128), ..Self::default() }
    }

    pub(crate) fn clear(&mut self) {
        self.text.clear();
        self.is_full = false;
        self.wildcard_count = 0;
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.text
    }

    pub(crate) fn is_full(&self) -> bool {
        self.is_full
    }

    /// Appends text as it is.
    pub(crate) fn literal(&mut self, text: &str) {
        // Each wildcard grows by 2 bytes when it is expanded, and a last one must still fit.
        let expanded_len = self.text.len() + 2 * self.wildcard_count + text.len();
        if expanded_len + 2 * WILDCARD_TEXT.len() > SHAPE_BYTES_MAX {
            self.variable();
            self.is_full = true;
        }
        if !self.is_full {
            self.text.push_str(text);
        }
    }

    /// Appends a character that is not part of a word.
    pub(crate) fn punctuation(&mut self, character: char) {
        match character {
            WILDCARD => self.variable(),
            // Padding after a value depends on the value's width.
            ' ' if self.text.ends_with("\u{1} ") => {}
            ')' | ']' | '}' | '"' | '\'' if !self.is_full && self.close_group(character) => {}
            _ => self.literal(character.encode_utf8(&mut [0; 4])),
        }
    }

    /// Appends a wildcard, or extends the last one.
    pub(crate) fn variable(&mut self) {
        if self.is_full {
            return;
        }
        loop {
            let before = self.text.trim_end_matches(is_joiner);
            if before.ends_with(WILDCARD) {
                return self.text.truncate(before.len());
            }
            match before.as_bytes() {
                [.., open, WILDCARD_BYTE, close] if closer(*open) == Some(*close) => {
                    self.text.truncate(before.len() - 3);
                }
                _ => break,
            }
        }

        // Padding before a value depends on the value's width.
        let unpadded = self.text.trim_end_matches(' ');
        let is_attached = unpadded.is_empty() || unpadded.ends_with(['(', '[']);
        let len = unpadded.len() + usize::from(!is_attached);
        self.text.truncate(len.min(self.text.len()));
        self.text.push(WILDCARD);
        self.wildcard_count += 1;
    }

    /// Appends compact text.
    pub(crate) fn compact(&mut self, text: &str) {
        let mut rest = text;
        while let Some(character) = rest.chars().next() {
            let word_len = rest.bytes().take_while(u8::is_ascii_alphabetic).count();
            let (piece, after) = rest.split_at(word_len.max(character.len_utf8()));
            match word_len {
                0 => self.punctuation(character),
                _ => self.literal(piece),
            }
            rest = after;
        }
    }

    /// Merges brackets without words into the wildcard before them, as in `1024 (1 KiB)`. Returns whether it did.
    fn close_group(&mut self, close: char) -> bool {
        let inside = self.text.trim_end_matches(is_joiner);
        let inside = inside.strip_suffix(WILDCARD).unwrap_or(inside).trim_end_matches(is_joiner);
        let is_opener =
            |open: char| u8::try_from(open).ok().and_then(closer).map(char::from) == Some(close);
        let Some(before) = inside.strip_suffix(is_opener) else { return false };

        // A quote that follows a wildcard directly has closed another quotation.
        if matches!(close, '"' | '\'') && before.ends_with(WILDCARD) {
            return false;
        }

        let before = before.trim_end_matches(is_joiner);
        let follows_wildcard = before.ends_with(WILDCARD);
        if follows_wildcard {
            self.text.truncate(before.len());
        }
        follows_wildcard
    }
}

/// Returns compact text as LogQL writes it.
pub(crate) fn expand(compact: &str) -> String {
    compact.replace(WILDCARD, WILDCARD_TEXT)
}

/// Reverses [`expand`].
pub(crate) fn contract(text: &str) -> String {
    text.replace(WILDCARD_TEXT, "\u{1}")
}

/// Returns the character that closes a bracket or a quotation.
pub(crate) fn closer(open: u8) -> Option<u8> {
    match open {
        b'(' => Some(b')'),
        b'[' => Some(b']'),
        b'{' => Some(b'}'),
        b'"' | b'\'' => Some(open),
        _ => None,
    }
}

/// Whether a character may stand between the parts of one value.
fn is_joiner(character: char) -> bool {
    match character {
        '(' | ')' | '[' | ']' | '{' | '}' | '"' | '\'' => false,
        _ => character.is_ascii_punctuation() || character == ' ' || character == '\t',
    }
}

/// The longest text of a shape or a pattern. The rest of a longer line is one wildcard.
pub(crate) const SHAPE_BYTES_MAX: usize = 1024;
pub(crate) const WILDCARD: char = '\u{1}';
pub(crate) const WILDCARD_BYTE: u8 = 1;
const WILDCARD_TEXT: &str = "<_>";
