//! Why a request to a running broker fails.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    #[error(
        "no broker is running on {}; start one with `strobe up`, use sudo for the system service, or pass the correct --dir. One that waits for its seeds or a restore says so in its log",
        .0.display()
    )]
    NoBroker(PathBuf),
    #[error("{} belongs to another user: run this command with sudo", .0.display())]
    OtherUser(PathBuf),
    /// `server` is a URL, or "the broker on" a directory.
    #[error("{server} is not responding: {cause}")]
    Unreachable { server: String, cause: io::Error },
    #[error(
        "{url} is not trusted: {cause}. To trust the fleet's CA, pass --ca-file with authority.crt from the dashboard's state directory"
    )]
    Untrusted { url: String, cause: io::Error },
    #[error("no request was sent to {0}")]
    NotSent(String),
    #[error(
        "{server} is unresponsive: no reply for {} s. Its process may be stopped (state T in `ps`) or blocked on disk I/O (state D). The request may still be carried out when it resumes",
        waited.as_secs()
    )]
    Hung { server: String, waited: Duration },
    #[error(
        "{server} is running, but did not respond within {} s; it may be blocked on disk I/O. The request may still be carried out",
        waited.as_secs()
    )]
    Slow { server: String, waited: Duration },
    #[error(
        "authentication required: put an API key from `strobe key create` in STROBE_KEY or --key-file. On the broker's machine, you can omit --url and STROBE_URL instead, with sudo if Strobe runs as another user"
    )]
    NeedsKey,
    /// The route does not exist, or not for this requester.
    #[error("{message}")]
    NoRoute { message: String },
    /// A write has been stored, but for this many samples.
    #[error("{message}")]
    SamplesRefused { samples: u64, message: String },
    /// Any other status but success.
    #[error("{message}")]
    Refused { status: u16, message: String },
}

impl RequestError {
    /// Returns whether the same request may succeed later.
    pub(crate) fn is_temporary(&self) -> bool {
        match self {
            Self::Refused { status, .. } => matches!(status, 429 | 499..),
            Self::NeedsKey
            | Self::OtherUser(_)
            | Self::NoRoute { .. }
            | Self::SamplesRefused { .. } => false,
            _ => true,
        }
    }
}
