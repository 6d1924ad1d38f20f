//! Why a logger cannot be built.

use std::path::PathBuf;
use std::{fmt, io};

/// Why a logger cannot be built. An agent or broker that is absent is no error.
#[derive(Debug)]
#[non_exhaustive]
pub enum BuildError {
    /// A setting is invalid. The text says which, and what is expected.
    Setting(String),
    /// The spool directory cannot be created or locked.
    #[non_exhaustive]
    Spool {
        /// The directory.
        path: PathBuf,
        /// The system's reason.
        cause: io::Error,
    },
    /// A thread cannot be started.
    Thread(io::Error),
}

impl fmt::Display for BuildError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Setting(why) => f.write_str(why),
            Self::Spool { path, cause } => write!(
                f,
                "cannot use the spool {}: {cause}; choose a local directory that this user can write",
                path.display()
            ),
            Self::Thread(cause) => write!(f, "cannot start the logger's threads: {cause}"),
        }
    }
}

impl std::error::Error for BuildError {}
