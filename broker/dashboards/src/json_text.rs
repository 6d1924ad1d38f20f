//! Works on JSON as text. A parsed `Value` would sort keys and respell numbers.
//!
//! Invalid JSON gives a meaningless result, but no panic.

use serde::de::IgnoredAny;
use std::ops::Range;

/// Says for each character in turn whether it belongs to a string.
#[derive(Default)]
struct StringTracker {
    is_inside: bool,
    is_escaped: bool,
}

/// Removes the whitespace between tokens.
pub(super) fn compact(json: &str) -> String {
    let mut strings = StringTracker::default();
    json.chars()
        .filter(|&letter| strings.advance(letter) || !letter.is_ascii_whitespace())
        .collect()
}

/// Indents compact JSON by two spaces a level, as Grafana's exports are.
#[must_use]
pub fn indent(json: &str) -> String {
    let mut text = String::with_capacity(2 * json.len());
    let mut strings = StringTracker::default();
    let mut depth = 0_usize;
    let mut previous = None;

    for letter in json.chars() {
        let token = (!strings.advance(letter)).then_some(letter);
        let has_opened = matches!(previous, Some('{' | '['));
        let is_closing = matches!(token, Some('}' | ']'));
        depth = (depth + usize::from(has_opened)).saturating_sub(usize::from(is_closing));

        // An empty object or array stays on one line.
        if has_opened != is_closing || previous == Some(',') {
            text.push('\n');
            text.extend(std::iter::repeat_n("  ", depth));
        }
        text.push(letter);
        if token == Some(':') {
            text.push(' ');
        }
        previous = token;
    }
    text
}

/// Returns the text of a member's value in a compact object.
#[must_use]
pub fn member<'a>(object: &'a str, name: &str) -> Option<&'a str> {
    object.get(member_range(object, name)?)
}

/// Returns a compact object that is not empty with one member replaced, or added at its end.
pub(super) fn with_member(object: &str, name: &str, json: &str) -> String {
    let mut text = object.to_owned();
    if let Some(range) = member_range(object, name) {
        text.replace_range(range, json);
        return text;
    }

    text.pop();
    format!("{text},\"{name}\":{json}}}")
}

/// Of two members with one name the last counts, as in serde and in browsers.
fn member_range(object: &str, name: &str) -> Option<Range<usize>> {
    let mut found = None;
    let mut end = 0;
    while object.get(end..)?.starts_with(['{', ',']) {
        let key = value_range(object, end + 1)?;
        let value = value_range(object, key.end + 1)?;
        end = value.end;
        if serde_json::from_str::<String>(object.get(key)?).ok()? == name {
            found = Some(value);
        }
    }
    found
}

fn value_range(json: &str, start: usize) -> Option<Range<usize>> {
    let mut values =
        serde_json::Deserializer::from_str(json.get(start..)?).into_iter::<IgnoredAny>();
    values.next()?.ok()?;
    Some(start..start + values.byte_offset())
}

impl StringTracker {
    /// Returns whether `letter` is part of a string, which includes its quotes.
    fn advance(&mut self, letter: char) -> bool {
        let was_inside = self.is_inside;
        if letter == '"' && !self.is_escaped {
            self.is_inside = !was_inside;
        }
        self.is_escaped = was_inside && letter == '\\' && !self.is_escaped;
        was_inside || self.is_inside
    }
}
