//! Why the store could not do something.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use strobe_journal::JournalError;
use strobe_wire::frame::FrameError;
use strobe_wire::ids::{HostId, SchemaId};
use strobe_wire::schema::SchemaError;

/// Why the store could not do something.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// A file operation failed.
    #[error("{doing} {path}: {source}")]
    Io {
        /// What was being done.
        doing: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// The WAL could not be opened or written.
    #[error("write-ahead log: {0}")]
    Journal(#[from] JournalError),
    /// Free space is below its minimum, or too much waits for a commit.
    #[error(
        "{path} has {free} bytes free and {floor} must stay free: writes are rejected until space is \
         freed (lower the size cap or the retention, or remove other files)"
    )]
    Full {
        /// The store's directory.
        path: PathBuf,
        /// Bytes free.
        free: u64,
        /// Bytes that must stay free.
        floor: u64,
    },
    /// The selection matches too much.
    #[error("the selection matches more than {max} series; use narrower matchers")]
    SeriesMax {
        /// The limit.
        max: usize,
    },
    /// The scan touches too much.
    #[error("the query reads more than {max} samples; use a shorter range or fewer series")]
    SamplesMax {
        /// The limit.
        max: u64,
    },
    /// The series that are read together need more memory than the scan may use.
    #[error("the scan needs more than {max} bytes at once; use a shorter range or fewer series")]
    ScanBytesMax {
        /// The limit.
        max: usize,
    },
    /// The label names or values exceed the allowed size of the answer.
    #[error("the names or values of these labels exceed {max} bytes; use narrower matchers")]
    LabelBytesMax {
        /// The limit.
        max: usize,
    },
    /// A matcher's pattern is not a regular expression.
    #[error("label {name:?}: {value:?} is not a valid regular expression: {why}")]
    Pattern {
        /// The label.
        name: String,
        /// The pattern.
        value: String,
        /// What the parser says.
        why: String,
    },
    /// A row arrived before its schema.
    #[error("host {host}: schema {schema} was not sent before its row")]
    SchemaUnknown {
        /// The host.
        host: HostId,
        /// The schema.
        schema: SchemaId,
    },
    /// A row's number of columns differs from its schema's.
    #[error(
        "host {host}: received a row of {found} columns for schema {schema}, which has {wanted}"
    )]
    Columns {
        /// The host.
        host: HostId,
        /// The schema.
        schema: SchemaId,
        /// Columns of the row.
        found: usize,
        /// Columns of the schema.
        wanted: usize,
    },
    /// A schema that breaks the data model.
    #[error(transparent)]
    Schema(#[from] SchemaError),
    /// The bytes are not a valid frame.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// Stored bytes are damaged.
    #[error("{path} at byte {offset}: {why}")]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// The position in the file.
        offset: u64,
        /// What is wrong.
        why: String,
    },
    /// The caller's visitor stopped a scan for this reason.
    #[error("{0}")]
    Visitor(String),
}

impl StoreError {
    /// Returns whether the cause is a lack of disk space.
    pub(crate) fn is_full(&self) -> bool {
        match self {
            Self::Io { source, .. } => {
                matches!(source.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
            }
            Self::Journal(why) => matches!(why, JournalError::Full { .. }),
            Self::Full { .. } => true,
            _ => false,
        }
    }
}

/// Returns a function for `map_err` that adds the operation and the path.
pub(crate) fn io_error(
    doing: &'static str,
    path: &Path,
) -> impl FnOnce(std::io::Error) -> StoreError {
    move |source| StoreError::Io { doing, path: path.to_owned(), source }
}
