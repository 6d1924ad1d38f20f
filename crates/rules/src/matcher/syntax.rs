//! The text of matchers: Alertmanager's classic syntax, and the quoted label names of its newer one.
//!
//! Quotes around a value are optional. `\"`, `\\` and `\n` are escapes, and any other backslash stands for
//! itself, so that `\d+` needs no doubling.

use serde::{Deserialize, Serialize};
use std::fmt;

/// How a matcher compares a label: `=`, `!=`, `=~` or `!~`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MatchOperator {
    Equal,
    NotEqual,
    Regex,
    NotRegex,
}

/// A matcher before its regular expression is compiled. The order of the fields is the order of sorting.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(super) struct MatcherParts {
    pub(super) name: String,
    pub(super) value: String,
    pub(super) operator: MatchOperator,
}

/// Cuts a list at the commas that are outside quotes.
pub(super) fn split(text: &str) -> Vec<&str> {
    let text = text.trim();
    let text = text.strip_prefix('{').unwrap_or(text);
    let text = text.strip_suffix('}').unwrap_or(text);

    let (mut is_quoted, mut is_escaped) = (false, false);
    let is_separator = |letter| {
        is_quoted ^= letter == '"' && !is_escaped;
        is_escaped = letter == '\\' && !is_escaped;
        letter == ',' && !is_quoted
    };
    let mut parts: Vec<&str> = text.split(is_separator).collect();

    // A comma may follow the last matcher.
    parts.pop_if(|last| last.trim().is_empty());
    parts
}

pub(super) fn parse(text: &str) -> Result<MatcherParts, String> {
    let mut rest = text.trim();
    let invalid = |advice: &str| format!("`{:.100}` is not a matcher: {advice}", text.trim());

    let name = if rest.starts_with('"') {
        take_text(&mut rest).ok_or_else(|| invalid("close the quotes"))?
    } else {
        let (name, tail) = rest.split_at(rest.find(is_reserved).unwrap_or(rest.len()));
        rest = tail;
        name.to_owned()
    };

    // `=~` is tried before `=`, with which it begins.
    let operators = [
        MatchOperator::Regex,
        MatchOperator::NotRegex,
        MatchOperator::Equal,
        MatchOperator::NotEqual,
    ];
    let (operator, mut rest) = operators
        .into_iter()
        .find_map(|operator| {
            Some((operator, rest.trim_start().strip_prefix(operator.sign())?.trim_start()))
        })
        .ok_or_else(|| invalid("write label=\"value\", with one of =, !=, =~ and !~"))?;

    match take_text(&mut rest) {
        Some(value) if rest.is_empty() => Ok(MatcherParts { name, value, operator }),
        _ => {
            Err(invalid("put quotes around the whole value, and write \\\" for a quote inside it"))
        }
    }
}

/// Takes a quoted text up to its closing quote, or all of an unquoted one. `None` if a quote has no partner.
fn take_text(rest: &mut &str) -> Option<String> {
    let is_quoted = rest.starts_with('"');
    let mut letters = rest.strip_prefix('"').unwrap_or(rest).chars();
    let mut text = String::new();
    let is_closed = loop {
        match letters.next() {
            None => break false,
            Some('"') => break true,
            Some('\\') => match letters.next() {
                Some('n') => text.push('\n'),
                Some(letter @ ('"' | '\\')) => text.push(letter),
                other => text.extend(['\\'].into_iter().chain(other)),
            },
            Some(letter) => text.push(letter),
        }
    };

    *rest = letters.as_str();
    (is_quoted == is_closed).then_some(text)
}

fn is_reserved(letter: char) -> bool {
    letter.is_whitespace()
        || matches!(letter, '=' | '!' | '~' | ',' | '{' | '}' | '"' | '\'' | '`' | '\\')
}

fn quote(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}

impl MatchOperator {
    fn sign(self) -> &'static str {
        match self {
            Self::Equal => "=",
            Self::NotEqual => "!=",
            Self::Regex => "=~",
            Self::NotRegex => "!~",
        }
    }
}

impl fmt::Display for MatcherParts {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Without quotes, such a name could not be parsed again.
        let name = if self.name.contains(is_reserved) { &quote(&self.name) } else { &self.name };
        write!(out, "{name}{}{}", self.operator.sign(), quote(&self.value))
    }
}
