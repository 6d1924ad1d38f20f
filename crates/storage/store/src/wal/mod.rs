//! The write-ahead log: its records and their replay. Its files are kept by `strobe_journal`.
//!
//! Every WAL file stands alone: the schemas and labels that its rows need are written into it
//! before them, so that a file can be removed without a look at the others.

pub(crate) mod backlog;
mod copied_range;
pub(crate) mod durability;
pub(crate) mod follower;
pub(crate) mod frame_records;
mod import;
pub(crate) mod losses;
pub(crate) mod pack;
mod record;
pub(crate) mod replay;
pub(crate) mod report;
pub(crate) mod series_records;

pub(crate) use copied_range::CopiedRange;
#[cfg(any(test, fuzzing, feature = "fuzz"))]
pub(crate) use record::FRAME;
#[cfg(any(fuzzing, feature = "fuzz"))]
pub(crate) use record::{DEFINITIONS, NUMBERED_SAMPLES};
pub(crate) use record::{
    DELTA, LABELS, SAMPLES, SCHEMA, SamplesRecord, WalRecord, decode, encode_labels,
    encode_samples, encode_schema, is_copied, kind_byte,
};

#[cfg(test)]
mod tests;
