//! Patterns such as `<ip> - <_> "<method> `, for the `pattern` parser and the filters `|>` and `!>`.

use super::error::PipelineError;
use super::labels::{LineLabels, is_label_name};
use memchr::memmem::Finder;
use std::fmt::Write;

/// A literal, then captures with the literal that ends each.
#[derive(Debug)]
pub(crate) struct LinePattern {
    prefix: String,
    captures: Vec<PatternCapture>,
}

#[derive(Debug)]
struct PatternCapture {
    /// `None` for `<_>`.
    name: Option<String>,
    /// Empty only at the end of the pattern.
    terminator: Finder<'static>,
}

impl LinePattern {
    pub(super) fn for_parser(text: &str) -> Result<Self, PipelineError> {
        let pattern = Self::parse(text)?;
        let mut names: Vec<_> = pattern.captures.iter().flat_map(|it| &it.name).collect();
        if names.is_empty() {
            return Err(PipelineError::Pattern("it needs a named capture such as <status>"));
        }
        names.sort();
        if names.array_windows().any(|[a, b]| a == b) {
            return Err(PipelineError::Pattern("two captures have the same name"));
        }
        Ok(pattern)
    }

    pub(crate) fn for_filter(text: &str) -> Result<Self, PipelineError> {
        let pattern = Self::parse(text)?;
        if pattern.captures.iter().any(|capture| capture.name.is_some()) {
            return Err(PipelineError::Pattern(
                "a line filter cannot have named captures; use <_>",
            ));
        }
        Ok(pattern)
    }

    /// Sets a label for each capture. One whose terminator is missing takes the rest, and is the last.
    pub(super) fn extract(&self, line: &[u8], labels: &mut LineLabels<'_>) {
        let Some(mut rest) = line.strip_prefix(self.prefix.as_bytes()) else { return };
        if line.is_empty() {
            return;
        }
        for PatternCapture { name, terminator } in &self.captures {
            let length = terminator.needle().len();
            let end = if length == 0 { None } else { terminator.find(rest) };
            let (value, after) = rest.split_at(end.unwrap_or(rest.len()));
            if let Some(name) = name {
                labels.extract(name, value);
            }
            if end.is_none() {
                return;
            }
            rest = after.split_at(length).1;
        }
    }

    /// Returns a regular expression, in the store's syntax, for the lines that fit as a whole.
    pub(super) fn to_regex(&self) -> String {
        let mut regex = String::from(r"(?s-u)\A");
        for (index, literal) in self.literals().enumerate() {
            regex.push_str(if index == 0 { "" } else { ".*" });
            for byte in literal {
                write!(regex, r"\x{byte:02x}").expect("a String takes all");
            }
        }
        // A final wildcard need not be matched to the end of the line.
        regex.strip_suffix(".*").map_or_else(|| format!(r"{regex}\z"), str::to_owned)
    }

    /// Returns whether a text fits as a whole, as it would [the regular expression](Self::to_regex).
    pub(crate) fn fits(&self, text: &[u8]) -> bool {
        let Some(mut rest) = text.strip_prefix(self.prefix.as_bytes()) else { return false };
        let Some((last, earlier)) = self.captures.split_last() else { return rest.is_empty() };
        for PatternCapture { terminator, .. } in earlier {
            let Some(at) = terminator.find(rest) else { return false };
            rest = rest.split_at(at + terminator.needle().len()).1;
        }
        rest.ends_with(last.terminator.needle())
    }

    /// Returns the longest text that every line that fits contains.
    pub(super) fn longest_literal(&self) -> &[u8] {
        self.literals().max_by_key(|literal| literal.len()).unwrap_or_default()
    }

    /// Returns the texts before, between and after the captures.
    pub(crate) fn literals(&self) -> impl Iterator<Item = &[u8]> {
        let terminators = self.captures.iter().map(|capture| capture.terminator.needle());
        [self.prefix.as_bytes()].into_iter().chain(terminators)
    }

    fn parse(text: &str) -> Result<Self, PipelineError> {
        if text.len() > PATTERN_BYTES_MAX {
            return Err(PipelineError::Pattern("it is longer than 16 KiB"));
        }
        let mut rest = text;
        let prefix = take_literal(&mut rest).to_owned();
        let mut captures = Vec::new();
        while let Some(name) = capture_name(rest) {
            rest = rest.split_at(name.len() + "<>".len()).1;
            let terminator = take_literal(&mut rest);
            if terminator.is_empty() && !rest.is_empty() {
                return Err(PipelineError::Pattern("two captures need text between them"));
            }
            captures.push(PatternCapture {
                name: (name != "_").then(|| name.to_owned()),
                terminator: Finder::new(terminator).into_owned(),
            });
        }
        Ok(Self { prefix, captures })
    }
}

/// Takes the text up to the next capture. A `<` that begins no capture is text.
fn take_literal<'a>(rest: &mut &'a str) -> &'a str {
    let mut starts = rest.match_indices('<').map(|(start, _)| start);
    let end = starts.find(|start| capture_name(rest.split_at(*start).1).is_some());
    let (literal, after) = rest.split_at(end.unwrap_or(rest.len()));
    *rest = after;
    literal
}

fn capture_name(text: &str) -> Option<&str> {
    let inner = text.strip_prefix('<')?;
    let (name, after) = inner.split_at(inner.find(['<', '>'])?);
    (after.starts_with('>') && is_label_name(name)).then_some(name)
}

const PATTERN_BYTES_MAX: usize = 16 << 10;
