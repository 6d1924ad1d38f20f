//! The labels of one line while a pipeline works on it.
//!
//! The stream's labels are borrowed, and hidden when a stage removes or replaces them. All others
//! are ranges of one reusable string. No name is visible twice.

use std::fmt::Display;
use std::ops::Range;
use strobe_log_store::usual_level;
use strobe_wire::logs::{LogEntry, LogLabel};

/// Where a label comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LabelCategory {
    /// The stream.
    Stream,
    /// The entry's structured metadata, level or marks.
    Metadata,
    /// A stage.
    Parsed,
}

/// One label of a processed line.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LineLabel<'a> {
    /// The name.
    pub name: &'a str,
    /// The value.
    pub value: &'a str,
    /// Where it comes from.
    pub category: LabelCategory,
}

/// The labels that a query reads. Parsers skip all others.
#[derive(Clone, Debug)]
pub(super) enum LabelDemand {
    All,
    Only(Vec<String>),
}

/// What a processor keeps between lines.
#[derive(Debug, Default)]
pub(super) struct LabelBuffer {
    text: String,
    fields: Vec<LabelField>,
    /// Indexes of the stream's labels.
    hidden: Vec<usize>,
    renamed: String,
    /// Where the sender's `detected_level` is, if it has been replaced by its usual spelling.
    given_level: Option<Range<usize>>,
    /// A query asked for lines with the current error.
    pub is_error_accepted: bool,
}

#[derive(Debug)]
struct LabelField {
    name: Range<usize>,
    value: Range<usize>,
    category: LabelCategory,
}

pub(super) struct LineLabels<'a> {
    pub stream: &'a [LogLabel],
    pub buffer: &'a mut LabelBuffer,
    pub demand: &'a LabelDemand,
}

impl LabelDemand {
    pub(super) fn add(&mut self, name: &str) {
        let Self::Only(names) = self else { return };
        // Whether `a_extracted` exists depends on `a`.
        let bases = std::iter::successors(Some(name), |name| name.strip_suffix(CLASH_SUFFIX));
        for name in bases.take(3) {
            if !names.iter().any(|known| known == name) {
                names.push(name.to_owned());
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        matches!(self, Self::Only(names) if names.is_empty())
    }

    pub(super) fn includes(&self, name: &[u8]) -> bool {
        match self {
            Self::All => true,
            Self::Only(names) => names.iter().any(|known| known.as_bytes() == name),
        }
    }
}

impl LabelBuffer {
    /// Returns the visible labels, sorted by name if [`LineLabels::sort`] was the last change.
    pub(super) fn iter<'a>(
        &'a self,
        stream: &'a [LogLabel],
    ) -> impl Iterator<Item = LineLabel<'a>> {
        let visible = stream.iter().enumerate().filter(|(index, _)| !self.hidden.contains(index));
        let mut of_stream = visible.map(|(_, label)| stream_label(label)).peekable();
        let mut others = self.fields.iter().map(|field| field.label(&self.text)).peekable();
        std::iter::from_fn(move || match (of_stream.peek(), others.peek()) {
            (Some(left), Some(right)) if left.name > right.name => others.next(),
            _ => of_stream.next().or_else(|| others.next()),
        })
    }

    pub(super) fn has_stream_unchanged(&self) -> bool {
        self.hidden.is_empty()
    }

    pub(super) fn error(&self) -> Option<&str> {
        self.field(ERROR).map(|field| field.label(&self.text).value)
    }

    fn field(&self, name: &str) -> Option<&LabelField> {
        self.fields.iter().find(|field| field.has_name(name, &self.text))
    }

    fn remove_field(&mut self, name: &str) {
        self.fields.retain(|field| !field.has_name(name, &self.text));
    }

    fn push(&mut self, name: &str, value: &[u8], category: LabelCategory) {
        let start = self.text.len();
        self.text.push_str(name);
        let middle = self.text.len();
        match str::from_utf8(value) {
            Ok(value) => self.text.push_str(value),
            Err(_) => self.text.push_str(&String::from_utf8_lossy(value)),
        }
        let value = middle..self.text.len();
        self.fields.push(LabelField { name: start..middle, value, category });
    }
}

impl LabelField {
    fn has_name(&self, name: &str, text: &str) -> bool {
        self.name.len() == name.len()
            && text.as_bytes().get(self.name.clone()) == Some(name.as_bytes())
    }

    fn label<'a>(&self, text: &'a str) -> LineLabel<'a> {
        let part = |range: &Range<usize>| text.get(range.clone()).unwrap_or_default();
        LineLabel { name: part(&self.name), value: part(&self.value), category: self.category }
    }
}

impl LineLabels<'_> {
    /// Begins a line with its structured metadata.
    pub(super) fn reset(&mut self, entry: &LogEntry<'_>) {
        self.buffer.text.clear();
        self.buffer.fields.clear();
        self.buffer.hidden.clear();
        self.buffer.is_error_accepted = false;

        for field in entry.metadata.fields() {
            if self.demand.includes(field.name.as_bytes()) {
                self.add(field.name, field.value.as_bytes(), LabelCategory::Metadata);
            }
        }
        // A level that the sender gave as a label or as metadata takes precedence.
        self.buffer.given_level = None;
        if self.demand.includes(DETECTED_LEVEL.as_bytes()) {
            match self.value(DETECTED_LEVEL) {
                "" => self.replace(
                    DETECTED_LEVEL,
                    entry.level.name().as_bytes(),
                    LabelCategory::Metadata,
                ),
                given => usual_level(given)
                    .filter(|usual| *usual != given)
                    .into_iter()
                    .for_each(|usual| self.respell_level(usual)),
            }
        }
        for (name, is_set) in [
            ("strobe_gap", entry.marks.is_gap),
            ("strobe_restamped", entry.marks.is_restamped),
            ("strobe_truncated", entry.marks.is_truncated),
        ] {
            if is_set {
                self.replace(name, b"true", LabelCategory::Metadata);
            }
        }
    }

    /// Returns a label's value, which is empty if there is no such label.
    pub(super) fn value(&self, name: &str) -> &str {
        if let Some(field) = self.buffer.field(name) {
            return field.label(&self.buffer.text).value;
        }
        let index = self.stream_index(name).filter(|index| !self.buffer.hidden.contains(index));
        index.and_then(|index| self.stream.get(index)).map_or("", |label| &label.value)
    }

    /// Returns a label as the sender wrote it, if queries see another spelling.
    pub(super) fn given_spelling(&self, name: &str) -> Option<&str> {
        let given = self.buffer.given_level.clone().filter(|_| name == DETECTED_LEVEL)?;
        self.buffer.field(name).filter(|field| field.category == LabelCategory::Metadata)?;
        self.buffer.text.get(given)
    }

    /// A label of the stream stays as it is.
    fn respell_level(&mut self, usual: &str) {
        self.buffer.given_level =
            self.buffer.field(DETECTED_LEVEL).map(|field| field.value.clone());
        if self.buffer.given_level.is_some() {
            self.replace(DETECTED_LEVEL, usual.as_bytes(), LabelCategory::Metadata);
        }
    }

    /// Adds what a parser has found. The first value of a name stays, unless it is empty.
    pub(super) fn extract(&mut self, name: &str, value: &[u8]) {
        if self.demand.includes(name.as_bytes()) {
            self.add(name, value, LabelCategory::Parsed);
        }
    }

    /// Sets a label, whatever its value and category were.
    pub(super) fn set(&mut self, name: &str, value: &[u8]) {
        if self.has_room(name.len() + value.len()) {
            self.replace(name, value, LabelCategory::Parsed);
        }
    }

    pub(super) fn remove(&mut self, name: &str) {
        self.buffer.remove_field(name);
        let index = self.stream_index(name).filter(|index| !self.buffer.hidden.contains(index));
        self.buffer.hidden.extend(index);
    }

    pub(super) fn retain(&mut self, keeps: impl Fn(LineLabel<'_>) -> bool) {
        let LabelBuffer { text, fields, hidden, .. } = &mut *self.buffer;
        fields.retain(|field| keeps(field.label(text)));
        for (index, label) in self.stream.iter().enumerate() {
            if !keeps(stream_label(label)) && !hidden.contains(&index) {
                hidden.push(index);
            }
        }
    }

    /// Records that a stage has failed, unless an earlier one has.
    pub(super) fn fail(&mut self, error: &str, details: impl Display) {
        use std::fmt::Write;
        if self.buffer.error().is_some() {
            return;
        }
        self.buffer.is_error_accepted = false;
        self.replace(ERROR, error.as_bytes(), LabelCategory::Parsed);
        self.replace(ERROR_DETAILS, b"", LabelCategory::Parsed);
        let LabelBuffer { text, fields, .. } = &mut *self.buffer;
        if let Some(field) = fields.last_mut()
            && write!(text, "{details}").is_ok()
        {
            text.truncate(text.floor_char_boundary(field.value.start + DETAILS_BYTES_MAX));
            field.value.end = text.len();
        }
    }

    pub(super) fn sort(&mut self) {
        let LabelBuffer { text, fields, .. } = &mut *self.buffer;
        fields.sort_unstable_by_key(|field| text.as_bytes().get(field.name.clone()));
    }

    fn add(&mut self, name: &str, value: &[u8], category: LabelCategory) {
        if !self.has_room(name.len() + value.len()) {
            return;
        }
        let existing = self.buffer.field(name);
        if self.stream_index(name).is_none()
            && !is_error_label(name)
            && existing.is_none_or(|field| field.category == category)
        {
            match existing {
                None => self.buffer.push(name, value, category),
                Some(field) if field.value.is_empty() => self.replace(name, value, category),
                Some(_) => {}
            }
            return;
        }

        // The name is taken. A parser's value outranks metadata for the one other name.
        let mut renamed = std::mem::take(&mut self.buffer.renamed);
        renamed.clear();
        renamed.extend([name, CLASH_SUFFIX]);
        let existing = self.buffer.field(&renamed);
        if existing.is_none_or(|field| field.category != category || field.value.is_empty()) {
            self.replace(&renamed, value, category);
        }
        self.buffer.renamed = renamed;
    }

    fn replace(&mut self, name: &str, value: &[u8], category: LabelCategory) {
        self.remove(name);
        self.buffer.push(name, value, category);
    }

    /// Lookups are linear, and nested JSON repeats its outer keys in every name, so both are bounded.
    fn has_room(&mut self, bytes: usize) -> bool {
        let has_room = self.buffer.fields.len() < LABELS_MAX
            && self.buffer.text.len() + bytes <= LABEL_BYTES_MAX;
        if !has_room {
            self.fail(
                "LabelLimitErr",
                format_args!(
                    "a line may have {LABELS_MAX} labels of {} MiB in total; name those to extract",
                    LABEL_BYTES_MAX >> 20
                ),
            );
        }
        has_room
    }

    fn stream_index(&self, name: &str) -> Option<usize> {
        self.stream.iter().position(|label| label.name == name)
    }
}

/// Returns Loki's spelling of a level. It leaves other words as they are.
fn stream_label(label: &LogLabel) -> LineLabel<'_> {
    LineLabel { name: &label.name, value: &label.value, category: LabelCategory::Stream }
}

pub(super) fn is_error_label(name: &str) -> bool {
    name == ERROR || name == ERROR_DETAILS
}

/// Returns whether a label may have a value that is in neither the line, its metadata nor its stream.
pub(super) fn is_derived_label(name: &str) -> bool {
    is_error_label(name) || name == DETECTED_LEVEL || name.starts_with("strobe_")
}

pub(crate) fn is_label_name(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Appends a key to a label name, with `_` for each character that a name cannot have.
pub(crate) fn push_sanitized(name: &mut String, key: &[u8]) {
    let key = key.trim_ascii();
    if name.is_empty() && key.first().is_some_and(u8::is_ascii_digit) {
        name.push('_');
    }
    // The bytes from 0x80 to 0xBF continue a character.
    let starts = key.iter().filter(|byte| !(0x80..0xC0).contains(*byte));
    name.extend(starts.map(|it| if it.is_ascii_alphanumeric() { char::from(*it) } else { '_' }));
}

pub(super) const ERROR: &str = "__error__";
pub(super) const ERROR_DETAILS: &str = "__error_details__";
const DETECTED_LEVEL: &str = "detected_level";
pub(super) const CLASH_SUFFIX: &str = "_extracted";
const LABELS_MAX: usize = 2000;
const LABEL_BYTES_MAX: usize = 2 << 20;
const DETAILS_BYTES_MAX: usize = 300;
