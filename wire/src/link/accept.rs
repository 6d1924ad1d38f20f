//! Lets clients begin their handshakes, a few in each turn and in the order in which they came.
//!
//! A handshake costs fifty times as much as a frame. If a whole fleet's were done as they arrive, the socket
//! would overflow meanwhile: connected hosts would lose frames, and the others wait for ever longer
//! retransmissions. Queueing a first packet costs little, so the socket is always read to its end.
//!
//! Each client that is let in sends its schemas and all the rows that it has held back. So while a turn leaves
//! datagrams in the socket, only one is let in.
//!
//! An owner that is not ready yet can have handshakes done in the meantime ([`QuicLink::hold_clients`]). Those
//! clients are let in later, at the same pace.
//!
//! The queue counts against `connections_max`. Beyond [`HANDSHAKES_BEFORE_RETRY`], only clients that have proved
//! their address get into it.

use super::endpoint::QuicLink;
use super::slot::{ConnId, ConnectionPhase};
use quinn_proto::Incoming;
use std::collections::VecDeque;
use std::time::Instant;

/// Clients that the owner has not heard of yet.
#[derive(Default)]
pub(super) struct AcceptQueue {
    /// Those whose handshake has not begun.
    waiting: VecDeque<WaitingClient>,
    /// Those whose handshake ended while `is_holding`, and when. Some may be gone again.
    pub(super) held: VecDeque<(ConnId, Instant)>,
    is_holding: bool,
    /// Clients let in during this turn.
    let_in: usize,
    /// Whether the socket had more than the last turn could read.
    pub(super) is_socket_behind: bool,
}

struct WaitingClient {
    incoming: Incoming,
    since: Instant,
}

impl AcceptQueue {
    /// Returns a time that has passed if anybody can be let in.
    pub(super) fn timeout(&self) -> Option<Instant> {
        let held = self.held.front().filter(|_| !self.is_holding).map(|(_, since)| *since);
        held.or_else(|| self.waiting.front().map(|client| client.since))
    }

    fn has_room_in_turn(&self) -> bool {
        self.let_in < if self.is_socket_behind { 1 } else { HANDSHAKES_PER_TURN }
    }
}

impl QuicLink {
    /// From now on, completes handshakes without raising any event, until [`Self::release_clients`]. What the
    /// clients send waits in their streams.
    pub fn hold_clients(&mut self) {
        self.accept_queue.is_holding = true;
    }

    /// Begins to report the clients that were held, a few in each turn.
    pub fn release_clients(&mut self) {
        self.accept_queue.is_holding = false;
    }

    /// Returns whether any handshake waits or is under way, or any client is held.
    #[must_use]
    pub fn is_handshaking(&self) -> bool {
        0 < self.handshaking || !self.accept_queue.waiting.is_empty()
    }

    /// Admits a peer whose handshake is complete, now or after [`Self::release_clients`].
    pub(super) fn on_handshake_done(&mut self, now: Instant, conn: ConnId) {
        if !self.accept_queue.is_holding {
            return self.admit_peer(now, conn);
        }

        // Clients give up and dial again during a long wait, and each time leaves an entry behind.
        let mut held = std::mem::take(&mut self.accept_queue.held);
        if self.connections_max.saturating_mul(2) <= held.len() {
            held.retain(|(conn, _)| self.is_opening(*conn));
        }
        held.push_back((conn, now));
        self.accept_queue.held = held;
    }

    /// Answers a client's first packet: refuses it, asks for a retry, queues it, or starts the handshake.
    pub(super) fn on_new_client(
        &mut self,
        now: Instant,
        incoming: Incoming,
        scratch: &mut Vec<u8>,
    ) {
        let waiting = self.accept_queue.waiting.len();
        if self.connections_max <= self.endpoint.open_connections() + waiting {
            self.counters.refused_full += 1;
            let transmit = self.endpoint.refuse(incoming, scratch);
            return self.respond(&transmit, scratch);
        }

        // A Retry packet costs no state here, so a flood from forged addresses cannot exhaust memory.
        if HANDSHAKES_BEFORE_RETRY <= self.handshaking + waiting && incoming.may_retry() {
            self.counters.retried += 1;
            if let Ok(transmit) = self.endpoint.retry(incoming, scratch) {
                self.respond(&transmit, scratch);
            }
            return;
        }

        self.accept_queue.waiting.push_back(WaitingClient { incoming, since: now });
        self.begin_handshakes(now);
    }

    /// Lets in as many clients as this turn has left, and ends the turn.
    pub(super) fn finish_accepting(&mut self, now: Instant) {
        self.admit_held(now);
        self.begin_handshakes(now);

        let queue = &mut self.accept_queue;
        queue.let_in = 0;
        if queue.waiting.is_empty() && queue.held.is_empty() {
            queue.waiting.shrink_to(HANDSHAKES_PER_TURN);
            queue.held.shrink_to_fit();
        }
    }

    fn admit_held(&mut self, now: Instant) {
        while !self.accept_queue.is_holding
            && self.accept_queue.has_room_in_turn()
            && let Some((conn, _)) = self.accept_queue.held.pop_front()
        {
            if self.is_opening(conn) {
                self.accept_queue.let_in += 1;
                self.admit_peer(now, conn);
                self.accept_streams(conn);
                self.settle(now, conn.index);
            }
        }
    }

    fn is_opening(&mut self, conn: ConnId) -> bool {
        self.slot(conn).is_some_and(|slot| slot.phase == ConnectionPhase::Opening)
    }

    fn begin_handshakes(&mut self, now: Instant) {
        while self.accept_queue.has_room_in_turn()
            && let Some(WaitingClient { incoming, .. }) = self.accept_queue.waiting.pop_front()
        {
            self.accept_queue.let_in += 1;

            // This only starts the handshake. The owner hears of the client once it has been admitted.
            let mut response = Vec::new();
            match self.endpoint.accept(incoming, now, &mut response, None) {
                Ok((handle, quic)) => _ = self.insert(now, handle, quic),
                Err(refused) => {
                    self.counters.handshakes_failed += 1;
                    if let Some(transmit) = refused.response {
                        self.respond(&transmit, &response);
                    }
                }
            }
        }
    }
}

/// The number of handshakes, begun or waiting, from which a client must prove its address before it costs memory.
pub(crate) const HANDSHAKES_BEFORE_RETRY: usize = 512;
/// Each leads to a dozen datagrams, and a turn reads 256 from all peers.
pub(super) const HANDSHAKES_PER_TURN: usize = 8;
