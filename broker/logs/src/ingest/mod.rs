//! The way of log entries into the store.
//!
//! ```text
//! network loop, routes ──queue──▶ writer: decompress, admit, append … commit ──▶ LogReply
//! ```

pub(crate) mod admit;
mod client_sources;
mod copied;
pub mod counts;
pub mod demotion;
pub(crate) mod own_secrets;
pub(crate) mod queue;
pub mod writer;

#[cfg(test)]
mod tests;
