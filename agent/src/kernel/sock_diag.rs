//! Lists TCP and UDP sockets by sock_diag(7); /proc/net/tcp would be 150 bytes of text a socket.
//!
//! The kernel filters by state, so asking a host of a million connections for its listeners costs only those.
#![expect(clippy::host_endian_bytes, reason = "netlink speaks the host's own order")]

use super::netlink::{DumpProgress, HEADER_BYTES, REQUEST_DUMP};
use nix::sys::socket::{AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType};
use nix::sys::socket::{recv, send, socket};
use std::os::fd::{AsRawFd, OwnedFd};

/// A netlink socket, opened at first use, and the buffer for its answers.
#[derive(Debug)]
pub(crate) struct SockDiagSocket {
    socket: Option<OwnedFd>,
    buffer: Vec<u8>,
}

impl SockDiagSocket {
    pub(crate) fn new() -> Self {
        Self { socket: None, buffer: vec![0; BUFFER_BYTES] }
    }

    /// Asks for the IPv4 and IPv6 sockets whose state is in the bit set `states`, and hands each answer of
    /// many sockets to `parse`. Returns whether the kernel answered.
    pub(crate) fn dump(
        &mut self,
        states: u32,
        parse: &mut dyn FnMut(&[u8]) -> DumpProgress,
    ) -> bool {
        for family in [libc::AF_INET, libc::AF_INET6] {
            // A kernel without IPv6 refuses the second request; the answer to the first still holds.
            let request = request(u8::try_from(family).unwrap_or(0), IPPROTO_TCP, states);
            if self.exchange(&request, parse).is_none() && family == libc::AF_INET {
                self.socket = None;
                return false;
            }
        }
        true
    }

    /// Like [`Self::dump`], for all UDP sockets of one address family.
    #[cfg(not(feature = "small"))]
    pub(crate) fn dump_udp(
        &mut self,
        family: AddressFamily,
        parse: &mut dyn FnMut(&[u8]) -> DumpProgress,
    ) -> bool {
        const IPPROTO_UDP: u8 = 17;
        let request = request(u8::try_from(family as i32).unwrap_or(0), IPPROTO_UDP, STATES_ALL);

        // The rest of a dump that was given up must not be taken for the next one's.
        let is_answered = self.exchange(&request, parse).is_some();
        self.socket = self.socket.take().filter(|_| is_answered);
        is_answered
    }

    /// Sends a request and reads all its answers. Returns `None` if the kernel refuses or never finishes.
    fn exchange(
        &mut self,
        request: &[u8],
        parse: &mut dyn FnMut(&[u8]) -> DumpProgress,
    ) -> Option<()> {
        if self.socket.is_none() {
            let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
            let protocol = SockProtocol::NetlinkSockDiag;
            self.socket = socket(AddressFamily::Netlink, SockType::Raw, flags, protocol).ok();
        }

        let socket = self.socket.as_ref()?.as_raw_fd();
        send(socket, request, MsgFlags::empty()).ok()?;

        for _ in 0..ANSWERS_MAX {
            let length = recv(socket, &mut self.buffer, MsgFlags::empty()).ok()?;
            match parse(self.buffer.get(..length)?) {
                DumpProgress::More => {}
                DumpProgress::Done => return Some(()),
                DumpProgress::Refused => return None,
            }
        }
        None
    }
}

/// Builds an `nlmsghdr` and an `inet_diag_req_v2`.
fn request(family: u8, protocol: u8, states: u32) -> [u8; REQUEST_BYTES] {
    let mut bytes = [0; REQUEST_BYTES];
    let length = u32::try_from(REQUEST_BYTES).unwrap_or(0);
    bytes[..4].copy_from_slice(&length.to_ne_bytes());
    bytes[4..6].copy_from_slice(&SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    bytes[6..8].copy_from_slice(&REQUEST_DUMP.to_ne_bytes());
    bytes[16] = family;
    bytes[17] = protocol;

    // Only listeners need the memory attribute, which holds their drops.
    if states == STATES_LISTENING {
        bytes[18] = 1 << (MEMORY_INFO - 1);
    }
    bytes[20..24].copy_from_slice(&states.to_ne_bytes());
    bytes
}

pub(crate) const STATES_ALL: u32 = u32::MAX;
/// The bit of `TCP_LISTEN`.
pub(crate) const STATES_LISTENING: u32 = 1 << 10;

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const IPPROTO_TCP: u8 = 6;
/// `INET_DIAG_SKMEMINFO`.
pub(crate) const MEMORY_INFO: u16 = 7;
const REQUEST_BYTES: usize = HEADER_BYTES + 56;
/// The kernel fills what it is given, up to this.
const BUFFER_BYTES: usize = 32 << 10;
/// Each answer holds some three hundred sockets.
const ANSWERS_MAX: usize = 20_000;
