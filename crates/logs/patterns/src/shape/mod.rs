//! The shape of a line: its text with the header and all that looks like a value masked.
//!
//! [`structured`] finds the message of a JSON or logfmt line, [`header`] that of any other line, and [`message`] masks
//! it, with the help of [`values`]. The result depends on this one line only.

pub(crate) mod cache;
mod header;
mod message;
mod structured;
mod values;

use crate::id::stable_hash;
use crate::vocabulary::{WordKind, word_kind};
use crate::writer::{PatternWriter, SHAPE_BYTES_MAX, WILDCARD, contract, expand};
use header::{LineHeader, LineSeverity};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};

/// A line with `<_>` for its header and its values. Shapes are compared by their text.
///
/// A word with a digit is always inside a wildcard.
#[derive(Clone, Debug)]
pub struct LineShape {
    text: String,
    hash: u64,
    severity: LineSeverity,
    /// Whether the message is indented, at the start of the line or after its header.
    is_indented: bool,
}

impl LineShape {
    /// Masks a line, which may be any bytes. A record of several lines has the shape of its first.
    pub fn of(text: &[u8]) -> Self {
        let Some(record) = decode(text) else { return Self::from_text("<_>") };
        let mut writer = PatternWriter::new();
        let header = mask_record(&record, &mut writer);
        Self::new(expand(writer.as_str()), header)
    }

    /// Restores a shape from its [`text`](Self::text), such as one that another broker sent.
    pub fn from_text(text: &str) -> Self {
        if text.len() <= SHAPE_BYTES_MAX && !text.contains(WILDCARD) {
            return Self::new(text.to_owned(), LineHeader::default());
        }
        let mut writer = PatternWriter::new();
        writer.compact(&contract(text));
        Self::new(expand(writer.as_str()), LineHeader::default())
    }

    /// Returns the shape as a LogQL pattern, of at most [`SHAPE_BYTES_MAX`] bytes.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns a hash of the text that is the same in every process.
    pub fn hash64(&self) -> u64 {
        self.hash
    }

    /// Whether the line has a level of warning or worse, or a word such as `failed`.
    pub(crate) fn is_problem(&self) -> bool {
        self.severity == LineSeverity::Problem
            || words(&self.text).any(|word| word_kind(word) == WordKind::Trouble)
    }

    /// Makes the line [a problem](Self::is_problem), for a level that is not in its text.
    pub(crate) fn mark_problem(&mut self) {
        self.severity = LineSeverity::Problem;
    }

    pub(crate) fn is_indented(&self) -> bool {
        self.is_indented
    }

    fn new(text: String, header: LineHeader) -> Self {
        let LineHeader { severity, is_indented, .. } = header;
        Self { hash: stable_hash(text.as_bytes()), text, severity, is_indented }
    }
}

impl PartialEq for LineShape {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for LineShape {}

impl PartialOrd for LineShape {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for LineShape {
    fn cmp(&self, other: &Self) -> Ordering {
        self.text.cmp(&other.text)
    }
}

impl Hash for LineShape {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.hash);
    }
}

/// Returns the words of a pattern's text. A name such as `kube-proxy` is one word.
pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    let is_inner = |character: char| matches!(character, '_' | '-' | '\'');
    text.split(move |character: char| !character.is_alphabetic() && !is_inner(character))
        .map(move |word| word.trim_matches(is_inner))
        .filter(|word| !word.is_empty())
}

/// Returns the text with wildcards for invalid UTF-8, or `None` if it is binary data.
fn decode(bytes: &[u8]) -> Option<Cow<'_, str>> {
    let is_binary = |byte: &&u8| matches!(**byte, 0..=8 | 14..=26 | 28..=31);
    let head = bytes.get(..BINARY_PROBE_BYTES).unwrap_or(bytes);
    let control_count = head.iter().filter(is_binary).count();
    if let Ok(text) = str::from_utf8(bytes) {
        return (control_count * 4 <= head.len()).then_some(Cow::Borrowed(text));
    }

    // Text in a legacy encoding has invalid bytes too, but no control characters.
    if control_count > 0 {
        return None;
    }
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().first().map(|_| WILDCARD));
    }
    Some(Cow::Owned(text))
}

fn mask_record(record: &str, writer: &mut PatternWriter) -> LineHeader {
    let content =
        record.trim_start_matches(|it: char| it.is_ascii_whitespace() || it == '\u{feff}');
    if content.len() < record.len() {
        writer.variable();
    }
    let (first, rest) = content.split_at(content.find('\n').unwrap_or(content.len()));
    let mut header = mask_line(first, writer);
    header.is_indented |= record.starts_with([' ', '\t']);
    if rest.is_empty() {
        return header;
    }

    // All of Python's stack traces begin alike, also those after a message. The last line tells them apart.
    writer.variable();
    let mut captions = content.lines().take(2).map(str::trim_end);
    if captions.any(|line| line.ends_with("Traceback (most recent call last):")) {
        let last = rest.trim_end().rsplit('\n').next().unwrap_or_default();
        message::mask(last.trim_start(), writer);
        writer.variable();
    }
    header
}

fn mask_line(line: &str, writer: &mut PatternWriter) -> LineHeader {
    if let Some(severity) = structured::mask(line, writer) {
        return LineHeader { severity, ..LineHeader::default() };
    }
    let mut header = header::find(line);
    let text = header.mask(line, writer);
    let severity = if header.len > 0 { structured::mask(text, writer) } else { None };
    match severity {
        Some(severity) => header.severity = header.severity.max(severity),
        None => message::mask(text, writer),
    }
    header
}

const BINARY_PROBE_BYTES: usize = 256;
