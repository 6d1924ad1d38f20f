//! Why the log store could not do something.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use strobe_journal::JournalError;
use strobe_store::StoreError;

/// Why the log store could not do something.
#[derive(Debug, thiserror::Error)]
pub enum LogStoreError {
    /// An I/O operation failed.
    #[error("cannot {doing} {path}: {source}")]
    Io {
        /// What was being done.
        doing: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The disk is full, or has less free space than logs must leave.
    #[error(
        "{path}: not enough free disk space for logs; free some space or lower broker.logs.size_max"
    )]
    Full {
        /// The file or directory.
        path: PathBuf,
    },
    /// Too many entries wait to be sealed.
    #[error("logs arrive faster than they can be stored; try again later")]
    Backlog,
    /// A run would begin one stream too many.
    #[error(
        "{0} log streams were written in the last hour, which is the limit; use fewer label values or raise broker.logs.streams_max. The broker's log names the labels with many values"
    )]
    TooManyStreams(usize),
    /// A run would begin one source too many.
    #[error("{0} log sources were written in the last hour, which is the limit; try again later")]
    TooManySources(usize),
    /// Too many deletions wait to be processed.
    #[error("{0} deletions wait to be processed, which is the limit; try again later")]
    TooManyDeletions(usize),
    /// A run cannot be stored.
    #[error("invalid log entries: {0}")]
    InvalidRun(&'static str),
    /// A newer version wrote the directory.
    #[error("{path} has the format {found:?}, which this version does not read; upgrade Strobe")]
    Version {
        /// The version file.
        path: PathBuf,
        /// What it says.
        found: String,
    },
    /// A file does not hold what was written to it.
    #[error("{path} is damaged: {why}")]
    Damaged {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        why: String,
    },
    /// The WAL cannot be opened or written.
    #[error("log WAL: {0}")]
    Wal(#[source] JournalError),
    /// A label matcher is invalid.
    #[error(transparent)]
    Matcher(#[from] StoreError),
    /// A line filter is invalid.
    #[error(transparent)]
    Filter(#[from] LineFilterError),
    /// The caller cancelled a scan or a compaction.
    #[error("the request was cancelled")]
    Cancelled,
}

/// A regular expression in a line filter is invalid or too large.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("invalid regular expression {pattern:?} in a line filter: {reason}")]
pub struct LineFilterError {
    pub(crate) pattern: String,
    pub(crate) reason: String,
}

impl LogStoreError {
    /// Returns whether the same call may succeed later, so that a sender should keep its entries and retry.
    #[cfg(test)]
    pub(crate) fn is_temporary(&self) -> bool {
        matches!(
            self,
            Self::Io { .. }
                | Self::Full { .. }
                | Self::Backlog
                | Self::TooManySources(_)
                | Self::TooManyDeletions(_)
                | Self::Wal(_)
        )
    }
}

impl From<JournalError> for LogStoreError {
    fn from(error: JournalError) -> Self {
        match error {
            JournalError::Full { path } => Self::Full { path },
            other => Self::Wal(other),
        }
    }
}

/// Returns a mapper that adds the action and the path to an I/O error, and singles out a full disk and damage.
pub(crate) fn io_error(
    doing: &'static str,
    path: &Path,
) -> impl FnOnce(io::Error) -> LogStoreError {
    move |source| match source.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            LogStoreError::Full { path: path.to_owned() }
        }
        ErrorKind::InvalidData => damaged(path, source.to_string()),
        ErrorKind::UnexpectedEof => damaged(path, "the file is truncated"),
        _ => LogStoreError::Io { doing, path: path.to_owned(), source },
    }
}

pub(crate) fn damaged(path: &Path, why: impl Into<String>) -> LogStoreError {
    LogStoreError::Damaged { path: path.to_owned(), why: why.into() }
}
