//! The way in: dropping what is known already, the WAL, and commits.

mod coverage;
pub(crate) mod extents;
pub(crate) mod intake;
pub(crate) mod push_keys;
pub(crate) mod wal;
pub(crate) mod writer;

pub(crate) use coverage::Coverage;
