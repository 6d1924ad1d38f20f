//! Reading: from a request to entries.
//!
//! ```text
//! selector ──▶ queue ──▶ unit ──▶ decoded ──▶ merge ──▶ visitor
//! ```
//!
//! The selector picks chunks from heads and indexes. A *unit* is the selected chunks of one block or head page. The
//! queue yields units in the order of their first possible entry, and reads an index only when its segment is next.

mod by_fields;
pub(crate) mod decoded;
mod listing;
mod merge;
mod other_retention;
mod queue;
pub(crate) mod rank;
pub(crate) mod request;
pub(crate) mod restorer;
mod run;
pub(crate) mod selector;
pub(crate) mod snapshot;
pub(crate) mod tail;
pub(crate) mod unit;
