//! Where a database is, and as whom the agent logs in.

use super::kind::DatabaseKind;
use nix::sys::socket::{
    AddressFamily, SockFlag, SockType, UnixAddr, connect, getsockopt, setsockopt, socket, sockopt,
};
use nix::sys::time::{TimeVal, TimeValLike};
use nix::unistd::{Uid, User, geteuid};
use std::net::SocketAddr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, io};
use strobe_wire::secret_source::SecretSource;

/// Where a database is, and how to log in.
#[derive(Clone, Debug)]
pub(super) struct DatabaseTarget {
    pub(super) kind: DatabaseKind,
    pub(super) address: ServerAddress,
    /// By default the agent's own user, and none for Redis.
    pub(super) user: Option<String>,
    pub(super) database: Option<String>,
    pub(super) password: Option<SecretSource>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum ServerAddress {
    Unix(PathBuf),
    /// The listener of a found server.
    Tcp(SocketAddr),
    /// From the configuration. TLS is used if the server offers it.
    Named {
        host: String,
        port: u16,
    },
}

impl DatabaseTarget {
    pub(super) fn user_name(&self) -> String {
        self.user.clone().unwrap_or_else(|| user_name(geteuid().as_raw()))
    }
}

impl fmt::Display for ServerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unix(path) => path.display().fmt(f),
            Self::Tcp(address) => address.fmt(f),
            Self::Named { host, port } if host.contains(':') => write!(f, "[{host}]:{port}"),
            Self::Named { host, port } => write!(f, "{host}:{port}"),
        }
    }
}

pub(super) fn user_name(uid: u32) -> String {
    let user = User::from_uid(Uid::from_raw(uid)).ok().flatten();
    user.map_or_else(|| "strobe".to_owned(), |user| user.name)
}

/// Returns the process that listens at a Unix socket.
pub(super) fn listening_pid(path: &Path) -> Option<u64> {
    let credentials = getsockopt(&connect_unix(path).ok()?, sockopt::PeerCredentials).ok()?;
    u64::try_from(credentials.pid()).ok()
}

/// The standard library's would wait for ever at a server whose backlog is full.
pub(super) fn connect_unix(path: &Path) -> io::Result<OwnedFd> {
    let socket = socket(AddressFamily::Unix, SockType::Stream, SockFlag::SOCK_CLOEXEC, None)?;
    set_timeouts(&socket, CONNECT_TIMEOUT)?;
    connect(socket.as_raw_fd(), &UnixAddr::new(path)?)?;
    Ok(socket)
}

pub(super) fn set_timeouts(socket: &impl std::os::fd::AsFd, timeout: Duration) -> io::Result<()> {
    let timeout = TimeVal::microseconds(i64::try_from(timeout.as_micros()).unwrap_or(1));
    setsockopt(socket, sockopt::ReceiveTimeout, &timeout)?;
    Ok(setsockopt(socket, sockopt::SendTimeout, &timeout)?)
}

pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
