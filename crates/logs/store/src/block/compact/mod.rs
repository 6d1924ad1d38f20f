//! The compact format: lines as templates, with their variables in typed columns.
//!
//! ```text
//! 12:00:01.250 GET /cart took 17 ms for 10.0.0.8     the line
//! <clock>" GET /cart took "<number>" ms for "<string>     its template: dictionary strings and columns
//!
//! 2 | has gap markers (1 byte) | strings | hex ids | templates | entries | columns | layouts, if any
//! ```
//!
//! The sections are in the order in which a search needs them, and it stops as soon as no line can match. A column
//! belongs to no template: all that have `took ` before a number share one. Metadata has templates too, whose parts
//! are names and values in turn.
//!
//! The entries section has the entry table, then 3 sequences of integers: each text's template, each metadata's
//! template, and each text's change in length. With the lengths, counting lines and their spans needs no column.
//!
//! Writing: [`tokens`] finds a line's variables, [`miner`] groups lines by template, and [`encoder`] lays out the
//! sections. Reading: [`search`] decides a filter for each template, and [`scan`] builds only the lines that it must.
//!
//! A query about fields reduces the [`layouts`] or else the templates to [`shapes`], and [`classify`] reads only their columns.
//! The few lines that it needs whole are [`picked_rows`]. Templates that lack a needed value are [`excluded`].
//!
//! The reader relies on how lines are split: never between two bytes that are not ASCII, and each variable word of a line
//! has a digit, and otherwise only letters and `-._`.

mod classify;
mod columns;
mod dictionary;
mod encoder;
mod excluded;
mod interner;
mod layouts;
mod miner;
mod outline;
mod picked_rows;
mod sample;
mod scan;
mod search;
mod shapes;
mod signatures;
mod templates;
mod tokens;
mod transitions;
mod values;

pub(super) use classify::BlockClassifier;
pub(super) use encoder::{CompactEncoder, FORMAT};
pub(crate) use interner::StringInterner;
pub(super) use outline::BlockOutline;
pub(super) use scan::CompactDecoder;
