//! Masks JSON and logfmt lines.
//!
//! The message field identifies the statement, and the error field its cause. The other fields vary in their values, their order and their presence,
//! so they become one wildcard on each side. A JSON object without a message is known by its keys.
//!
//! Nothing here recurses, so any nesting takes constant memory.

use super::header::{LineSeverity, level_severity};
use super::message;
use super::values::token_len;
use crate::writer::PatternWriter;
use strobe_log_syntax::Strictness;
use strobe_log_syntax::json::{JsonItems, JsonReader, JsonValue};
use strobe_log_syntax::logfmt::take_pair;

/// A field of a JSON or logfmt line.
#[derive(Clone, Copy, Debug)]
struct StructuredField<'a> {
    key: &'a str,
    /// All from the key to the value's text, such as `"msg": "`.
    opening: &'a str,
    /// Without quotes, and still escaped. It is empty for an object or an array.
    value: &'a str,
    is_quoted: bool,
    /// 1 for a field of the line itself.
    depth: usize,
    /// Its position among the fields of its line.
    position: usize,
}

/// What matters among the fields of a line.
#[derive(Debug, Default)]
struct FieldSummary<'a> {
    message: Option<StructuredField<'a>>,
    error: Option<StructuredField<'a>>,
    severity: LineSeverity,
}

/// Writes the pattern of a line, or returns `None` if it is not structured.
pub(super) fn mask(line: &str, writer: &mut PatternWriter) -> Option<LineSeverity> {
    let is_json = line.strip_prefix('{').is_some_and(|rest| rest.trim_start().starts_with('"'));
    let summary = match is_json {
        true => summarize(json_fields(line)),
        false => summarize(logfmt_fields(line)),
    };

    match summary.message {
        Some(message) => {
            let mut fields =
                [Some(message), summary.error.filter(|error| error.position != message.position)];
            fields.sort_unstable_by_key(|field| field.map(|field| field.position));
            let severities = fields.into_iter().flatten().map(|field| mask_message(field, writer));
            return Some(severities.fold(summary.severity, LineSeverity::max));
        }
        None if is_json => mask_keys(line, writer),
        None if summary.severity == LineSeverity::Problem => message::mask(line, writer),
        None => return None,
    }
    Some(summary.severity)
}

fn summarize<'a>(fields: impl Iterator<Item = StructuredField<'a>>) -> FieldSummary<'a> {
    let rank = |field: &StructuredField<'_>| {
        let index = MESSAGE_KEYS.iter().position(|key| key.eq_ignore_ascii_case(field.key))?;
        // Rust's `tracing` has the message one level down. Deeper fields are data.
        (field.depth <= 2 && field.value.contains(char::is_alphabetic))
            .then_some([field.depth, index])
    };

    let mut summary = FieldSummary::default();
    let mut is_in_error = false;
    for (position, field) in fields.enumerate() {
        let field = StructuredField { position, ..field };

        // An error may be an object with a message of its own.
        let is_error_key = ERROR_KEYS.iter().any(|key| key.eq_ignore_ascii_case(field.key));
        let is_error = is_error_key && field.depth <= 2 || is_in_error && field.key == "message";
        is_in_error = if field.depth == 1 { is_error_key } else { is_in_error };
        if is_error && field.is_quoted && field.value.contains(char::is_alphabetic) {
            summary.error.get_or_insert(field);
        }

        if let Some(new) = rank(&field)
            && summary.message.as_ref().and_then(rank).is_none_or(|old| new < old)
        {
            summary.message = Some(field);
        }
        if LEVEL_KEYS.iter().any(|key| key.eq_ignore_ascii_case(field.key)) {
            // Bunyan and Pino number their levels; 40 is a warning.
            let numbered =
                matches!(field.value, "40" | "50" | "60").then_some(LineSeverity::Problem);
            summary.severity =
                summary.severity.max(level_severity(field.value).or(numbered).unwrap_or_default());
        }
    }
    summary
}

fn mask_message(field: StructuredField<'_>, writer: &mut PatternWriter) -> LineSeverity {
    writer.variable();
    writer.literal(field.opening);

    // The message may be a whole line of another program, with a header and a stack trace.
    let first_line = field.value.split("\\n").next().unwrap_or_default();
    let header = super::header::find(first_line);
    message::mask(header.mask(first_line, writer), writer);

    if first_line.len() < field.value.len() {
        writer.variable();
    }
    if field.is_quoted {
        writer.literal("\"");
    }
    writer.variable();
    header.severity
}

fn mask_keys(line: &str, writer: &mut PatternWriter) {
    writer.literal("{");
    let is_plain =
        |key: &str| token_len(key) == key.len() && !key.contains(|it: char| it.is_ascii_digit());
    for field in json_fields(line).filter(|field| field.depth == 1 && is_plain(field.key)) {
        writer.variable();
        writer.literal(field.opening.trim_end_matches('"').trim_end());
    }
    writer.variable();
}

/// Returns the fields of a JSON text, also nested ones, up to where it is malformed.
fn json_fields(line: &str) -> impl Iterator<Item = StructuredField<'_>> {
    let mut reader = JsonReader::lenient(line.as_bytes());
    let mut open: [Option<JsonItems>; NESTING_MAX] = Default::default();
    open[0] = reader.begin_object().ok();
    let mut top = 0_usize;
    std::iter::from_fn(move || {
        loop {
            let items = open.get_mut(top)?.as_mut()?;
            if !reader.has_next(items).ok()? {
                top = top.checked_sub(1)?;
                continue;
            }

            let text = line.get(line.len() - reader.rest().trim_ascii_start().len()..)?;
            let key = if items.is_object() { text.get(1..=reader.key().ok()?.len()) } else { None };
            let depth =
                open.iter().take(top + 1).flatten().filter(|items| items.is_object()).count();
            let start = text.len() - reader.rest().trim_ascii_start().len();
            let mut length = 0;
            match (reader.value().ok()?, open.get_mut(top + 1)) {
                (JsonValue::Text(value) | JsonValue::Literal(value), _) => length = value.len(),
                (JsonValue::Null, _) => length = "null".len(),
                (_, None) => _ = reader.skip_container().ok()?,
                (_, Some(inner)) => {
                    *inner = reader.begin_object().or_else(|_| reader.begin_array()).ok();
                    top += 1;
                }
            }
            if let Some(key) = key {
                return Some(StructuredField { key, depth, ..field_at(text, start, length)? });
            }
        }
    })
}

/// Returns the `key=value` pairs at the start of a line.
fn logfmt_fields(line: &str) -> impl Iterator<Item = StructuredField<'_>> {
    let mut rest = line;
    std::iter::from_fn(move || {
        let mut after = rest.as_bytes();
        let pair = take_pair(&mut after, Strictness::Lenient).ok()?;
        let field = field_at(rest, pair.key.len() + 1, pair.value?.len())?;
        let key = rest.get(..pair.key.len()).filter(|key| key.len() == token_len(rest))?;
        rest = rest.get(rest.len() - after.trim_ascii_start().len()..)?;

        // An unquoted message with spaces is not logfmt, and its first word would stand for all of it.
        let is_followed_by_text =
            !rest.trim_end().is_empty() && !rest.split_at(token_len(rest)).1.starts_with('=');
        (field.is_quoted || !is_followed_by_text).then_some(StructuredField { key, ..field })
    })
}

/// Returns the field with which a text begins. Its value is at `start`, and has `length` bytes besides its quotes.
fn field_at(text: &str, start: usize, length: usize) -> Option<StructuredField<'_>> {
    let is_quoted = text.get(start..)?.starts_with('"');
    let (opening, rest) = text.split_at(start + usize::from(is_quoted));
    let value = rest.get(..length)?;
    Some(StructuredField { key: "", opening, value, is_quoted, depth: 1, position: 0 })
}

/// Deeper objects and arrays are skipped.
const NESTING_MAX: usize = 16;
/// In the order of preference. `@mt` and `@m` are Serilog's, `short_message` is GELF's.
const MESSAGE_KEYS: [&str; 10] = [
    "msg",
    "message",
    "@message",
    "@mt",
    "@m",
    "short_message",
    "log",
    "event",
    "textPayload",
    "body",
];
const ERROR_KEYS: [&str; 5] = ["error", "err", "error.message", "exception", "exception.message"];
const LEVEL_KEYS: [&str; 7] =
    ["level", "lvl", "severity", "levelname", "log.level", "@level", "@l"];
