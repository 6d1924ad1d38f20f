//! Why copying has failed.

use std::io;
use std::path::{Path, PathBuf};

/// A failure at the origin or at the holder.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// A file operation failed.
    #[error("cannot {doing} {}: {source}", path.display())]
    Io {
        /// The operation.
        doing: &'static str,
        /// Its file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// A WAL cannot be read.
    #[error(transparent)]
    Journal(#[from] strobe_journal::JournalError),
    /// The holder has refused a request, or has not answered.
    #[error("{0}")]
    Holder(String),
    /// A request or a reply cannot be decoded.
    #[error("a message about a copy is malformed")]
    Malformed,
    /// The holder has restarted, or a later session has begun.
    #[error("the session has ended")]
    SessionEnded,
    /// The holder's file is not what the origin has sent.
    #[error("the copy of {0} is incomplete or damaged")]
    Mismatch(String),
}

pub(crate) fn io_error(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> CopyError {
    move |source| CopyError::Io { doing, path: path.to_owned(), source }
}
