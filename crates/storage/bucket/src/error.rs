//! Why the archive could not be read or written.

use std::io;
use std::path::{Path, PathBuf};

/// No variant quotes a secret or a signed URL.
#[derive(Debug, thiserror::Error)]
pub enum BucketError {
    /// A file operation failed.
    #[error("cannot {doing} {}: {source}", path.display())]
    Io {
        /// What was being done.
        doing: &'static str,
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// Another attempt may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// Somebody has to change a setting, a right or a quota.
    #[error("{0}")]
    Refused(String),
    /// No source of credentials is configured.
    #[error(
        "no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or --archive-credentials-file"
    )]
    NoCredentials,
    /// There is no such object.
    #[error("{0} is missing from the archive")]
    Missing(String),
    /// An object does not match its checksum.
    #[error("the archive returned wrong bytes for {0}")]
    Damaged(String),
    /// The caller has set the stop flag.
    #[error("the broker is stopping")]
    Stopped,
}

impl BucketError {
    /// Adds the local name to that of an unusable object.
    pub(crate) fn of_file(mut self, path: &Path) -> Self {
        if let Self::Missing(name) | Self::Damaged(name) = &mut self {
            *name = format!("{} ({name})", path.display());
        }
        self
    }

    /// Returns whether the archive works, but one object is unusable.
    pub(crate) fn is_loss(&self) -> bool {
        matches!(self, Self::Missing(_) | Self::Damaged(_))
    }
}

pub(crate) fn io_error(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> BucketError {
    move |source| BucketError::Io { doing, path: path.to_owned(), source }
}
