//! The top-level fields of a line of JSON or logfmt, found without decoding or allocating.
//!
//! The iterators end at the first thing that they do not understand.

use strobe_log_syntax::Strictness;
use strobe_log_syntax::json::{JsonReader, JsonValue};
use strobe_log_syntax::logfmt::{LogfmtPair, take_pair};

#[derive(Clone, Copy, Debug)]
pub(crate) struct RawField<'a> {
    pub(crate) name: &'a [u8],
    /// Without its quotes, but with its escapes.
    pub(crate) value: &'a [u8],
    pub(crate) is_quoted: bool,
}

pub(crate) fn json_fields(line: &[u8]) -> impl Iterator<Item = RawField<'_>> {
    let mut reader = JsonReader::lenient(line);
    let mut members = reader.begin_object().ok();
    std::iter::from_fn(move || {
        let name = reader.has_next(members.as_mut()?).ok()?.then(|| reader.key())?.ok()?;
        let found = reader.value().ok()?;
        let value = match found {
            JsonValue::Text(text) | JsonValue::Literal(text) => text,
            JsonValue::Null => b"null",
            JsonValue::Object | JsonValue::Array => reader.skip_container().ok()?,
        };
        Some(RawField { name, value, is_quoted: matches!(found, JsonValue::Text(_)) })
    })
}

/// Returns the value of one field of a JSON object.
pub(crate) fn member<'a>(object: &'a [u8], name: &[u8]) -> Option<&'a [u8]> {
    json_fields(object).find(|field| field.name == name).map(|field| field.value)
}

pub(crate) fn logfmt_fields(mut rest: &[u8]) -> impl Iterator<Item = RawField<'_>> {
    std::iter::from_fn(move || {
        let LogfmtPair { key, value, is_quoted } =
            take_pair(&mut rest, Strictness::Lenient).ok()?;
        rest = rest.trim_ascii_start();
        let field = RawField { name: key, value: value?, is_quoted };
        key.iter()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_.-@".contains(byte))
            .then_some(field)
    })
}
