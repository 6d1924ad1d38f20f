//! Compiles Go's regular expressions for stages and templates.

use super::error::PipelineError;
use regex::{Regex, RegexBuilder};
use strobe_formats::go_regex;
use strobe_store::{CompiledMatcher, LabelMatcher};

/// Compiles an unanchored regular expression.
pub(super) fn compile(pattern: &str) -> Result<Regex, PipelineError> {
    let regex = RegexBuilder::new(&translate(pattern)?).size_limit(REGEX_BYTES_MAX).build();
    regex.map_err(|why| PipelineError::Regex(describe(&why.to_string())))
}

pub(super) fn compile_matcher(matcher: &LabelMatcher) -> Result<CompiledMatcher, PipelineError> {
    CompiledMatcher::new(matcher).map_err(|why| PipelineError::Regex(why.to_string()))
}

/// Returns a line filter's regular expression in the store's syntax. Its `.` matches a newline.
pub(super) fn line_regex(pattern: &str) -> Result<String, PipelineError> {
    // The store allows larger ones, and its errors would show the translation.
    compile(pattern)?;

    // Go's `.` matches a byte that is not UTF-8, and Rust's does not. A run of any characters is a
    // run of any bytes, so `.*` and `.+` can do so here too.
    let translated = translate(pattern)?;
    let mut regex = String::from("(?s)");
    let mut letters = translated.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => regex.extend(['\\'].into_iter().chain(letters.next())),
            '.' if matches!(letters.peek(), Some('*' | '+')) => regex.push_str("(?-u:.)"),
            _ => regex.push(letter),
        }
    }
    Ok(regex)
}

/// Words an error of the `regex` crate. Its first lines show the translation, which nobody wrote.
pub(crate) fn describe(error: &str) -> String {
    let reason = error.lines().last().unwrap_or_default();
    format!("invalid regular expression: {}", reason.trim_start_matches("error: "))
}

fn translate(pattern: &str) -> Result<String, PipelineError> {
    go_regex::translate(pattern).map_err(|why| PipelineError::Regex(describe(why)))
}

const REGEX_BYTES_MAX: usize = 2 << 20;
