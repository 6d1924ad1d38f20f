//! Background work: sealing heads, compacting segments, and removing what has expired or was deleted.

pub(crate) mod catalog;
pub(crate) mod eviction;
mod inputs;
mod job;
mod level_purges;
mod plan;
mod retention;
mod seal;
pub(crate) mod worker;
