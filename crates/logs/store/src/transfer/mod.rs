//! Moves entries from one store to another as encoded blocks, without ingesting them again.
//!
//! ```text
//! LogSnapshot::send_segments ──▶ PortableSegment ──▶ LogWriter::adopt ──▶ sealed by the maintenance
//! ```
//!
//! A segment's file cannot be used as it is. Its encryption is tied to its store and number, it may hold deleted
//! entries, and after a failover the receiver has some of its entries already. So each side decodes and rewrites the
//! blocks that lose entries, and copies the others. Adopting the same entries twice changes nothing.

mod adopt;
mod block;
pub(crate) mod portable;
mod send;
