//! Sends one ICMP echo request (RFC 792, RFC 4443) and waits for its reply.

use super::attempt::{ProbeAttempt, ProbePhases};
use super::failure::ProbeError;
use nix::errno::Errno;
use nix::sys::socket::{AddressFamily, SockFlag, SockProtocol, SockType, socket};
use std::io::ErrorKind;
use std::net::{SocketAddr, UdpSocket};
use std::time::Instant;
use strobe_broker_base::system::clock::monotonic;

/// An ICMP socket that is connected to one address.
struct EchoSocket {
    /// Only its `send` and `recv` are used, which any datagram socket has.
    socket: UdpSocket,
    is_ipv4: bool,
    /// Raw IPv4 sockets deliver the IP header too.
    has_ip_header: bool,
}

/// Tries the host's addresses in turn, each for its share of the time, until one replies.
pub(super) fn ping(attempt: &mut ProbeAttempt<'_>, host: &str) -> Result<(), ProbeError> {
    let addresses = attempt.resolve(host, 0)?;
    let mut outcome = Err(ProbeError::Unresolved(host.to_owned()));
    for (tried_count, address) in addresses.iter().enumerate() {
        let left_count = u32::try_from(addresses.len() - tried_count).unwrap_or(u32::MAX);
        let deadline = monotonic() + attempt.time_left(DOING)? / left_count;
        outcome = ping_address(&mut attempt.result.phases, *address, deadline);
        if outcome.is_ok() {
            break;
        }
    }
    outcome
}

fn ping_address(
    phases: &mut ProbePhases,
    address: SocketAddr,
    deadline: Instant,
) -> Result<(), ProbeError> {
    let failed = |why| ProbeError::from_io(&why, DOING);
    let started_at = monotonic();
    let echo = EchoSocket::open(address)?;

    // The payload tells this reply from those to other programs, which a raw socket sees too.
    let mut payload = [0; 16];
    getrandom::fill(&mut payload).map_err(|why| ProbeError::Other(why.to_string()))?;
    let sent_at = monotonic();
    phases.connect = sent_at - started_at;
    echo.socket.send(&echo.request(&payload)).map_err(failed)?;

    let mut packet = [0; 128];
    loop {
        let left = deadline.saturating_duration_since(monotonic());
        if left.is_zero() {
            return Err(ProbeError::TimedOut(DOING));
        }
        echo.socket.set_read_timeout(Some(left)).map_err(failed)?;
        match echo.socket.recv(&mut packet) {
            Ok(length) if echo.is_reply(&packet[..length], &payload) => break,
            Err(why) if why.kind() != ErrorKind::Interrupted => return Err(failed(why)),
            _ => {}
        }
    }
    phases.processing = monotonic() - sent_at;
    Ok(())
}

impl EchoSocket {
    fn open(address: SocketAddr) -> Result<Self, ProbeError> {
        let is_ipv4 = address.is_ipv4();
        let open = |kind| match is_ipv4 {
            true => socket(AddressFamily::Inet, kind, SockFlag::SOCK_CLOEXEC, SockProtocol::Icmp),
            false => {
                socket(AddressFamily::Inet6, kind, SockFlag::SOCK_CLOEXEC, SockProtocol::IcmpV6)
            }
        };

        // Ping sockets need no privilege, but a sysctl can deny them even to root, who has raw ones.
        let (descriptor, is_raw) = match open(SockType::Datagram) {
            Ok(descriptor) => (descriptor, false),
            Err(Errno::EACCES | Errno::EPERM) => {
                (open(SockType::Raw).map_err(|_| ProbeError::PingDenied)?, true)
            }
            Err(why) => return Err(ProbeError::from_io(&why.into(), "")),
        };
        let socket = UdpSocket::from(descriptor);
        socket.connect(address).map_err(|why| ProbeError::from_io(&why, ""))?;
        Ok(Self { socket, is_ipv4, has_ip_header: is_raw && is_ipv4 })
    }

    /// Type, code, checksum, identifier, sequence number, payload.
    fn request(&self, payload: &[u8; 16]) -> Vec<u8> {
        let kind = if self.is_ipv4 { 8 } else { 128 };
        let mut packet = [&[kind, 0, 0, 0, payload[0], payload[1], 0, 1][..], payload].concat();

        // The kernel replaces the checksum, except on a raw IPv4 socket.
        let words = packet.as_chunks::<2>().0.iter().map(|pair| u16::from_be_bytes(*pair));
        let sum = words.fold(0_u16, |sum, word| {
            let (sum, has_carry) = sum.overflowing_add(word);
            sum + u16::from(has_carry)
        });
        packet[2..4].copy_from_slice(&(!sum).to_be_bytes());
        packet
    }

    fn is_reply(&self, packet: &[u8], payload: &[u8]) -> bool {
        let header_words =
            packet.first().filter(|_| self.has_ip_header).map_or(0, |byte| byte & 0x0f);
        let message = packet.get(4 * usize::from(header_words)..).unwrap_or_default();
        let kind = if self.is_ipv4 { 0 } else { 129 };
        message.first() == Some(&kind) && message.get(8..) == Some(payload)
    }
}

const DOING: &str = "waiting for an echo reply";
