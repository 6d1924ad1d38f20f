//! Finds the Unix user at the other end of a loopback connection, by sock_diag(7).
#![expect(clippy::host_endian_bytes, reason = "netlink speaks the host's own order")]

use nix::libc::{AF_INET, AF_INET6, IPPROTO_TCP, NLM_F_REQUEST, NLMSG_ERROR};
use nix::sys::socket::{AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType};
use nix::sys::socket::{recv, send, socket};
use nix::unistd::{Uid, User, geteuid};
use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsRawFd;

/// The user of a connection to a listener that lets only some users in without credentials.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct LocalUser {
    pub(crate) name: String,
    /// Whether it is root, Strobe's own user, or the one who has started Strobe with sudo.
    pub(crate) is_trusted: bool,
}

/// Tells the users of connections apart.
#[derive(Debug)]
pub(crate) struct LocalUsers {
    trusted_uids: Vec<u32>,
    /// A name may come from a directory on the network, so each is looked up only once.
    names: HashMap<u32, String>,
    has_warned: bool,
}

impl LocalUsers {
    pub(crate) fn new() -> Self {
        let starter = std::env::var("SUDO_UID").ok().and_then(|uid| uid.parse().ok());
        let trusted_uids = [0, geteuid().as_raw()].into_iter().chain(starter).collect();
        Self { trusted_uids, names: HashMap::new(), has_warned: false }
    }

    /// Identifies the client of a connection that has just been accepted. One that is unknown is not trusted.
    pub(crate) fn identify(&mut self, stream: &mio::net::TcpStream) -> LocalUser {
        match client_uid(stream) {
            Ok(Some(uid)) => {
                return LocalUser {
                    name: self.name_of(uid),
                    is_trusted: self.trusted_uids.contains(&uid),
                };
            }
            Ok(None) => {}
            Err(why) if !std::mem::replace(&mut self.has_warned, true) => {
                log::warn!(
                    "cannot tell which local user connects, so all have to sign in: sock_diag: {why}"
                );
            }
            Err(why) => log::debug!("sock_diag: {why}"),
        }
        LocalUser { name: "unknown".to_owned(), is_trusted: false }
    }

    fn name_of(&mut self, uid: u32) -> String {
        if self.names.len() >= NAMES_MAX {
            self.names.clear();
        }

        // The name only explains a refusal, which the number does too.
        let look_up = || match User::from_uid(Uid::from_raw(uid)) {
            Ok(Some(user)) => user.name,
            _ => uid.to_string(),
        };
        self.names.entry(uid).or_insert_with(look_up).clone()
    }
}

/// Returns `None` if the client has closed its socket.
fn client_uid(stream: &mio::net::TcpStream) -> io::Result<Option<u32>> {
    let Ok(client) = stream.peer_addr() else { return Ok(None) };
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    let netlink =
        socket(AddressFamily::Netlink, SockType::Raw, flags, SockProtocol::NetlinkSockDiag)?;

    // The kernel has answered by the time that `send` returns.
    send(netlink.as_raw_fd(), &request(client, stream.local_addr()?), MsgFlags::empty())?;
    let mut answer = [0; ANSWER_BYTES_MAX];
    recv(netlink.as_raw_fd(), &mut answer, MsgFlags::empty())?;

    // After a reset, another user's socket may have taken the client's port.
    if stream.peer_addr().is_err() {
        return Ok(None);
    }

    let word = |at: usize| [answer[at], answer[at + 1], answer[at + 2], answer[at + 3]];
    if i32::from(u16::from_ne_bytes([answer[4], answer[5]])) == NLMSG_ERROR {
        let error = io::Error::from_raw_os_error(-i32::from_ne_bytes(word(HEADER_BYTES)));
        return if error.kind() == io::ErrorKind::NotFound { Ok(None) } else { Err(error) };
    }

    // A closed socket has no inode, and may show uid 0. Without a connection, the kernel finds a listener on that port.
    let is_open = word(INODE_AT) != [0; 4] && answer[STATE_AT] != TCP_LISTEN;
    Ok(is_open.then(|| u32::from_ne_bytes(word(UID_AT))))
}

/// Builds an `nlmsghdr` and an `inet_diag_req_v2` for the socket at `client` that is connected to `server`.
fn request(client: SocketAddr, server: SocketAddr) -> Vec<u8> {
    // The kernel finds an IPv6 socket with a mapped address among those of IPv4.
    let addresses = [client, server].map(|address| address.ip().to_canonical());
    let family = if addresses[0].is_ipv4() { AF_INET } else { AF_INET6 };
    let byte = |constant: i32| constant.to_le_bytes()[0];

    let mut bytes = Vec::new();
    bytes.extend(REQUEST_BYTES.to_ne_bytes());
    bytes.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    bytes.extend(u16::from(byte(NLM_F_REQUEST)).to_ne_bytes());
    bytes.resize(HEADER_BYTES, 0);

    bytes.extend([byte(family), byte(IPPROTO_TCP), 0, 0]);
    bytes.extend(ALL_STATES);
    bytes.extend(client.port().to_be_bytes());
    bytes.extend(server.port().to_be_bytes());
    for address in addresses {
        match address {
            IpAddr::V4(address) => bytes.extend(address.octets().into_iter().chain([0; 12])),
            IpAddr::V6(address) => bytes.extend(address.octets()),
        }
    }
    bytes.extend(ANY_INTERFACE);
    bytes.extend(NO_COOKIE);
    bytes
}

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const TCP_LISTEN: u8 = 10;
const ALL_STATES: [u8; 4] = [0xff; 4];
const ANY_INTERFACE: [u8; 4] = [0; 4];
const NO_COOKIE: [u8; 8] = [0xff; 8];
const HEADER_BYTES: usize = 16;
const REQUEST_BYTES: u32 = 72;
/// The fields of `inet_diag_msg`, which follows the header.
const STATE_AT: usize = HEADER_BYTES + 1;
const UID_AT: usize = HEADER_BYTES + 64;
const INODE_AT: usize = HEADER_BYTES + 68;
/// The attributes behind the message are cut off.
const ANSWER_BYTES_MAX: usize = INODE_AT + 4;
const NAMES_MAX: usize = 1024;

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{Shutdown, TcpListener, TcpStream};

    #[test]
    fn a_client_is_known_until_it_closes_its_socket() {
        for (listen, connect) in
            [("127.0.0.1", "127.0.0.1"), ("127.0.0.1", "::ffff:127.0.0.1"), ("::1", "::1")]
        {
            // Some machines have no IPv6.
            let Ok(listener) = TcpListener::bind((listen, 0)) else { continue };
            let Ok(client) = TcpStream::connect((connect, listener.local_addr().unwrap().port()))
            else {
                continue;
            };
            let accepted = mio::net::TcpStream::from_std(listener.accept().unwrap().0);
            assert_eq!(client_uid(&accepted).unwrap(), Some(geteuid().as_raw()), "{connect}");

            client.shutdown(Shutdown::Write).unwrap();
            assert!(LocalUsers::new().identify(&accepted).is_trusted, "{connect}");

            drop(client);
            assert!(!LocalUsers::new().identify(&accepted).is_trusted, "{connect}");
        }
    }
}
