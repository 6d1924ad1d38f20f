//! The location and the limits of a spool.

use std::path::PathBuf;

/// Where a spool is and how large it may get.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SpoolConfig {
    /// Its directory.
    pub dir: PathBuf,
    /// The size limit on disk.
    pub disk_bytes_max: u64,
    /// The size limit in memory, for when the disk cannot be written.
    pub memory_bytes_max: usize,
}
