//! The syntax that queries, pipelines and patterns share, so that they read a line or a filter alike.
//!
//! It is apart from LogQL because an agent needs it, and must not link a store.

#![deny(clippy::indexing_slicing)]

pub mod decolorize;
mod digits;
pub mod json;
pub mod logfmt;

pub mod filter;
pub mod lexer;
pub mod quantity;
pub mod quoting;

/// How closely text has to follow Loki's syntax.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Strictness {
    /// A query fails wherever it does in Loki.
    Loki,
    /// Collection also takes what programs and operators commonly write.
    Lenient,
}

pub use digits::find_digit;
