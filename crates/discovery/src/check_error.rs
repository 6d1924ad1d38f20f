//! Why a check of a machine fails. The text is what its alert says.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

/// The cause of one failed check.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Tls(#[from] rustls::Error),
    #[error(transparent)]
    Dns(#[from] crate::dns::DnsError),
    #[error("{0}")]
    Random(getrandom::Error),
    #[error("{to}: {source}")]
    Connect { to: SocketAddr, source: io::Error },
    #[error("no response within {} ms", .0.as_millis())]
    NoResponse(Duration),
    #[error("timed out waiting for a response")]
    TimedOut,
    #[error("the response is not HTTP")]
    NotHttp,
    #[error("GET {path} returned status {status}")]
    Status { path: String, status: u16 },

    #[error("the server has no IPv4 address for {0}")]
    NoAddress(String),
    #[error("the server reports that {0} does not exist")]
    NoSuchName(String),
    #[error("the server returned {code:?} for {name}")]
    DnsFailure { code: simple_dns::RCODE, name: String },
    #[error("the response is truncated, and TCP has failed: {0}")]
    TcpFallback(Box<Self>),
    #[error("the response over TCP is malformed")]
    MalformedOverTcp,

    #[error("this broker has no script directory")]
    NoScriptDirectory,
    #[error("{name} {cause}")]
    Script { name: String, cause: Box<Self> },
    #[error("cannot be run: {0}")]
    Spawn(io::Error),
    #[error("timed out and was killed")]
    ScriptTimedOut,
    #[error("exited with code {0}")]
    ExitCode(i32),
    #[error("was killed")]
    Killed,
}
