//! The audit log of changes and sign-ins: an append-only file of JSON lines, chained by hashes.
//!
//! ```text
//! {"log":"16 hex"}                                        the first line: which log this is
//! {"n":1,"at_ms":…,"who":…,"what":…,"on":…,"outcome":…,"hash":"SHA-256 of the hash before and this line"}
//! ```
//!
//! An entry is on disk before its request is answered. Changing a line breaks the chain from there. A log
//! that was rewritten or truncated does not reach the head that the brokers have agreed on
//! (`strobe_cluster::kinds::audit`). A full log loses its oldest quarter, and records that. `tally.rs` keeps
//! floods of refused calls from filling it.

mod chain;
mod file;
pub mod record;
pub mod search;
mod shared;
pub(crate) mod tally;

pub(crate) use chain::AuditAnchor;
pub use chain::AuditHead;
pub use shared::AuditLog;

#[cfg(test)]
mod tests;
