//! The sockets that syslog arrives on.

use super::config::SyslogAddress;
use super::tls;
use super::tls::SyslogTlsFiles;
use mio::net::{TcpListener, UdpSocket, UnixDatagram};
use mio::{Interest, Registry, Token};
use nix::sys::socket::sockopt::{GetStruct, RcvBuf, RcvBufForce};
use nix::sys::socket::{getsockopt, setsockopt};
use rustls::ServerConfig;
use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::Path;
use std::sync::Arc;

#[derive(Debug)]
pub(super) enum SyslogListener {
    Udp { socket: UdpSocket, known_drops: u32 },
    Unix(UnixDatagram),
    Stream { socket: TcpListener, tls: Option<Arc<ServerConfig>> },
}

/// `SO_MEMINFO` (Linux 4.12). It has the counter of `SO_RXQ_OVFL`, which is only delivered with a later datagram and so
/// misses the drops at the end of a burst.
#[derive(Clone, Copy)]
struct MemoryInfo;
nix::getsockopt_impl!(
    MemoryInfo,
    libc::SOL_SOCKET,
    libc::SO_MEMINFO,
    [u32; 9],
    GetStruct<[u32; 9]>
);

impl SyslogListener {
    pub(super) fn bind(
        address: &SyslogAddress,
        files: &SyslogTlsFiles,
        registry: &Registry,
        token: Token,
    ) -> io::Result<Self> {
        let mut listener = match address {
            SyslogAddress::Udp(address) => {
                let socket = UdpSocket::bind(*address)?;
                // Without CAP_NET_ADMIN, net.core.rmem_max limits the size.
                setsockopt(&socket, RcvBufForce, &RECEIVE_BUFFER_BYTES)
                    .or_else(|_| setsockopt(&socket, RcvBuf, &RECEIVE_BUFFER_BYTES))?;
                Self::Udp { socket, known_drops: 0 }
            }
            SyslogAddress::Tcp(address) => {
                Self::Stream { socket: TcpListener::bind(*address)?, tls: None }
            }
            SyslogAddress::Tls(address) => Self::Stream {
                tls: Some(tls::server_config(files)?),
                socket: TcpListener::bind(*address)?,
            },
            SyslogAddress::Unix(path) => Self::Unix(bind_unix(path)?),
        };
        // After a restart, all senders connect at once.
        if let Self::Stream { socket, .. } = &listener {
            nix::sys::socket::listen(socket, nix::sys::socket::Backlog::MAXALLOWABLE)?;
        }
        match &mut listener {
            Self::Udp { socket, .. } => registry.register(socket, token, Interest::READABLE),
            Self::Unix(socket) => registry.register(socket, token, Interest::READABLE),
            Self::Stream { socket, .. } => registry.register(socket, token, Interest::READABLE),
        }?;
        Ok(listener)
    }

    /// Returns how many datagrams the kernel has dropped since the last call.
    pub(super) fn take_drops(&mut self) -> u32 {
        let Self::Udp { socket, known_drops } = self else { return 0 };
        let Ok([.., drops]) = getsockopt(socket, MemoryInfo) else { return 0 };
        drops.wrapping_sub(std::mem::replace(known_drops, drops))
    }
}

fn bind_unix(path: &Path) -> io::Result<UnixDatagram> {
    // Only a socket that nobody listens on is replaced: the path may be another syslog daemon's.
    let is_socket = fs::symlink_metadata(path).is_ok_and(|found| found.file_type().is_socket());
    if is_socket
        && UnixDatagram::unbound()?
            .connect(path)
            .is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
    {
        fs::remove_file(path)?;
    }
    let socket = UnixDatagram::bind(path)?;
    // As with /dev/log, every user may log. The directory's permissions can restrict that.
    fs::set_permissions(path, Permissions::from_mode(0o666))?;
    Ok(socket)
}

/// It has to hold what arrives during an fsync of the spool.
const RECEIVE_BUFFER_BYTES: usize = 4 << 20;
