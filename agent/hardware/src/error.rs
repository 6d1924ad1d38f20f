//! Why the program ends, and why a device gives no reading.

use std::io;

/// An error that ends the program.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HardwareError {
    #[error("{0}; see --help")]
    Usage(String),
    #[error("cannot {action}: {source}")]
    Io { action: String, source: io::Error },
}

/// Why one reading of one device has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DeviceError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("{command} failed with status {status:#x}")]
    Status { command: &'static str, status: u32 },
    #[error("the reply to {0} is malformed")]
    Malformed(&'static str),
}

impl HardwareError {
    pub(crate) fn exit_status(&self) -> u8 {
        match self {
            Self::Io { .. } => 1,
            Self::Usage(_) => 2,
        }
    }
}

impl DeviceError {
    pub(crate) fn is_denied(&self) -> bool {
        matches!(self, Self::Io(why) if why.kind() == io::ErrorKind::PermissionDenied)
    }
}

/// Returns a function that says of an error what was being done.
pub(crate) fn failed_to<E: Into<io::Error>>(action: &str) -> impl Fn(E) -> HardwareError {
    move |source| HardwareError::Io { action: action.to_owned(), source: source.into() }
}
