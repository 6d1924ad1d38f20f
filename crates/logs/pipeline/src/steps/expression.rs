//! Compiles regular expressions within limits, and says where an invalid one is wrong.
//!
//! Expressions match bytes, and their classes are ASCII's. The agent is built without Unicode tables, so what needs
//! them is refused in every program.

use super::limits::{REGEX_BYTES_MAX, REGEX_GROUPS_MAX, REGEXES_MAX};
use regex_ascii::bytes::{Regex, RegexBuilder};
use std::collections::HashMap;

/// Compiles the expressions of one set. Equal ones share their memory.
#[derive(Debug, Default)]
pub(super) struct RegexCompiler {
    compiled: HashMap<String, Regex>,
}

impl RegexCompiler {
    pub(super) fn compile(&mut self, pattern: &str) -> Result<Regex, String> {
        if let Some(regex) = self.compiled.get(pattern) {
            return Ok(regex.clone());
        }
        if self.compiled.len() >= REGEXES_MAX {
            return Err(format!(
                "all pipelines together can have {REGEXES_MAX} regular expressions"
            ));
        }
        let regex = build(pattern)?;
        self.compiled.insert(pattern.to_owned(), regex.clone());
        Ok(regex)
    }

    /// Compiles an expression that must match all of a value.
    pub(super) fn compile_anchored(&mut self, pattern: &str) -> Result<Regex, String> {
        // By itself first, so that an error has the right place and `a)(b` is one.
        build(pattern)?;
        self.compile(&format!("^(?s:{pattern})$"))
    }
}

pub(super) fn build(pattern: &str) -> Result<Regex, String> {
    if let Some(offset) = find_unicode_flag(pattern) {
        return Err(format!("invalid pattern at character {}: {NO_UNICODE}", offset + 1));
    }

    let mut builder = RegexBuilder::new(pattern);
    builder.unicode(false).size_limit(REGEX_BYTES_MAX).dfa_size_limit(REGEX_BYTES_MAX);
    let regex = builder.build().map_err(|error| match error {
        regex_ascii::Error::Syntax(message) => describe_syntax_error(&message),
        _ => format!(
            "the pattern compiles to more than {} KiB; use smaller repetition counts, or split it",
            REGEX_BYTES_MAX >> 10
        ),
    })?;

    if regex.captures_len() > REGEX_GROUPS_MAX + 1 {
        return Err(format!("the pattern has over {REGEX_GROUPS_MAX} groups; write (?:…) for (…)"));
    }
    Ok(regex)
}

/// The library's message has four lines: a title, the indented pattern, carets below the mistake, and the reason.
fn describe_syntax_error(message: &str) -> String {
    let mut lines = message.lines().rev();
    let reason = lines.next().unwrap_or_default().trim_start_matches("error: ");
    let reason = if reason.contains("Unicode") { NO_UNICODE } else { reason };

    let carets = lines.next().filter(|_| message.lines().count() == 4);
    match carets.and_then(|carets| carets.find('^')?.checked_sub(MESSAGE_INDENT)) {
        Some(offset) => format!("invalid pattern at character {}: {reason}", offset + 1),
        None => format!("invalid pattern: {reason}"),
    }
}

/// Returns the index of the character that begins `(?u)`, or other flags that include it.
fn find_unicode_flag(pattern: &str) -> Option<usize> {
    let mut rest = pattern.chars();
    let mut index = 0;
    while let Some(letter) = rest.next() {
        if letter == '\\' {
            rest.next();
            index += 1;
        } else if letter == '('
            && let Some(flags) = rest.as_str().strip_prefix('?')
            && flags.chars().take_while(char::is_ascii_alphabetic).any(|flag| flag == 'u')
        {
            return Some(index);
        }
        index += 1;
    }
    None
}

const MESSAGE_INDENT: usize = 4;
const NO_UNICODE: &str = "Unicode classes are not supported; write (?:ä|ö) for [äö], or [\\x80-\\xff]+ for any non-ASCII text";
