//! A blocking connection to a database, on which every exchange has a deadline and a limit on its bytes.

use crate::clock::monotonic_ns;
use crate::services::target::{
    CONNECT_TIMEOUT, DatabaseTarget, ServerAddress, connect_unix, set_timeouts,
};
use rustls::pki_types::ServerName;
use rustls::{ClientConnection, StreamOwned};
use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::Arc;
use std::time::Duration;
use strobe_wire::server_trust::ServerTrust;

/// What a reading has found beside its samples.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ReadOutcome {
    pub(super) lacks_privilege: bool,
    pub(super) is_mariadb: bool,
    pub(super) is_full: bool,
}

/// Why a database has not answered.
#[derive(Debug)]
pub(super) enum AskError {
    /// Nobody listens, or the connection has ended.
    Closed,
    TimedOut,
    Unresolved,
    /// The reply is invalid, or too long.
    Malformed,
    Full,
    /// It is starting or recovering.
    Unavailable,
    /// It says that it is shutting down.
    Stopping,
    Denied(LoginDenial),
}

/// Why a login has failed.
#[derive(Debug)]
pub(super) enum LoginDenial {
    NeedsPassword,
    /// With the server's message.
    Refused(String),
    /// With the agent's own.
    Impossible(String),
}

pub(super) enum ServerConnection {
    Plain(BoundedSocket),
    Tls(Box<StreamOwned<ClientConnection, BoundedSocket>>),
}

pub(super) struct BoundedSocket {
    socket: File,
    deadline_ns: u64,
    bytes_left: usize,
}

impl ServerConnection {
    /// Connects, and begins the first exchange.
    pub(super) fn open(address: &ServerAddress) -> Result<Self, AskError> {
        let dial = |address: SocketAddr| {
            let stream = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT)?;
            stream.set_nodelay(true).map(|()| OwnedFd::from(stream))
        };
        let socket = match address {
            ServerAddress::Unix(path) => connect_unix(path)?,
            ServerAddress::Tcp(address) => dial(*address)?,
            ServerAddress::Named { host, port } => {
                let all = (host.as_str(), *port).to_socket_addrs();
                let mut all = all.map_err(|_| AskError::Unresolved)?;
                let first = dial(all.next().ok_or(AskError::Unresolved)?);
                first.or_else(|why| all.next().map_or(Err(why), dial))?
            }
        };

        let mut connection =
            Self::Plain(BoundedSocket { socket: socket.into(), deadline_ns: 0, bytes_left: 0 });
        connection.begin_exchange();
        Ok(connection)
    }

    /// Like the servers' own clients by default, it does not verify the certificate.
    pub(super) fn into_tls(self, host: &str) -> Result<Self, AskError> {
        let Self::Plain(socket) = self else { return Ok(self) };
        let config = ServerTrust::accepting_all().into_client_builder().with_no_client_auth();
        let name = ServerName::try_from(host.to_owned()).map_err(|_| AskError::Unresolved)?;
        let tls = ClientConnection::new(Arc::new(config), name).map_err(|_| AskError::Malformed)?;
        Ok(Self::Tls(Box::new(StreamOwned::new(tls, socket))))
    }

    /// Renews the deadline and the limit.
    pub(super) fn begin_exchange(&mut self) {
        let socket = match self {
            Self::Plain(socket) => socket,
            Self::Tls(stream) => &mut stream.sock,
        };
        socket.deadline_ns = monotonic_ns() + EXCHANGE_NS_MAX;
        socket.bytes_left = EXCHANGE_BYTES_MAX;
    }

    /// Returns whether nobody on the network can read what is sent.
    pub(super) fn is_private(&self, address: &ServerAddress) -> bool {
        matches!(self, Self::Tls(_)) || matches!(address, ServerAddress::Unix(_))
    }
}

impl Read for ServerConnection {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(socket) => socket.read(buffer),
            Self::Tls(stream) => stream.read(buffer),
        }
    }
}

/// The buffered side of a connection, from which messages are read.
pub(super) struct ServerStream(pub(super) io::BufReader<ServerConnection>);

impl ServerStream {
    pub(super) fn new(connection: ServerConnection) -> Self {
        Self(io::BufReader::with_capacity(BUFFER_BYTES, connection))
    }

    pub(super) fn send(&mut self, bytes: &[u8]) -> Result<(), AskError> {
        Ok(match self.0.get_mut() {
            ServerConnection::Plain(socket) => socket.write_all(bytes),
            ServerConnection::Tls(stream) => stream.write_all(bytes).and_then(|()| stream.flush()),
        }?)
    }

    pub(super) fn receive(&mut self, length: usize) -> Result<Vec<u8>, AskError> {
        if length > MESSAGE_BYTES_MAX {
            return Err(AskError::Malformed);
        }
        let mut bytes = vec![0; length];
        self.0.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    pub(super) fn receive_array<const N: usize>(&mut self) -> Result<[u8; N], AskError> {
        let mut bytes = [0; N];
        self.0.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    /// Whatever was received ahead of the handshake is discarded.
    pub(super) fn into_tls(self, host: &str) -> Result<Self, AskError> {
        self.0.into_inner().into_tls(host).map(Self::new)
    }

    pub(super) fn begin_exchange(&mut self) {
        self.0.get_mut().begin_exchange();
    }
}

impl BoundedSocket {
    /// Limits the next system call to the time that is left.
    fn arm(&self) -> io::Result<()> {
        let left_us = self.deadline_ns.saturating_sub(monotonic_ns()) / 1000;
        if left_us == 0 {
            return Err(ErrorKind::TimedOut.into());
        }
        set_timeouts(&self.socket, Duration::from_micros(left_us))
    }
}

impl Read for BoundedSocket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.arm()?;
        let length = self.socket.read(buffer)?;
        self.bytes_left = self.bytes_left.checked_sub(length).ok_or(ErrorKind::InvalidData)?;
        Ok(length)
    }
}

impl Write for BoundedSocket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.arm()?;
        let flags = nix::sys::socket::MsgFlags::MSG_NOSIGNAL;
        Ok(nix::sys::socket::send(self.socket.as_raw_fd(), bytes, flags)?)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl From<io::Error> for AskError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            ErrorKind::TimedOut | ErrorKind::WouldBlock => Self::TimedOut,
            ErrorKind::InvalidData => Self::Malformed,
            ErrorKind::PermissionDenied => {
                Self::Denied(LoginDenial::Impossible("has a socket that may not be used".into()))
            }
            _ => Self::Closed,
        }
    }
}

impl DatabaseTarget {
    /// Reads the password anew, so that its file may be replaced while the agent runs.
    pub(super) fn read_password(&self) -> Result<Option<String>, AskError> {
        let password = self.password.as_ref().map(|source| source.read()).transpose();
        password.map_err(|why| {
            AskError::Denied(LoginDenial::Impossible(format!("lacks its password: {why}")))
        })
    }
}

/// For a login, or for all queries of one reading.
const EXCHANGE_NS_MAX: u64 = 8_000_000_000;
const EXCHANGE_BYTES_MAX: usize = 512 << 10;
const MESSAGE_BYTES_MAX: usize = 128 << 10;
const BUFFER_BYTES: usize = 4096;
