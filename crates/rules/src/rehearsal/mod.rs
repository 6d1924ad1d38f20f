//! Tries rules on the past: when they would have fired, and which messages would have gone out.
//!
//! ```text
//! search   how far back data reaches, and how much of that fits into the time allowed
//! plan     which rules take part, and in which order recorded series can be computed
//! replay   the broker's own rule states and dispatcher, on a virtual clock
//! source   answers their instant queries out of range queries (`chunk`)
//! report   counts and words the result
//! ```
//!
//! Nothing is stored and nothing is sent. What recording rules would have written is kept in memory.

mod chart;
mod chunk;
mod plan;
mod replay;
mod report;
mod request;
mod search;
mod source;
mod syntax;

pub use chart::RehearsedChart;
pub use report::{RehearsalReport, RehearsedFiring, RehearsedMessage, RehearsedRule};
pub use request::{RehearsalError, RehearsalRequest};
pub use search::rehearse;

#[cfg(test)]
pub(crate) mod test_store;
#[cfg(test)]
mod tests;
