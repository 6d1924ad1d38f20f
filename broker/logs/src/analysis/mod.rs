//! Counts committed lines by stream, level and pattern, and notices patterns that a service has not had before.
//!
//! ```text
//! the store's tail ──▶ miners ──▶ counters ───────────────────────────────────────▶ series
//!                        │  └──▶ news: a candidate ──no other broker knows it──▶ series
//!                        └── taught to the other brokers (sharing), and saved (state_file)
//! ```
//!
//! Ingest never waits for any of this. Lines that leave the tail before they are read are counted as skipped. The
//! threads are in `run/analysis.rs` and `run/pattern_sharing.rs`.

mod counters;
mod labels;
mod miners;
mod news;
mod seen_labels;
pub(crate) mod settings;
pub(crate) mod sharing;
pub mod state;
pub mod state_file;

#[cfg(test)]
mod tests;
