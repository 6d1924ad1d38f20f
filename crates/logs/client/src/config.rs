//! A logger's settings, after they have been checked.

use crate::level::Level;
use crate::transport::Destination;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Clone, Debug)]
pub(crate) struct LoggerConfig {
    /// Sorted by name, with `service_name`.
    pub(crate) labels: Vec<StreamLabel>,
    pub(crate) level: Level,
    pub(crate) destination: Destination,
    pub(crate) buffer_bytes: usize,
    pub(crate) spool_dir: Option<PathBuf>,
    pub(crate) spool_bytes_max: u64,
    /// How long a call waits for room. `None` drops at once, the low levels first.
    pub(crate) block_max: Option<Duration>,
    pub(crate) exit_timeout: Duration,
    pub(crate) captures_panics: bool,
    pub(crate) prints_warnings: bool,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct StreamLabel {
    pub(crate) name: String,
    pub(crate) value: String,
}

pub(crate) const BUFFER_BYTES_MIN: usize = 64 << 10;
