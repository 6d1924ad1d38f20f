//! Lets clients begin their handshakes, a few in each turn and in the order in which they came.
//!
//! A handshake costs fifty times as much as a frame. If a whole fleet's were done as they arrive, the socket
//! would overflow meanwhile: connected hosts would lose frames, and the others wait for ever longer
//! retransmissions. Queueing a first packet costs little, so the socket is always read to its end.
//!
//! Each client that is let in sends its schemas and all the rows that it has held back. So while a turn leaves
//! datagrams in the socket, only one is let in.
//!
//! The queue counts against `connections_max`. Beyond [`HANDSHAKES_BEFORE_RETRY`], only clients that have proved
//! their address get into it.

use super::endpoint::QuicLink;
use quinn_proto::Incoming;
use std::collections::VecDeque;
use std::time::Instant;

/// Clients whose handshake has not begun.
#[derive(Default)]
pub(super) struct AcceptQueue {
    waiting: VecDeque<WaitingClient>,
    /// Handshakes begun in this turn.
    begun: usize,
    /// Whether the socket had more than the last turn could read.
    pub(super) is_socket_behind: bool,
}

struct WaitingClient {
    incoming: Incoming,
    since: Instant,
}

impl AcceptQueue {
    /// Returns a time that has passed if anybody waits.
    pub(super) fn timeout(&self) -> Option<Instant> {
        self.waiting.front().map(|client| client.since)
    }
}

impl QuicLink {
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

    /// Begins as many handshakes as this turn has left, and ends the turn.
    pub(super) fn finish_accepting(&mut self, now: Instant) {
        self.begin_handshakes(now);
        self.accept_queue.begun = 0;
        if self.accept_queue.waiting.is_empty() {
            self.accept_queue.waiting.shrink_to(HANDSHAKES_PER_TURN);
        }
    }

    fn begin_handshakes(&mut self, now: Instant) {
        let begun_max = if self.accept_queue.is_socket_behind { 1 } else { HANDSHAKES_PER_TURN };

        while self.accept_queue.begun < begun_max
            && let Some(WaitingClient { incoming, .. }) = self.accept_queue.waiting.pop_front()
        {
            self.accept_queue.begun += 1;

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
pub const HANDSHAKES_BEFORE_RETRY: usize = 512;
/// Each leads to a dozen datagrams, and a turn reads 256 from all peers.
pub(super) const HANDSHAKES_PER_TURN: usize = 8;
