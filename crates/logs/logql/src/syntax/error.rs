//! The error of a query that cannot be parsed.

/// What is wrong with a query, and where.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("parse error at line {line}, col {column}: {message}")]
pub struct ParseError {
    line: usize,
    column: usize,
    message: String,
}

impl ParseError {
    /// `offset` counts bytes. Lines and columns count from 1, and columns count characters.
    pub(super) fn new(query: &str, offset: usize, message: &str) -> Self {
        let before = query.get(..offset).unwrap_or(query);
        Self {
            line: 1 + before.matches('\n').count(),
            column: 1 + before.chars().rev().take_while(|letter| *letter != '\n').count(),
            // A message may quote a token of any length.
            message: message.chars().take(MESSAGE_CHARS_MAX).collect(),
        }
    }
}

const MESSAGE_CHARS_MAX: usize = 500;
