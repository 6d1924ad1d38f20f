//! Failed operations, and the damage that reading finds.

use crate::record::RECORD_BYTES_MAX;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Why the journal could not do something.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// An I/O operation failed.
    #[error("{doing} {path}: {source}")]
    Io {
        /// What was being done.
        doing: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The underlying error.
        source: std::io::Error,
    },
    /// No space left.
    #[error("{path}: no space left on the device; free some space (data already written is safe)")]
    Full {
        /// The file.
        path: PathBuf,
    },
    /// Another process has locked the directory.
    #[error("{path} is in use by another process; stop it, or use another directory")]
    Locked {
        /// The directory.
        path: PathBuf,
    },
    /// Another version wrote the directory.
    #[error("{path} was written by another version ({found:?}); this one reads {wanted:?}")]
    Version {
        /// The version file.
        path: PathBuf,
        /// The version in the file.
        found: String,
        /// The version that this program reads.
        wanted: String,
    },
    /// A record that is empty or too large.
    #[error("a record of {bytes} bytes; 1 to {RECORD_BYTES_MAX} are allowed")]
    Record {
        /// Its size.
        bytes: usize,
    },
}

/// A place that recovery could not read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct JournalDamage {
    /// The file.
    pub path: PathBuf,
    /// The first byte that is not part of a valid record.
    pub offset: u64,
    /// What is wrong with it.
    pub why: DamageKind,
}

/// What is wrong with a file or a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DamageKind {
    /// The file has no bytes.
    #[error("the file is empty; its contents are lost")]
    EmptyFile,
    /// The file is no journal.
    #[error("the file does not start with the journal's magic number")]
    NoMagic,
    /// The file ends within a record's header.
    #[error("torn: truncated record header")]
    TornHeader,
    /// The file ends within a record's payload.
    #[error("torn: truncated record")]
    TornRecord,
    /// A record's length cannot be right.
    #[error("corrupt: invalid record length")]
    InvalidLength,
    /// A record's checksum does not match.
    #[error("corrupt: record CRC32C mismatch")]
    WrongChecksum,
}

impl DamageKind {
    /// Returns whether a crash can leave this. Such a record was never acknowledged.
    #[must_use]
    pub fn is_torn(self) -> bool {
        matches!(self, Self::TornHeader | Self::TornRecord)
    }
}

/// Returns a mapper that adds the action and path to an I/O error, and singles out a full disk.
pub(crate) fn io_error(
    doing: &'static str,
    path: &Path,
) -> impl FnOnce(std::io::Error) -> JournalError {
    move |source| match source.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            JournalError::Full { path: path.to_owned() }
        }
        _ => JournalError::Io { doing, path: path.to_owned(), source },
    }
}
