//! Multicast DNS on one link: browsing for other machines, and announcing this one.

use crate::FoundMachine;
use crate::dns::{DnsError, MdnsAnnouncement, MdnsAnswers};
use nix::sys::socket::{self, AddressFamily, SockFlag, SockType, setsockopt, sockopt};
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::os::fd::AsRawFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The interface and port used for multicast DNS.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MdnsInterface {
    /// The address of the interface. The unspecified address selects the one with the default route.
    pub interface: Ipv4Addr,
    /// [`PORT`], except in tests.
    pub port: u16,
}

/// Why browsing for services failed.
#[derive(Debug, thiserror::Error)]
pub enum MdnsError {
    /// A socket operation failed.
    #[error("multicast DNS is unavailable: {0}")]
    Io(#[from] io::Error),
    /// A service name is invalid.
    #[error(transparent)]
    Name(#[from] DnsError),
}

/// Sends one-shot queries from an ephemeral port (RFC 6762, 5.1) and collects responses for at least
/// `wait`.
///
/// # Errors
/// A service name is invalid, or a socket operation failed.
pub fn browse(
    place: MdnsInterface,
    services: &[String],
    wait: Duration,
) -> Result<Vec<FoundMachine>, MdnsError> {
    let socket = UdpSocket::bind(SocketAddrV4::new(place.interface, 0))?;
    setsockopt(&socket, sockopt::IpMulticastTtl, &TTL).map_err(io::Error::from)?;

    let mut answers = MdnsAnswers::new(services);
    let group = SocketAddrV4::new(GROUP, place.port);
    let mut question = Some(answers.first()?);
    let mut message = vec![0; MESSAGE_BYTES_MAX];

    // A socket rejects a timeout of zero.
    socket.set_read_timeout(Some(wait.max(Duration::from_millis(1))))?;

    for _ in 0..ROUNDS_MAX {
        let Some(asked) = question else { break };
        socket.send_to(&asked, group)?;

        // The number of responders is unknown, so a round ends when the link has been silent for `wait`.
        for _ in 0..MESSAGES_MAX {
            match socket.recv_from(&mut message) {
                Ok((length, _)) => answers.take(message.get(..length).unwrap_or_default()),
                Err(error) if is_timeout(&error) => break,
                Err(error) => return Err(error.into()),
            }
        }
        question = answers.next();
    }
    Ok(answers.found())
}

/// Answers mDNS queries for this machine.
#[derive(Debug)]
pub struct MdnsAnnouncer {
    socket: UdpSocket,
    interface: MdnsInterface,
}

impl MdnsAnnouncer {
    /// Joins the multicast group, sharing the port with other mDNS responders on this machine.
    ///
    /// # Errors
    /// A socket operation failed.
    pub fn new(place: MdnsInterface) -> io::Result<Self> {
        // The reuse options must be set before binding, which `UdpSocket::bind` gives no chance to do.
        let flags = SockFlag::SOCK_CLOEXEC;
        let fd = socket::socket(AddressFamily::Inet, SockType::Datagram, flags, None)?;
        setsockopt(&fd, sockopt::ReuseAddr, &true)?;
        setsockopt(&fd, sockopt::ReusePort, &true)?;
        let any = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, place.port);
        socket::bind(fd.as_raw_fd(), &socket::SockaddrIn::from(any))?;

        let socket = UdpSocket::from(fd);
        socket.join_multicast_v4(&GROUP, &place.interface)?;
        socket.set_read_timeout(Some(STOP_POLL_INTERVAL))?;
        Ok(Self { socket, interface: place })
    }

    /// Answers queries with `announced` until `stopping` is set or the socket fails.
    pub fn run(&self, announced: &MdnsAnnouncement, stopping: &AtomicBool) {
        let mut message = vec![0; MESSAGE_BYTES_MAX];
        while !stopping.load(Ordering::Relaxed) {
            let (length, from) = match self.socket.recv_from(&mut message) {
                Ok(received) => received,
                Err(error) if is_timeout(&error) => continue,
                Err(error) => {
                    log::warn!("the multicast DNS responder stopped: {error}");
                    return;
                }
            };

            // An asker on another port does not listen to the group and needs a unicast reply (RFC 6762,
            // 6.7).
            let legacy = from.port() != self.interface.port;
            let asked = message.get(..length).unwrap_or_default();
            if let Some(answer) = announced.answer(asked, legacy) {
                let group = SocketAddrV4::new(GROUP, self.interface.port).into();
                let to = if legacy { from } else { group };
                if let Err(error) = self.socket.send_to(&answer, to) {
                    log::debug!("cannot send a multicast DNS response: {error}");
                }
            }
        }
    }
}

fn is_timeout(error: &io::Error) -> bool {
    let kinds = [io::ErrorKind::WouldBlock, io::ErrorKind::TimedOut, io::ErrorKind::Interrupted];
    kinds.contains(&error.kind())
}

/// The standard mDNS port (RFC 6762, 3).
pub const PORT: u16 = 5353;
const GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 251);
/// Keeps queries from leaving the link.
const TTL: u8 = 1;
/// RFC 6762, 17.
const MESSAGE_BYTES_MAX: usize = 9000;
/// One round each for PTR, SRV and A records.
const ROUNDS_MAX: usize = 3;
/// Ends a round even if somebody floods the link.
const MESSAGES_MAX: usize = 4096;
/// How often the announcer checks whether it should stop.
const STOP_POLL_INTERVAL: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    #[test]
    fn machines_that_announce_themselves_are_found() {
        // A port of this test alone: others on this machine may speak the real one.
        let port = UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let place = MdnsInterface { interface: Ipv4Addr::LOCALHOST, port };
        let stopping = Arc::new(AtomicBool::new(false));
        let service = "_strobe-agent._tcp.local".to_owned();
        let running: Vec<_> = ["one", "two"]
            .map(|name| {
                let announcer = MdnsAnnouncer::new(place).unwrap();
                let (service, stopping) = (service.clone(), Arc::clone(&stopping));
                let address = Ipv4Addr::LOCALHOST;
                let announced =
                    MdnsAnnouncement { service, name: name.to_owned(), address, port: 7802 };
                std::thread::spawn(move || announcer.run(&announced, &stopping))
            })
            .into();
        let wait = Duration::from_millis(300);
        let found = browse(place, std::slice::from_ref(&service), wait).unwrap();
        let names: Vec<&str> = found.iter().map(|found| found.name.as_str()).collect();
        assert_eq!(names, ["one", "two"]);
        assert!(found.iter().all(|f| f.address == Some(Ipv4Addr::LOCALHOST.into())));
        assert_eq!(browse(place, &["_ssh._tcp.local".to_owned()], wait).unwrap(), []);
        stopping.store(true, Ordering::Relaxed);
        running.into_iter().for_each(|thread| thread.join().unwrap());
    }
}
