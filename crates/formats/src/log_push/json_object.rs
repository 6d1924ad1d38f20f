//! Walks down large JSON without building a tree of it, which would take thirty times the memory of its text.
//!
//! An object is split into the texts of its members. Only what a decoder asks for by value is parsed.

use super::json_repair::parse_leniently;
use super::{PushError, after_json_string, count_json_values, without_byte_order_mark};
use serde_json::Value;
use std::borrow::Cow;
use strobe_log_syntax::json::{JsonReader, JsonSyntaxError, unescape};

/// The members of one object. Any other value has none.
#[derive(Clone, Default)]
pub(crate) struct JsonObject<'a>(Vec<JsonMember<'a>>);

#[derive(Clone)]
struct JsonMember<'a> {
    key: Cow<'a, [u8]>,
    text: &'a [u8],
}

impl<'a> JsonObject<'a> {
    /// Takes a whole body, which has to be one object.
    pub(crate) fn of_body(body: &'a [u8], expected: &str) -> Result<Self, PushError> {
        let mut rest = without_byte_order_mark(body);
        let text = take_value(&mut rest)?;
        if !text.starts_with(b"{") || !rest.trim_ascii().is_empty() {
            return Err(PushError::Malformed(format!("expected an object with {expected}")));
        }
        Self::of(text)
    }

    pub(crate) fn of(text: &'a [u8]) -> Result<Self, PushError> {
        let mut members = Vec::new();
        let mut reader = JsonReader::new(text);
        let Ok(mut items) = reader.begin_object() else { return Ok(Self::default()) };
        while reader.has_next(&mut items)? {
            let key = match reader.key()? {
                escaped if escaped.contains(&b'\\') => {
                    unescape(escaped, &mut Vec::new()).to_vec().into()
                }
                plain => plain.into(),
            };
            let mut rest = reader.rest();
            members.push(JsonMember { key, text: take_value(&mut rest)? });
            if members.len() > MEMBERS_MAX {
                return Err(PushError::Malformed(format!(
                    "an object has over {MEMBERS_MAX} members"
                )));
            }
            reader = JsonReader::new(rest);
        }
        Ok(Self(members))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a member's text, unless it is absent or null. As in protobuf's mapping, `logRecords` may be `log_records`.
    pub(crate) fn text(&self, name: &str) -> Option<&'a [u8]> {
        let exact = self.0.iter().rfind(|member| *member.key == *name.as_bytes());
        let member =
            exact.or_else(|| self.0.iter().rfind(|member| is_original_name(&member.key, name)));
        member.map(|member| member.text).filter(|text| *text != b"null")
    }

    pub(crate) fn object(&self, name: &str) -> Result<Self, PushError> {
        Self::of(self.text(name).unwrap_or_default())
    }

    pub(crate) fn value(&self, name: &str) -> Result<Value, PushError> {
        self.text(name).map_or(Ok(Value::Null), parse_tree)
    }

    /// Calls `visit` with the text of each item of a member that is a list.
    pub(crate) fn each(
        &self,
        name: &str,
        mut visit: impl FnMut(&'a [u8]) -> Result<(), PushError>,
    ) -> Result<(), PushError> {
        let mut reader = JsonReader::new(self.text(name).unwrap_or(b"[]"));
        let mut items = reader
            .begin_array()
            .map_err(|_| PushError::Malformed(format!("{name} must be an array")))?;
        while reader.has_next(&mut items)? {
            let mut rest = reader.rest();
            visit(take_value(&mut rest)?)?;
            reader = JsonReader::new(rest);
        }
        Ok(())
    }
}

impl From<JsonSyntaxError> for PushError {
    fn from(why: JsonSyntaxError) -> Self {
        Self::Malformed(format!("invalid JSON: {why}"))
    }
}

/// Parses one record, or another small part of a request.
pub(crate) fn parse_tree(text: &[u8]) -> Result<Value, PushError> {
    if text.len() > TREE_VALUES_MAX && count_json_values(text) > TREE_VALUES_MAX {
        return Err(PushError::Malformed(format!("a record has over {TREE_VALUES_MAX} values")));
    }
    Ok(parse_leniently(text)?)
}

/// Returns whether `key` is `name` with underscores instead of capitals.
pub(super) fn is_original_name(key: &[u8], name: &str) -> bool {
    key.iter()
        .copied()
        .filter(|&byte| byte != b'_')
        .eq(name.bytes().map(|byte| byte.to_ascii_lowercase()))
}

/// Of a container, only the brackets are checked here.
fn take_value<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], JsonSyntaxError> {
    let start = rest.trim_ascii_start();
    let length = match start.split_first() {
        Some((b'{' | b'[', _)) => JsonReader::new(start).skip_container()?.len(),
        Some((b'"', inside)) => {
            after_json_string(inside).map_or(0, |after| start.len() - after.len())
        }
        _ => start
            .iter()
            .take_while(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(byte))
            .count(),
    };
    let (value, after) = start.split_at(length);
    *rest = after;
    if value.is_empty() { Err(JsonSyntaxError("expected a JSON value")) } else { Ok(value) }
}

/// No message of these protocols has more than twenty.
const MEMBERS_MAX: usize = 256;
/// As in protobuf. Such a tree takes up to 32 MiB.
const TREE_VALUES_MAX: usize = 100_000;
