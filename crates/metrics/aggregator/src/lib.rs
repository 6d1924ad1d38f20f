//! What is aggregated, and what an output sends. No I/O, no clock.
//!
//! ```text
//! samples ─► RuleWindows of each broker ─ a summary of each series ─► RuleMerger of one broker ─► aggregates
//! samples ─► OutputSeries: select, relabel, encode ─► request bodies
//! ```
//!
//! The crate is internal to the broker: its API may change.

pub mod config;
pub mod output_series;

pub mod rule;
pub mod windows;

pub mod merger;

#[cfg(test)]
mod tests;
