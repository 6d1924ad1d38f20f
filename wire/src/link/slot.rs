//! The state that a link keeps for each connection.

use std::time::{Duration, Instant};

/// Names a connection of one link; never used twice.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ConnId {
    pub(super) index: u32,
    pub(super) generation: u32,
}

/// A quinn-proto connection and the link's state about it.
pub(super) struct ConnectionSlot {
    pub(super) quic: quinn_proto::Connection,
    pub(super) generation: u32,
    pub(super) phase: ConnectionPhase,
    /// Whether it is in the link's transmit queue.
    pub(super) queued: bool,
    /// The time of its entry among the link's timers, if it has one.
    pub(super) wake_at: Option<Instant>,
    pub(super) ack_deadline: AckDeadline,
    pub(super) port_doubt: Option<PortDoubt>,
}

/// The peer's port was reported as closed ([`super::QuicLink::on_port_unreachable`]).
#[derive(Clone, Copy)]
pub(super) struct PortDoubt {
    /// The datagrams received until then.
    pub(super) received: u64,
    /// If no other has come by this time, the report is believed.
    pub(super) until: Instant,
}

/// How long a peer may delay its acknowledgements ([`super::QuicLink::delay_acks`]).
#[derive(Clone, Copy)]
pub(super) struct AckDeadline {
    /// The allowed delay; zero leaves the transport's timers alone.
    pub(super) delay_max: Duration,
    /// The delay is allowed only from this time on, when the path has been free of loss for a while.
    pub(super) allowed_from: Instant,
    /// The path's count of lost packets at the last check.
    pub(super) lost_packets: u64,
    /// Whether stream data was written since the last transmit.
    pub(super) has_unsent_data: bool,
    /// The connection's timers are held back until this time.
    pub(super) held_until: Option<Instant>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ConnectionPhase {
    /// The handshake is under way, or the client is held ([`super::QuicLink::hold_clients`]).
    Opening,
    /// The owner has been sent `Connected`.
    Open,
    /// Closed as far as the owner is concerned, while quinn-proto drains it.
    Closed,
}

impl ConnectionSlot {
    /// Returns when the connection's timers must next be handled.
    pub(super) fn due(&mut self) -> Option<Instant> {
        let at = self.quic.poll_timeout()?;

        // The timers of the handshake and of closing are never held back.
        let until = self.ack_deadline.held_until.filter(|_| self.phase == ConnectionPhase::Open);
        let at = until.map_or(at, |until| at.max(until));
        Some(self.port_doubt.map_or(at, |doubt| at.min(doubt.until)))
    }

    /// Updates the acknowledgement deadline after datagrams were handed to the socket.
    pub(super) fn on_transmitted(&mut self, now: Instant) {
        // Only stream data extends the deadline. Otherwise acknowledgements and pings could hold the timers
        // back indefinitely.
        let deadline = &mut self.ack_deadline;
        if deadline.has_unsent_data && deadline.delay_max != Duration::ZERO {
            // On a lossy path, holding the timers back would delay retransmissions that are really needed.
            let lost = self.quic.stats().path.lost_packets;
            if std::mem::replace(&mut deadline.lost_packets, lost) != lost {
                deadline.allowed_from = now + AFTER_LOSS;
            }
            deadline.held_until =
                (deadline.allowed_from <= now).then_some(now + deadline.delay_max);
        }
        deadline.has_unsent_data = false;
    }
}

impl AckDeadline {
    /// Creates the state of a new connection, which allows no delay.
    pub(super) fn new(now: Instant) -> Self {
        Self {
            delay_max: Duration::ZERO,
            allowed_from: now + WARM_UP,
            lost_packets: 0,
            has_unsent_data: false,
            held_until: None,
        }
    }
}

/// Looks up a slot. It is not a method, so that the link's other fields can still be borrowed.
pub(super) fn slot_mut(
    slots: &mut [Option<Box<ConnectionSlot>>],
    index: u32,
) -> Option<&mut ConnectionSlot> {
    slots.get_mut(index as usize)?.as_deref_mut()
}

/// An agent starts to delay its acknowledgements after three good ticks.
const WARM_UP: Duration = Duration::from_secs(3);
/// After a loss, an agent does not delay its acknowledgements for this long.
const AFTER_LOSS: Duration = Duration::from_secs(30);
