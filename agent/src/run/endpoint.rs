//! Opens the agent's UDP socket, and the QUIC link above it.

use super::error::{AgentError, io_error};
use crate::clock;
use std::net::SocketAddr;
use strobe_wire::link::{LinkConfig, LinkSide, LinkSocket, OffloadMode, QuicLink, SocketConfig};
use strobe_wire::pki::TlsIdentity;

pub(super) fn bind(any: SocketAddr) -> Result<LinkSocket, AgentError> {
    // An agent receives little but acknowledgements, and reads those of two ticks together. A third buffer
    // that stays empty shows that nothing else waits, which saves a system call.
    let socket = LinkSocket::bind(&SocketConfig {
        bind: any,
        offload: OffloadMode::Auto,
        batch: 3,
        kernel_bytes: 0,
    })
    .map_err(io_error("bind a UDP socket"));

    // The small build has no room for the code that reads ICMP errors.
    #[cfg(not(feature = "small"))]
    let socket = socket.map(|mut socket| {
        socket.collect_errors();
        socket
    });
    socket
}

pub(super) fn link(
    socket: &LinkSocket,
    identity: Option<TlsIdentity>,
) -> Result<QuicLink, AgentError> {
    let wall_s = u64::try_from(clock::wall_ns() / 1_000_000_000).unwrap_or(0);
    Ok(QuicLink::new(&LinkConfig {
        identity,
        side: LinkSide::Agent,
        connections_max: CONNECTIONS_MAX,
        whole_datagrams: socket.keeps_datagrams_whole(),
        wall_s,
        seed: None,
        accept: None,
    })?)
}

/// The connection in use, plus those that are still closing.
const CONNECTIONS_MAX: usize = 8;
