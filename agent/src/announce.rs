//! Announces this host by multicast DNS to whoever asks on its link, such as a broker that discovers
//! machines (`broker.discover_mdns`) or `avahi-browse`.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::sync::atomic::AtomicBool;
use strobe_discovery::dns::MdnsAnnouncement;
use strobe_discovery::mdns::{MdnsAnnouncer, MdnsInterface, PORT};

/// Starts a thread that answers queries until the process ends.
///
/// # Errors
/// A socket cannot be set up, or the host has no IPv4 address.
pub fn start(interface: Ipv4Addr, instance: &str, port: u16) -> io::Result<()> {
    let announcer = MdnsAnnouncer::new(MdnsInterface { interface, port: PORT })?;

    // Connecting a UDP socket sends nothing, but makes the kernel choose the source address.
    let towards = UdpSocket::bind(SocketAddrV4::new(interface, 0))?;
    towards.connect(SocketAddrV4::new(Ipv4Addr::new(224, 0, 0, 251), PORT))?;
    let SocketAddr::V4(own) = towards.local_addr()? else {
        return Err(io::Error::other("this host has no IPv4 address to announce"));
    };

    // A name of several labels would be another host's domain.
    let name = instance.split(['.', ':']).next().unwrap_or(instance).to_owned();
    let announced =
        MdnsAnnouncement { service: SERVICE.to_owned(), name, address: *own.ip(), port };

    std::thread::Builder::new()
        .name("strobe-announce".to_owned())
        .spawn(move || announcer.run(&announced, &AtomicBool::new(false)))
        .map(drop)
}

/// The DNS-SD service type of an agent.
pub(crate) const SERVICE: &str = "_strobe-agent._tcp.local";
