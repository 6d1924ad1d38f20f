//! LogQL text to a syntax tree, and back.
//!
//! ```text
//! text ──lexer──▶ tokens ──log_parser, metric_parser──▶ ast ──display──▶ text
//! ```
//!
//! Parsing what `Display` prints gives the same tree. The length of a query, the height of its tree
//! and the number of its stages and regular expressions are bounded, so walking it may recurse.

#![deny(clippy::indexing_slicing)]

pub mod ast;
mod cursor;
mod display;
mod error;
mod label_filter_parser;
mod log_parser;
mod metric_parser;
mod names;
mod query;
#[cfg(test)]
mod tests;

pub use error::ParseError;
pub use query::{parse, parse_labels, parse_selector};
pub use strobe_log_syntax::quantity::parse_duration_ns;
