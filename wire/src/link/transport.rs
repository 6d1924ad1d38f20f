//! The transport parameters of a connection: its memory, acknowledgement timing and idle timeout.

use super::config::LinkSide;
use quinn_proto::{AckFrequencyConfig, MtuDiscoveryConfig, TransportConfig, VarInt};
use std::time::{Duration, Instant};

/// Which end of a connection this is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ConnectionEnd {
    Accepted,
    Dialled,
}

/// Raises a broker's limits for a viz or a peer, which need more streams and larger bodies than an agent.
pub(super) fn widen(quic: &mut quinn_proto::Connection) {
    quic.set_max_concurrent_streams(quinn_proto::Dir::Bi, VarInt::from_u32(STREAMS_WIDE));
    quic.set_receive_window(VarInt::from_u32(WINDOW_WIDE));
    quic.set_send_window(u64::from(WINDOW_WIDE));
}

/// Has a client measure the round trip anew if its handshake was slow.
///
/// The first round trip includes the wait in the broker's queue ([`super::accept`]), which is seconds after a restart.
/// QUIC paces and retransmits by it, and forgets only an eighth with each acknowledgement.
pub(super) fn forget_slow_handshake(quic: &mut quinn_proto::Connection, now: Instant) {
    if SLOW_HANDSHAKE < quic.rtt() {
        quic.path_changed(now);
    }
}

/// Builds the transport configuration. A connection may use as much memory as its receive window, its send
/// window and about 20 KiB of state (measured).
pub(super) fn transport_config(side: LinkSide, end: ConnectionEnd) -> TransportConfig {
    // Only a broker lets the other side open streams. Agents and viz begin all their conversations.
    let (streams, stream_window, window, send_window) = match side {
        // Receives acknowledgements; sends a second's frames, or its backlog.
        LinkSide::Agent => (0, 64 << 10, 64 << 10, 512 << 10),
        LinkSide::Viz => (0, 1 << 20, WINDOW_WIDE, 1 << 20),
        // Sized for agents: 10,000 of them at 256 KiB would be 2.5 GiB, but a window fills
        // only while the broker does not read, and then the frames wait at the agents.
        LinkSide::Broker => (STREAMS_NARROW, 256 << 10, 256 << 10, 128 << 10),
    };

    // Strobe uses neither unidirectional streams nor datagrams, so a peer gets no buffers for them.
    let mut config = TransportConfig::default();
    config
        .max_concurrent_bidi_streams(VarInt::from_u32(streams))
        .max_concurrent_uni_streams(VarInt::from_u32(0))
        .stream_receive_window(VarInt::from_u32(stream_window))
        .receive_window(VarInt::from_u32(window))
        .send_window(send_window)
        .datagram_receive_buffer_size(None)
        .datagram_send_buffer_size(0)
        .crypto_buffer_size(CRYPTO_BYTES)
        .initial_rtt(INITIAL_RTT)
        .max_idle_timeout(IDLE_TIMEOUT.try_into().ok());

    // Both ends parse a probe's padding byte by byte, which made the usual four an eighth of a handshake.
    let mut mtu = MtuDiscoveryConfig::default();
    mtu.minimum_change(MTU_STEP_BYTES);
    config.mtu_discovery_config(Some(mtu));

    // The threshold is a request to the other side. A broker holds back the QUIC acknowledgement of a tick
    // for up to 25 ms, to send it with the message that the tick is stored. An agent acknowledges that
    // message at once, while it is awake. Otherwise each tick wakes the agent twice more.
    let mut acks = AckFrequencyConfig::default();
    acks.ack_eliciting_threshold(VarInt::from_u32(match side {
        LinkSide::Agent => ACK_EVERY_AGENT,
        LinkSide::Viz => 1,
        LinkSide::Broker => 0,
    }));
    config.ack_frequency_config(Some(acks));

    // Pings from one end keep both alive, so the work is left to the many clients.
    config.keep_alive_interval(match end {
        ConnectionEnd::Dialled => Some(KEEP_ALIVE),
        ConnectionEnd::Accepted => None,
    });
    config
}

/// A client pings after this much silence, so that both ends and NATs keep the connection.
pub(crate) const KEEP_ALIVE: Duration = Duration::from_secs(5);
/// A connection is over after a silence of this long: three lost keep-alives.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
const _: () = assert!(2 * KEEP_ALIVE.as_secs() < IDLE_TIMEOUT.as_secs());

/// A tick is 2 to 4 datagrams; a backlog is acknowledged every eighth.
const ACK_EVERY_AGENT: u32 = 7;
/// A lost handshake packet is resent after three times this, then after six more. With QUIC's default of
/// 333 ms, a handshake that loses two datagrams takes three seconds, but is given up after two.
const INITIAL_RTT: Duration = Duration::from_millis(150);
/// More than the round trip of any path on land or under the sea.
/// A path that really is slower pays with one needless retransmission.
const SLOW_HANDSHAKE: Duration = Duration::from_millis(500);
/// Leads to one probe of 1,452 bytes and, if that is lost, to one of 1,325, which pass most tunnels.
const MTU_STEP_BYTES: u16 = 127;
const STREAMS_NARROW: u32 = 2;
const STREAMS_WIDE: u32 = 128;
const WINDOW_WIDE: u32 = 8 << 20;
const CRYPTO_BYTES: usize = 16 << 10;
