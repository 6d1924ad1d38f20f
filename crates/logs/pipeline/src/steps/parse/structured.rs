//! Finds the fields of a line of JSON or logfmt, and where each value stands.

use crate::steps::limits::{FIELDS_MAX, JSON_DEPTH_MAX};
use crate::steps::line::append_name;
use std::ops::Range;
use strobe_log_syntax::Strictness;
use strobe_log_syntax::json::{JsonReader, JsonSyntaxError, JsonValue, take_quoted, unescape};
use strobe_log_syntax::logfmt::{LogfmtPair, take_pair};

/// Holds at most one field more than a line can have, which shows that there were too many.
#[derive(Debug, Default)]
pub(super) struct FoundFields {
    pub(super) fields: Vec<FoundField>,
    names: String,
    /// The name that is being built: those of the enclosing objects, then the key.
    path: String,
}

#[derive(Debug)]
pub(super) struct FoundField {
    /// In [`FoundFields::names`].
    pub(super) name: Range<usize>,
    /// In the input, without quotes.
    pub(super) value: Range<usize>,
    /// The value may have JSON's escapes.
    pub(super) is_quoted: bool,
}

impl FoundFields {
    pub(super) fn clear(&mut self) {
        self.fields.clear();
        self.names.clear();
        self.path.clear();
    }

    pub(super) fn add_name(&mut self, name: &str) -> Range<usize> {
        self.names.push_str(name);
        self.names.len() - name.len()..self.names.len()
    }

    pub(super) fn name_of(&self, field: &FoundField) -> &str {
        self.names.get(field.name.clone()).unwrap_or_default()
    }

    /// Adds a value that has been read up to `offset`, with its closing quote.
    fn push_at_path(&mut self, value: &[u8], offset: usize, is_quoted: bool) {
        let end = offset - usize::from(is_quoted);
        let value = end - value.len()..end;
        if self.fields.len() <= FIELDS_MAX {
            let start = self.names.len();
            self.names.push_str(&self.path);
            self.fields.push(FoundField { name: start..self.names.len(), value, is_quoted });
        }
    }
}

/// Finds the members of an object. Further lines, such as a stack trace, may follow it.
pub(super) fn find_json(input: &[u8], found: &mut FoundFields) -> Option<()> {
    let mut reader = JsonReader::lenient(input);
    add_members(input, &mut reader, 1, found).ok()?;
    let after = reader.rest().iter().find(|byte| !b" \t\r".contains(byte));
    matches!(after, None | Some(b'\n')).then_some(())
}

/// Finds the `key=value` pairs of the first line. Words between them are skipped.
pub(super) fn find_logfmt(input: &[u8], found: &mut FoundFields) -> Option<()> {
    let mut rest = input;
    while let Some((&next, after)) = rest.split_first().filter(|(byte, _)| **byte != b'\n') {
        if matches!(next, 0..=b' ' | b'=' | b'"') {
            rest = after;
            if next == b'"' {
                take_quoted(&mut rest)?;
            }
            continue;
        }
        match take_pair(&mut rest, Strictness::Lenient) {
            Ok(LogfmtPair { key, value: Some(value), is_quoted }) => {
                found.path.clear();
                append_name(key, &mut found.path);
                found.push_at_path(value, input.len() - rest.len(), is_quoted);
            }
            Err(_) if rest.is_empty() => return None,
            _ => {}
        }
    }
    (!found.fields.is_empty()).then_some(())
}

fn add_members(
    input: &[u8],
    reader: &mut JsonReader<'_>,
    depth: usize,
    found: &mut FoundFields,
) -> Result<(), JsonSyntaxError> {
    let mut members = reader.begin_object()?;
    let path_bytes = found.path.len();
    while reader.has_next(&mut members)? {
        found.path.truncate(path_bytes);
        if path_bytes > 0 {
            append_name(b"_", &mut found.path);
        }
        append_name(unescape(reader.key()?, &mut Vec::new()), &mut found.path);

        let kind = reader.value()?;
        let value = match kind {
            JsonValue::Null => continue,
            JsonValue::Object if depth < JSON_DEPTH_MAX => {
                add_members(input, reader, depth + 1, found)?;
                continue;
            }
            JsonValue::Object | JsonValue::Array => reader.skip_container()?,
            JsonValue::Text(text) | JsonValue::Literal(text) => text,
        };
        found.push_at_path(
            value,
            input.len() - reader.rest().len(),
            matches!(kind, JsonValue::Text(_)),
        );
    }
    Ok(())
}
