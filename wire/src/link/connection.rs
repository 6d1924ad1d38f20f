//! Operations on one connection of a link, and the bookkeeping of its events, timer and turn to transmit.

use super::admit::{AdmissionRefusal, AdmittedPeer, admit};
use super::alpn::{self, Alpn};
use super::config::LinkSide;
use super::endpoint::QuicLink;
use super::event::{CODE_CLOSED, CloseReason, LinkEvent, TrafficCounts, sanitize_reason};
use super::slot::{ConnId, ConnectionPhase, ConnectionSlot, slot_mut};
use super::transport;
use crate::pki::fingerprint;
use bytes::Bytes;
use quinn_proto::{ConnectionHandle, Dir, StreamEvent, VarInt};
use rustls_pki_types::CertificateDer;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

impl QuicLink {
    /// Closes the connection at once and tells the peer `why`. What was not delivered is dropped,
    /// and no [`LinkEvent::Closed`] follows here.
    pub fn close(&mut self, now: Instant, conn: ConnId, why: &str) {
        if self.slot(conn).is_some() {
            self.close_at(now, conn.index, why);
        }
    }

    /// Closes all connections. One more [`super::LinkSocket::transmit`] is needed to notify the peers.
    pub fn close_all(&mut self, now: Instant, why: &str) {
        for index in (0..).take(self.slots.len()) {
            if self.slot_at(index).is_some_and(|slot| slot.phase != ConnectionPhase::Closed) {
                self.close_at(now, index, why);
            }
        }
    }

    /// Returns the peer's current address, which may change during a connection.
    pub fn remote(&mut self, conn: ConnId) -> Option<SocketAddr> {
        self.slot(conn).map(|slot| slot.quic.remote_address())
    }

    /// Returns the peer's address as text for logs and messages.
    pub fn remote_text(&mut self, conn: ConnId) -> String {
        self.remote(conn).map_or_else(|| "a disconnected peer".to_owned(), |at| at.to_string())
    }

    /// Returns whether both ends of an enrolment's connection know `Join`, `AskTerms` and `Terms`.
    pub fn knows_join(&mut self, conn: ConnId) -> bool {
        let protocol = self.slot(conn).and_then(|slot| alpn::negotiated_protocol(&slot.quic));
        protocol.as_deref() == Some(alpn::ENROL_WITH_FEATURES)
    }

    /// Returns whether both ends of a dashboard's connection know `OriginDetails`.
    pub fn knows_origin_details(&mut self, conn: ConnId) -> bool {
        let protocol = self.slot(conn).and_then(|slot| alpn::negotiated_protocol(&slot.quic));
        protocol.as_deref() == Some(alpn::VIZ_WITH_DETAILS)
    }

    /// Returns the SHA-256 of the peer's certificate, or `None` for an enrolling client. Two connections
    /// with the same result hold the same private key.
    pub fn certificate(&mut self, conn: ConnId) -> Option<[u8; 32]> {
        let identity = self.slot(conn)?.quic.crypto_session().peer_identity()?;
        let chain = identity.downcast::<Vec<CertificateDer<'static>>>().ok()?;
        chain.first().map(|certificate| fingerprint(certificate))
    }

    /// Returns the estimated round-trip time.
    pub fn rtt(&mut self, conn: ConnId) -> Option<Duration> {
        self.slot(conn).map(|slot| slot.quic.rtt())
    }

    /// Allows the peer `most` to acknowledge stream data. For that long after each send, the connection's
    /// timers are held back and nothing is retransmitted.
    ///
    /// This is for agents, which acknowledge with a later tick to avoid waking in between. A loss is still
    /// detected when the peer acknowledges a later packet. The transport's normal timers apply during a
    /// connection's first seconds, and for half a minute after any loss.
    pub fn delay_acks(&mut self, conn: ConnId, most: Duration) {
        if let Some(slot) = self.slot(conn) {
            slot.ack_deadline.delay_max = most;
        }
    }

    /// Asks the peer's transport for a sign of life.
    pub fn ping(&mut self, conn: ConnId) {
        if let Some(slot) = self.slot(conn) {
            slot.quic.ping();
            self.enqueue(conn.index);
        }
    }

    /// Datagrams and packets of the connection so far.
    pub fn traffic(&mut self, conn: ConnId) -> Option<TrafficCounts> {
        let stats = self.slot(conn)?.quic.stats();
        Some(TrafficCounts {
            sent: stats.udp_tx.datagrams,
            received: stats.udp_rx.datagrams,
            lost: stats.path.lost_packets,
        })
    }

    /// Collects a connection's events, schedules its timer and queues it to transmit. Call this after every
    /// input to the connection.
    pub(super) fn settle(&mut self, now: Instant, index: u32) {
        self.drain_events(now, index);
        self.enqueue(index);
    }

    /// Like [`Self::settle`], but does not queue the connection to transmit.
    pub(super) fn drain_events(&mut self, now: Instant, index: u32) {
        let handle = ConnectionHandle(index as usize);

        // Handling one event may raise another, of either kind, so poll until both queues are empty.
        loop {
            let Some(slot) = slot_mut(&mut self.slots, index) else { return };
            if let Some(event) = slot.quic.poll_endpoint_events() {
                let drained = event.is_drained();
                if let Some(answer) = self.endpoint.handle_event(handle, event) {
                    slot.quic.handle_event(answer);
                }
                if drained {
                    // The event that says why it closed is still queued, and would be lost with the slot.
                    while let Some(event) =
                        slot_mut(&mut self.slots, index).and_then(|slot| slot.quic.poll())
                    {
                        self.on_connection_event(now, index, event);
                    }
                    return self.remove(index);
                }
                continue;
            }

            let Some(event) = slot.quic.poll() else { break };
            self.on_connection_event(now, index, event);
        }

        self.schedule(index);
    }

    fn on_connection_event(&mut self, now: Instant, index: u32, event: quinn_proto::Event) {
        let Some(slot) = slot_mut(&mut self.slots, index) else { return };
        let conn = ConnId { index, generation: slot.generation };

        // quinn-proto may still report events of a connection that was closed or refused here. The checks
        // of the phase keep those from the owner.
        match event {
            quinn_proto::Event::Connected if slot.phase == ConnectionPhase::Opening => {
                self.on_handshake_done(now, conn);
            }
            quinn_proto::Event::ConnectionLost { reason } => {
                let before = slot.phase;
                slot.phase = ConnectionPhase::Closed;
                if before == ConnectionPhase::Opening {
                    self.handshaking -= 1;
                }

                // The owner hears only of connections that it knows: those it dialled or saw `Connected`.
                match (before, slot.quic.side()) {
                    (ConnectionPhase::Closed, _) => {}
                    (ConnectionPhase::Opening, quinn_proto::Side::Server) => {
                        self.counters.handshakes_failed += 1;
                    }
                    (ConnectionPhase::Opening, quinn_proto::Side::Client)
                    | (ConnectionPhase::Open, _) => {
                        self.events
                            .push_back(LinkEvent::Closed { conn, why: CloseReason::of(&reason) });
                    }
                }
            }
            quinn_proto::Event::Stream(event) if slot.phase == ConnectionPhase::Open => {
                self.on_stream_event(conn, &event);
            }
            quinn_proto::Event::Connected
            | quinn_proto::Event::Stream(_)
            | quinn_proto::Event::HandshakeDataReady
            | quinn_proto::Event::DatagramReceived
            | quinn_proto::Event::DatagramsUnblocked => {}
        }
    }

    fn on_stream_event(&mut self, conn: ConnId, event: &StreamEvent) {
        match *event {
            StreamEvent::Opened { dir: Dir::Bi } => self.accept_streams(conn),
            StreamEvent::Readable { id } => {
                self.events.push_back(LinkEvent::Readable { conn, stream: id });
            }
            // A blocked writer must also wake when the peer stops the stream: `send` then reports it.
            StreamEvent::Writable { id } | StreamEvent::Stopped { id, .. } => {
                self.events.push_back(LinkEvent::Writable { conn, stream: id });
            }
            StreamEvent::Available { dir: Dir::Bi } => {
                self.events.push_back(LinkEvent::Room { conn });
            }
            // Unidirectional streams are not allowed, and no owner waits for a stream to be delivered.
            StreamEvent::Opened { dir: Dir::Uni }
            | StreamEvent::Available { dir: Dir::Uni }
            | StreamEvent::Finished { .. } => {}
        }
    }

    /// Reports the streams that the peer has opened. Their first data raises no `Readable` of its own.
    pub(super) fn accept_streams(&mut self, conn: ConnId) {
        while let Some(stream) =
            self.slot(conn).and_then(|slot| slot.quic.streams().accept(Dir::Bi))
        {
            self.events.push_back(LinkEvent::Opened { conn, stream });
            self.events.push_back(LinkEvent::Readable { conn, stream });
        }
    }

    /// Admits or refuses the peer once the handshake is complete.
    pub(super) fn admit_peer(&mut self, now: Instant, conn: ConnId) {
        let Some(slot) = slot_mut(&mut self.slots, conn.index) else { return };
        self.handshaking -= 1;

        match admit(&slot.quic, self.tls.wall_s(), self.tls.grace_s()) {
            Ok(AdmittedPeer { alpn, subject, expires_s }) => {
                slot.phase = ConnectionPhase::Open;

                // A broker's connections start with an agent's small limits, since the ALPN is known only
                // now.
                if self.side == LinkSide::Broker && matches!(alpn, Alpn::Viz | Alpn::Peer) {
                    transport::widen(&mut slot.quic);
                }

                if slot.quic.side().is_client() {
                    transport::forget_slow_handshake(&mut slot.quic, now);
                }

                let remote = slot.quic.remote_address();
                self.events.push_back(LinkEvent::Connected {
                    conn,
                    remote,
                    alpn,
                    subject,
                    expires_s,
                });
            }
            Err(AdmissionRefusal { code, why }) => {
                self.counters.refused_role += 1;
                let is_client = slot.quic.side().is_client();
                slot.quic.close(now, VarInt::from_u32(code), Bytes::from(why.clone()));
                slot.phase = ConnectionPhase::Closed;

                // A dialling owner waits for the outcome. An accepting one never knew of this connection.
                if is_client {
                    self.events
                        .push_back(LinkEvent::Closed { conn, why: CloseReason::Failed(why) });
                }
            }
        }
    }

    fn close_at(&mut self, now: Instant, index: u32, why: &str) {
        let Some(slot) = slot_mut(&mut self.slots, index) else { return };
        if slot.phase == ConnectionPhase::Opening {
            self.handshaking -= 1;
        }

        slot.phase = ConnectionPhase::Closed;
        let why = Bytes::copy_from_slice(sanitize_reason(why).as_bytes());
        slot.quic.close(now, VarInt::from_u32(CODE_CLOSED), why);

        // The slot stays until quinn-proto has sent the close frame and reports the connection drained.
        self.settle(now, index);
    }

    fn remove(&mut self, index: u32) {
        let Some(slot) = self.slots.get_mut(index as usize).and_then(Option::take) else { return };

        // The index will be reused, and the next connection must not inherit the watch or the timer.
        self.watched_ports.retain(|conn| conn.index != index);
        if let Some(at) = slot.wake_at {
            self.timers.remove(&(at, index));
        }
        if slot.phase == ConnectionPhase::Opening {
            self.handshaking -= 1;
        }
    }

    /// Moves early timer entries at the front to their real time, so that the owner is not woken for
    /// nothing.
    pub(super) fn postpone_early_timers(&mut self) {
        while let Some(&(at, index)) = self.timers.first()
            && let Some(slot) = slot_mut(&mut self.slots, index)
            && slot.due().is_none_or(|wanted| at < wanted)
        {
            slot.wake_at = None;
            self.timers.pop_first();
            self.schedule(index);
        }
    }

    /// Ensures that the connection has a timer entry no later than it needs.
    fn schedule(&mut self, index: u32) {
        let Some(slot) = slot_mut(&mut self.slots, index) else { return };
        let Some(at) = slot.due() else { return };

        // An early entry costs one needless check, which is cheaper than moving it with every datagram.
        if slot.wake_at.is_some_and(|wake| wake <= at) {
            return;
        }
        if let Some(later) = slot.wake_at.replace(at) {
            self.timers.remove(&(later, index));
        }
        self.timers.insert((at, index));
    }

    /// Puts the connection into the transmit queue, unless it is there already.
    pub(super) fn enqueue(&mut self, index: u32) {
        if let Some(slot) = slot_mut(&mut self.slots, index)
            && !slot.queued
        {
            slot.queued = true;
            self.transmit_queue.push_back(index);
        }
    }

    /// Returns the slot of `conn`, unless the connection is closed or the slot has been reused.
    pub(super) fn slot(&mut self, conn: ConnId) -> Option<&mut ConnectionSlot> {
        self.slot_at(conn.index)
            .filter(|s| s.generation == conn.generation && s.phase != ConnectionPhase::Closed)
    }

    pub(super) fn slot_at(&mut self, index: u32) -> Option<&mut ConnectionSlot> {
        slot_mut(&mut self.slots, index)
    }
}
