//! One entry while the steps work on it: its text, its level and its fields.
//!
//! The fields begin as the entry's structured metadata, and are stored as that. A parsed field remembers where in the
//! text it came from, so that a secret that is found in one of the two is removed from both.

use super::limits::{FIELD_NAME_BYTES_MAX, FIELDS_MAX};
use crate::level::parse_level;
use std::ops::Range;
use strobe_wire::logs::{
    ENTRY_METADATA_BYTES_MAX, ENTRY_TEXT_BYTES_MAX, LogEntry, LogLabel, LogLevel, MetadataField,
};

/// Reused from line to line.
#[derive(Debug, Default)]
pub(super) struct WorkingLine {
    pub(super) text: Vec<u8>,
    pub(super) level: LogLevel,
    pub(super) fields: Vec<LineField>,
    /// Label values for series. They wait here so that later steps redact them too.
    pub(super) series_values: Vec<LineField>,
    /// A broker may cut the text by position, so every byte must stay in its place.
    pub(super) keeps_length: bool,
    /// The input ends within the line, and so perhaps within a secret.
    pub(super) is_cut: bool,
    pub(super) is_truncated: bool,
    pub(super) has_changed_fields: bool,
    spare: Vec<LineField>,
}

#[derive(Debug, Default)]
pub(super) struct LineField {
    pub(super) name: String,
    pub(super) value: String,
    /// The bytes of the text that it was parsed from. They may have escapes that the value has not.
    pub(super) origin: Option<Range<usize>>,
}

/// The labels that selectors, conditions and templates see.
#[derive(Clone, Copy, Debug)]
pub(super) struct VisibleLabels<'a> {
    pub(super) stream: &'a [LogLabel],
    pub(super) host: &'a [LogLabel],
}

impl WorkingLine {
    /// Begins with an entry. `beginning` is the part of its line that was sent before it.
    pub(super) fn load(&mut self, beginning: &[u8], entry: &LogEntry<'_>) {
        self.text.clear();
        self.text.extend_from_slice(beginning);
        self.text.extend_from_slice(entry.text);
        self.level = entry.level;
        self.is_truncated = false;
        self.has_changed_fields = false;

        let used = self.fields.drain(..).chain(self.series_values.drain(..));
        let reusable = used.filter(|field| field.value.capacity() <= SPARE_VALUE_BYTES_MAX);
        self.spare.extend(reusable.take(FIELDS_MAX.saturating_sub(self.spare.len())));
        for MetadataField { name, value } in entry.metadata.fields() {
            let field = self.new_field(name, value, None);
            self.fields.push(field);
        }
    }

    pub(super) fn field(&self, name: &str) -> Option<&LineField> {
        self.fields.iter().find(|field| field.name == name)
    }

    /// Returns what a name stands for in a condition or a template. What is absent is empty.
    pub(super) fn value<'a>(&'a self, name: &str, labels: VisibleLabels<'a>) -> &'a [u8] {
        match name {
            LINE => &self.text,
            LEVEL | DETECTED_LEVEL => self.level.name().as_bytes(),
            _ => self.field(name).map_or_else(|| labels.value(name), |it| &it.value).as_bytes(),
        }
    }

    /// Adds or replaces a field, or removes it if the value is empty. Returns false if there are too many.
    pub(super) fn set(&mut self, name: &str, value: &str, origin: Option<Range<usize>>) -> bool {
        self.has_changed_fields = true;
        if name == LEVEL && parse_level(value) != LogLevel::Unknown {
            self.level = parse_level(value);
        }

        self.fields.retain(|field| field.name != name);
        if value.is_empty() {
            return true;
        }
        if self.fields.len() >= FIELDS_MAX && !is_reserved(name) {
            return false;
        }
        let field = self.new_field(name, value, origin);
        self.fields.push(field);
        true
    }

    pub(super) fn rename(&mut self, old: &str, new: &NewName) {
        let Some(index) = self.fields.iter().position(|field| field.name == old) else { return };
        let field = self.fields.remove(index);
        self.set(&new.0, &field.value, field.origin);
    }

    /// Removes fields, but none of Strobe's own.
    pub(super) fn remove_where(&mut self, is_unwanted: impl Fn(&str) -> bool) {
        let count = self.fields.len();
        self.fields.retain(|field| is_reserved(&field.name) || !is_unwanted(&field.name));
        self.has_changed_fields |= self.fields.len() < count;
    }

    /// Keeps the present value of a name as a label value for a series.
    pub(super) fn push_series_value(&mut self, name: &str, labels: VisibleLabels<'_>) {
        let mut field = self.new_field(name, "", self.field(name).and_then(|it| it.origin.clone()));
        field.value.push_str(&String::from_utf8_lossy(self.value(name, labels)));
        self.series_values.push(field);
    }

    /// Makes `text` the line's text, and leaves the old one there.
    pub(super) fn swap_text(&mut self, text: &mut Vec<u8>) {
        if self.keeps_length {
            assert_eq!(text.len(), self.text.len(), "a text that may be cut keeps its length");
        } else if text.len() > ENTRY_TEXT_BYTES_MAX {
            text.truncate(ENTRY_TEXT_BYTES_MAX);
            self.is_truncated = true;
        }
        std::mem::swap(&mut self.text, text);
    }

    /// Encodes the fields as the metadata of what was `original`. Those that do not fit are left out, and the line
    /// is marked as truncated.
    pub(super) fn encode_fields(&mut self, original: &LogEntry<'_>, out: &mut Vec<u8>) {
        // Nested JSON repeats its names in every field, which must not make a batch many times larger.
        let room = original.metadata.0.len() + 4 * original.text.len() + ADDED_BYTES_ALLOWED;
        let room = room.min(ENTRY_METADATA_BYTES_MAX);

        out.clear();
        let own = self.fields.iter().filter(|field| is_reserved(&field.name));
        for field in own.chain(self.fields.iter().filter(|field| !is_reserved(&field.name))) {
            let before = out.len();
            MetadataField { name: &field.name, value: &field.value }.append_to(out);
            if out.len() > room {
                out.truncate(before);
                self.is_truncated = true;
            }
        }
    }

    fn new_field(&mut self, name: &str, value: &str, origin: Option<Range<usize>>) -> LineField {
        let mut field = self.spare.pop().unwrap_or_default();
        name.clone_into(&mut field.name);
        value.clone_into(&mut field.value);
        field.origin = origin;
        field
    }
}

/// The name of a field that a step writes. It is none of Strobe's own.
#[derive(Clone, Debug)]
pub(super) struct NewName(pub(super) String);

impl NewName {
    pub(super) fn new(name: String) -> Result<Self, String> {
        match is_reserved(&name) {
            true => Err(format!("the name {name} is reserved for Strobe; choose another")),
            false => Ok(Self(name)),
        }
    }
}

impl LineField {
    /// Returns where the value stands in the text, if it stands there byte for byte.
    pub(super) fn verbatim_origin(&self, text: &[u8]) -> Option<Range<usize>> {
        self.origin.clone().filter(|it| text.get(it.clone()) == Some(self.value.as_bytes()))
    }
}

impl<'a> VisibleLabels<'a> {
    /// Returns the value that the broker stores: the host's labels win, except for the service's name.
    pub(super) fn value(self, name: &str) -> &'a str {
        let find = |labels: &'a [LogLabel]| {
            labels.iter().find(|label| label.name == name && !label.value.is_empty())
        };
        let label = match name {
            "service_name" => find(self.stream),
            _ => find(self.host).or_else(|| find(self.stream)),
        };
        label.map_or("", |label| &label.value)
    }
}

/// Appends a name from a log line, with underscores for what a label's name cannot have.
pub(super) fn append_name(raw: &[u8], out: &mut String) {
    if out.is_empty() && raw.first().is_none_or(u8::is_ascii_digit) {
        out.push('_');
    }
    let valid = |&byte: &u8| if byte.is_ascii_alphanumeric() { char::from(byte) } else { '_' };
    out.extend(raw.iter().take(FIELD_NAME_BYTES_MAX.saturating_sub(out.len())).map(valid));
}

/// Returns whether Strobe or LogQL gives the name a meaning, so that a line's content must not set it.
pub(super) fn is_reserved(name: &str) -> bool {
    name.starts_with("strobe_")
        || name == DETECTED_LEVEL
        || (name.starts_with("__") && name.ends_with("__"))
}

pub(super) const LINE: &str = "__line__";
pub(super) const LEVEL: &str = "level";
pub(super) const DETECTED_LEVEL: &str = "detected_level";
pub(super) const PARSE_ERROR: &str = "strobe_parse_error";
pub(super) const OUTPUTS: &str = "strobe_outputs";
pub(super) const RATE_LIMITED: &str = "strobe_rate_limited";

const SPARE_VALUE_BYTES_MAX: usize = 1 << 10;
const ADDED_BYTES_ALLOWED: usize = 4 << 10;
