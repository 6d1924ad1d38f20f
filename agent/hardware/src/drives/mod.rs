//! The health of drives, under smartctl_exporter's names.
//!
//! ```text
//! sysfs: which drives, and how to reach them ─▶ job ─▶ nvme, ata or scsi ─▶ health ─▶ watched: the last of each
//! ```

pub(crate) mod ata;
mod health;
mod job;
pub(crate) mod nvme;
pub(crate) mod scsi;
mod sense;
mod sysfs;
mod watched;

#[cfg(any(test, feature = "fuzz"))]
pub(crate) use health::DriveAnswer;
pub(crate) use health::VERDICT;
pub(crate) use job::{DriveJob, DriveOutcome};
pub(crate) use nvme::NvmeCommand;
pub(crate) use sense::{ScsiCommand, ScsiReply};
pub(crate) use sysfs::list;
pub(crate) use watched::{HANGING_AFTER, WatchedDrive, is_failed_line};

#[cfg(test)]
#[expect(clippy::indexing_slicing, reason = "a test may panic")]
mod tests;
