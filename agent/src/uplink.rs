//! The agent's side of its conversation with a broker, as a state machine.
//!
//! ```text
//!            dial                Connected           Welcome
//!  Waiting ------> Connecting ------------> Greeting --------> Streaming
//!     ^  due?          |  Closed               |  no answer,       |  Ack: slots released
//!     |                v                       v  Refused          v  Closed, stalled
//!     +--------- back-off 250 ms .. 8 s, half of it random --------+
//!     +--------- soon, to another broker <--- Redirect ------------+
//! ```
//!
//! In each turn, pass the link's events to [`Uplink::handle_event`], call [`Uplink::on_timeout`],
//! [`Uplink::dial`] if [`Uplink::wants`] names a broker, and then [`Uplink::pump`] and [`Uplink::replay`].
//!
//! Frames stay in the ring until they are acknowledged, so the ring is the retransmission buffer. After a
//! reconnect it is read again from the first unreleased frame, skipping what `Welcome` reports as stored. A
//! schema is sent once per connection, before the first row that uses it.
//!
//! When the broker says that the certificate is about to expire, a new key is made and a request sent. The
//! caller takes the result from [`Uplink::renewed`] and calls [`Uplink::reconnect`]. As with any reconnect,
//! no frame is lost or stored twice.
//!
//! Unacknowledged frames are bounded by the ring's slots and `HELD_BYTES_MAX`, and what waits for QUIC by
//! `CHUNK_BYTES`. A full ring refuses the sampler, which counts the loss.

mod batching;
mod brokers;
mod fleet;
mod frames;
mod health;
mod held;
mod management;
mod replay;
mod sent_schemas;
mod silence;
mod spooling;
mod status;

pub(crate) use fleet::BrokerQuestion;
pub use status::UplinkStatus;

use batching::FrameBatches;
use brokers::BrokerRotation;
use fleet::FleetMessages;
use held::HeldFrames;
use replay::SpoolReplay;
use silence::{AwaitedReply, FalseAlarms, SilenceDetector, SilenceLimits};
use strobe_wire::message::FrameWriter;

use crate::remote_config::PushedVersion;
use crate::ring::{RingReader, SlotTicket};
use crate::sampler::TickTime;
use bytes::Bytes;
use std::collections::{HashSet, VecDeque};
use std::fmt;
use std::time::{Duration, Instant};
use strobe_wire::back_off::BackOff;
use strobe_wire::ids::SchemaId;
use strobe_wire::link::{
    Alpn, CloseReason, ConnId, DialMode, DistrustReason, LinkError, LinkEvent, QuicLink,
    ReceiveProgress, StreamId,
};
use strobe_wire::message::{ControlMessage, Hello, IncomingMessage, MessageReader, encode};
use strobe_wire::pki;

/// The configuration of an uplink.
#[derive(Clone, Debug)]
pub struct UplinkConfig {
    /// `host:port` of the brokers, tried in turn; at least one.
    pub brokers: Vec<String>,
    /// The greeting that identifies this agent.
    pub hello: Hello,
    /// Seeds the back-off's jitter, so that a fleet does not reconnect all at once.
    pub seed: u64,
}

/// The state machine that delivers the ring's frames to a broker.
#[derive(Debug)]
pub struct Uplink {
    hello: Hello,
    fleet: FleetMessages,
    state: UplinkState,
    brokers: BrokerRotation,
    silence: SilenceDetector,
    false_alarms: FalseAlarms,
    /// A connection's count of lost packets at the last check.
    lost_packets: Option<(ConnId, u64)>,
    back_off: BackOff,
    reader: MessageReader,
    /// Frames read from the ring and not released, in the ring's order.
    unacknowledged: VecDeque<UnackedFrame>,
    /// What QUIC could not take yet.
    chunks: VecDeque<Bytes>,
    schemas_sent: HashSet<SchemaId>,
    frames: FrameWriter,
    batches: FrameBatches,
    held: HeldFrames,
    /// Frames up to this one are stored at the broker.
    stored_seq: u64,
    /// The host's clocks, for the next greeting.
    clocks: Option<TickTime>,
    /// This boot's first and last frame in the spool, for the next greeting. `None` if the spool is empty.
    spooled: Option<(u64, u64)>,
    /// When the ring is next moved to the spool. `None` while a broker takes frames.
    spool_due: Option<Instant>,
    /// Whether a sender waits until a frame is safe.
    is_awaited: bool,
    replay: SpoolReplay,
    /// The pending renewal request, with its private key.
    renewing: Option<pki::CertificateRequest>,
    renewed: Option<RenewedCertificate>,
    /// Which certificate was rejected, if that ended the last connection.
    distrust: Option<DistrustReason>,
    /// The last failure, until the caller has taken it for the log.
    complaint: Option<String>,
    status: UplinkStatus,
}

/// A frame that was read from the ring, or the last one of a batch.
#[derive(Clone, Copy, Debug)]
struct UnackedFrame {
    seq: u64,
    /// `None` if it has left the ring.
    ticket: Option<SlotTicket>,
    at: Instant,
}

/// A new key and what the broker signed for it, not checked yet.
pub struct RenewedCertificate {
    /// The private key, as PKCS#8.
    pub key_der: Vec<u8>,
    /// The certificate.
    pub certificate_der: Vec<u8>,
    /// The certificate of the authority.
    pub ca_der: Vec<u8>,
}

// The private key stays out of logs.
impl fmt::Debug for RenewedCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RenewedCertificate").finish_non_exhaustive()
    }
}

#[derive(Clone, Copy, Debug)]
enum UplinkState {
    Waiting { until: Instant },
    Connecting { conn: ConnId, since: Instant },
    Greeting { conn: ConnId, stream: StreamId, since: Instant },
    Streaming { conn: ConnId, stream: StreamId, progress: Instant },
}

impl Uplink {
    /// Creates an uplink that wants to dial at once.
    ///
    /// # Panics
    /// If the list of brokers is empty.
    #[must_use]
    pub fn new(config: UplinkConfig, now: Instant) -> Self {
        let back_off = BackOff::new(BACK_OFF_MIN, BACK_OFF_MAX, config.seed);
        Self {
            hello: config.hello,
            fleet: FleetMessages::default(),
            state: UplinkState::Waiting { until: now },
            brokers: BrokerRotation::new(config.brokers),
            silence: SilenceDetector::default(),
            false_alarms: FalseAlarms::default(),
            lost_packets: None,
            back_off,
            reader: MessageReader::default(),
            unacknowledged: VecDeque::new(),
            chunks: VecDeque::new(),
            schemas_sent: HashSet::new(),
            frames: FrameWriter::default(),
            batches: FrameBatches::default(),
            held: HeldFrames::default(),
            stored_seq: 0,
            clocks: None,
            spooled: None,
            spool_due: None,
            is_awaited: false,
            replay: SpoolReplay::default(),
            renewing: None,
            renewed: None,
            distrust: None,
            complaint: None,
            status: UplinkStatus::default(),
        }
    }

    /// Returns the `host:port` to resolve and [`Self::dial`], if an attempt is due.
    #[must_use]
    pub fn wants(&self, now: Instant) -> Option<String> {
        match self.state {
            UplinkState::Waiting { until } if until <= now => {
                Some(self.brokers.target().to_owned())
            }
            _ => None,
        }
    }

    /// Connects to the resolved address of [`Self::wants`]. A failed lookup counts as a failed attempt.
    pub fn dial(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        resolved: Result<std::net::SocketAddr, String>,
    ) {
        self.status.broker = self.brokers.target().to_owned();
        let begun = resolved.and_then(|remote| {
            link.connect(now, remote, &DialMode::With(Alpn::Agent))
                .map_err(|error: LinkError| error.to_string())
        });

        match begun {
            Ok(conn) => {
                // The detector's counts belong to the previous connection.
                self.silence = SilenceDetector::default();
                self.state = UplinkState::Connecting { conn, since: now };
                self.watch_port(link, conn);
            }
            Err(why) => self.fail(now, why, false),
        }
    }

    /// Returns when [`Self::on_timeout`] and [`Self::wants`] are due at the latest.
    #[must_use]
    pub fn timeout(&self) -> Option<Instant> {
        let by_state = match self.state {
            UplinkState::Waiting { until } => Some(until),
            UplinkState::Connecting { since, .. } if self.has_choice() => {
                Some(since + self.connect_timeout())
            }
            // With no other broker to try, the handshake is left to QUIC's own time-out.
            UplinkState::Connecting { .. } => None,
            UplinkState::Greeting { since, .. } => Some(since + GREETING_TIMEOUT),
            UplinkState::Streaming { .. } if self.unacknowledged.is_empty() => None,
            UplinkState::Streaming { progress, .. } => Some(progress + STALL_TIMEOUT),
        };

        let silence =
            self.awaited().map(|reply| self.silence.timeout(reply.since, self.silence_limits()));
        [by_state, silence].into_iter().flatten().min()
    }

    /// Returns how long a handshake may take while there is another broker to try.
    fn connect_timeout(&self) -> Duration {
        // What has silenced one broker may hide the next too. A third must hear of the host before it counts as down.
        let silent = self.brokers.silent();
        let is_first_alternative =
            self.back_off.failures() == 1 && !silent.is_empty() && silent != self.brokers.target();
        if is_first_alternative && self.brokers.count() > 2 {
            return FAILOVER_CONNECT_TIMEOUT;
        }
        self.false_alarms.extend(CONNECT_TIMEOUT)
    }

    /// An only broker is not left early: the handshake that keeps trying is the first to find it back.
    fn watch_port(&self, link: &mut QuicLink, conn: ConnId) {
        if self.has_choice() {
            link.watch_port(conn);
        }
    }

    fn silence_limits(&self) -> SilenceLimits {
        let usual =
            if self.has_choice() { SilenceLimits::WITH_CHOICE } else { SilenceLimits::ALONE };
        usual.after(&self.false_alarms)
    }

    /// Returns the oldest wait for a reply from the broker, if there is one.
    fn awaited(&self) -> Option<AwaitedReply> {
        match self.state {
            UplinkState::Waiting { .. } | UplinkState::Connecting { .. } => None,
            UplinkState::Greeting { conn, since, .. } => Some(AwaitedReply { conn, since }),
            UplinkState::Streaming { conn, .. } => {
                self.unacknowledged.front().map(|sent| AwaitedReply { conn, since: sent.at })
            }
        }
    }

    /// Returns whether more than one broker is known.
    pub(crate) fn has_choice(&self) -> bool {
        self.brokers.has_choice()
    }

    /// Notes whether datagrams have arrived. It is for turns that do not call [`Self::on_timeout`].
    pub(crate) fn listen(&mut self, now: Instant, link: &mut QuicLink) {
        if let Some(AwaitedReply { conn, .. }) = self.awaited() {
            self.silence.listen(now, link, conn);
        }
    }

    /// Takes the list of brokers if it has changed, for the caller to save.
    pub fn brokers(&mut self) -> Option<Vec<String>> {
        self.brokers.changed_list()
    }

    /// Gives up on a broker that does not answer.
    pub fn on_timeout(&mut self, now: Instant, link: &mut QuicLink, ring: &mut RingReader) {
        if self.timeout().is_none_or(|at| now < at) {
            return;
        }

        if let Some(awaited) = self.awaited() {
            if self.silence.has_timed_out(now, link, awaited, self.silence_limits()) {
                return self.leave_silent_broker(now, link, ring, awaited.conn);
            }
            // The check above has moved the silence deadline, and usually no other one is due.
            if self.timeout().is_none_or(|at| now < at) {
                return;
            }
        }

        let (conn, why) = match self.state {
            UplinkState::Connecting { conn, .. } => {
                return self.leave_silent_broker(now, link, ring, conn);
            }
            UplinkState::Greeting { conn, .. } => (conn, "the broker did not reply to Hello"),
            UplinkState::Streaming { conn, .. } => (conn, "the broker is not acknowledging frames"),
            UplinkState::Waiting { .. } => return,
        };
        self.hang_up(now, link, ring, conn, why);
    }

    /// Handles an event of the link.
    pub fn handle_event(
        &mut self,
        now: Instant,
        event: &LinkEvent,
        link: &mut QuicLink,
        ring: &mut RingReader,
    ) {
        // Events of earlier connections may still arrive, so every arm compares the id.
        match (event, self.state) {
            (LinkEvent::Connected { conn, .. }, UplinkState::Connecting { conn: mine, .. })
                if *conn == mine =>
            {
                self.greet(now, link, mine);
            }
            (LinkEvent::Closed { conn, why }, _) if Some(*conn) == self.conn() => {
                self.distrust = match why {
                    CloseReason::Distrust(why) => Some(*why),
                    _ => None,
                };
                self.forget_connection(ring);
                self.fail(
                    now,
                    why.to_string(),
                    matches!(why, CloseReason::Silence | CloseReason::PortClosed),
                );
            }
            (
                LinkEvent::Readable { conn, stream },
                UplinkState::Greeting { conn: mine, stream: ours, .. }
                | UplinkState::Streaming { conn: mine, stream: ours, .. },
            ) if *conn == mine && *stream == ours => self.read(now, link, ring),
            (LinkEvent::Readable { conn, stream }, UplinkState::Streaming { conn: mine, .. })
                if *conn == mine && self.replay.is_on(*stream) =>
            {
                self.replay.read(now, link, mine);
            }
            // `Writable` needs nothing here, because `pump` is called after all events.
            _ => {}
        }
    }

    /// Sets the host's clocks. Call it before [`Self::handle_event`] gets `Connected`: the greeting carries
    /// them, so that the broker stores rows at the right time even if the wall clock is wrong.
    pub(crate) fn set_clocks(&mut self, now: TickTime) {
        self.clocks = Some(now);
    }

    /// Takes the renewed certificate, if one has arrived.
    pub(crate) fn renewed(&mut self) -> Option<RenewedCertificate> {
        self.renewed.take()
    }

    /// Returns which certificate was rejected, if that ended the last connection.
    pub(crate) fn distrust(&self) -> Option<DistrustReason> {
        self.distrust
    }

    /// Closes the connection and dials the same broker at once, to present a new certificate.
    pub(crate) fn reconnect(&mut self, now: Instant, link: &mut QuicLink, ring: &mut RingReader) {
        if let Some(conn) = self.conn() {
            link.close(now, conn, "certificate renewed; reconnecting");
            self.forget_connection(ring);
        }
        self.state = UplinkState::Waiting { until: now };
    }

    /// Takes the last failure, for the log. Logging can block, so it is left to a thread that may wait.
    pub(crate) fn take_warning(&mut self) -> Option<String> {
        self.complaint.take()
    }

    fn conn(&self) -> Option<ConnId> {
        match self.state {
            UplinkState::Waiting { .. } => None,
            UplinkState::Connecting { conn, .. }
            | UplinkState::Greeting { conn, .. }
            | UplinkState::Streaming { conn, .. } => Some(conn),
        }
    }

    fn greet(&mut self, now: Instant, link: &mut QuicLink, conn: ConnId) {
        self.status.connections += 1;
        if self.brokers.silent() == self.brokers.target() {
            self.false_alarms.note_return(now);
        }
        self.reader = MessageReader::default();
        self.frames = FrameWriter::default();
        let Some(stream) = link.open(conn) else {
            link.close(now, conn, "an agent needs a stream");
            return self.fail(now, "the broker does not allow opening a stream".to_owned(), false);
        };
        self.state = UplinkState::Greeting { conn, stream, since: now };

        let (acknowledged_seq, silent) = (self.status.acknowledged_seq, self.brokers.silent());
        let mut messages = Vec::with_capacity(4);

        // The broker answers `Hello`, so all that it needs for the answer is sent first.
        if let Some(TickTime { wall_ns, boottime_ns }) = self.clocks {
            messages.push(encode(&ControlMessage::Clock { wall_ns, boottime_ns }));
        }

        // A broker that takes over has to learn how far another one had acknowledged.
        if acknowledged_seq != 0 || !silent.is_empty() {
            let silent = silent.to_owned();
            messages.push(encode(&ControlMessage::Resume { acknowledged_seq, silent }));
        }
        if let Some((first_seq, last_seq)) = self.spooled {
            messages.push(encode(&ControlMessage::Spooled { first_seq, last_seq }));
        }

        messages.push(encode(&ControlMessage::Hello(self.hello.clone())));
        // A stream's first bytes always fit: its window is larger than any Hello that is sent
        // (labels are bounded by the configuration). If not, the greeting times out.
        let sent = link.send(conn, stream, &mut messages);
        log::debug!("uplink: connected to {}, Hello: {sent:?}", self.status.broker);
    }

    fn read(&mut self, now: Instant, link: &mut QuicLink, ring: &mut RingReader) {
        loop {
            // Any message may end the connection, so the state is checked in every round.
            let (UplinkState::Greeting { conn, stream, .. }
            | UplinkState::Streaming { conn, stream, .. }) = self.state
            else {
                return;
            };
            let received = match link.recv(conn, stream, &mut self.reader) {
                Ok(received) => received,
                Err(error) => return self.hang_up(now, link, ring, conn, &error.to_string()),
            };
            loop {
                match self.reader.pull() {
                    Ok(Some(incoming)) => self.handle_message(now, link, ring, incoming),
                    Ok(None) => break,
                    Err(error) => return self.hang_up(now, link, ring, conn, &error.to_string()),
                }
            }

            match received {
                ReceiveProgress::More => {}
                ReceiveProgress::Blocked => return,
                ReceiveProgress::Finished if self.conn() == Some(conn) => {
                    return self.hang_up(now, link, ring, conn, "the broker closed the stream");
                }
                ReceiveProgress::Finished => return,
            }
        }
    }

    fn handle_message(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        ring: &mut RingReader,
        incoming: IncomingMessage,
    ) {
        let Some(conn) = self.conn() else { return };
        let IncomingMessage::Control(message) = incoming else {
            return self.hang_up(now, link, ring, conn, "the broker sent an unexpected frame");
        };

        match (*message, self.state) {
            (
                ControlMessage::Welcome { stored_seq, version },
                UplinkState::Greeting { conn, stream, .. },
            ) => {
                self.state = UplinkState::Streaming { conn, stream, progress: now };
                self.on_welcome(now, stored_seq, &version);

                self.chunks.extend(self.fleet.welcomed());
            }
            (ControlMessage::Ack { boot, seq }, UplinkState::Streaming { conn, stream, .. })
                if boot == self.hello.boot =>
            {
                // Only an acknowledgement resets the back-off. A broker that greets and then fails does
                // not.
                self.back_off.succeeded();
                self.false_alarms.forget_old(now);
                self.state = UplinkState::Streaming { conn, stream, progress: now };
                self.acknowledge(ring, seq);
            }
            // This is a late acknowledgement, or one for another boot.
            (ControlMessage::Ack { .. }, _) => {}
            (ControlMessage::Redirect { broker }, _) => {
                link.close(now, conn, "redirected");
                self.forget_connection(ring);
                self.redirected(now, broker);
            }
            (ControlMessage::Brokers(members), _) => {
                self.brokers.set_members(members);
                self.watch_port(link, conn);
            }
            (ControlMessage::Ask { id, what }, UplinkState::Streaming { .. }) => {
                self.fleet.push_question(id, what);
            }
            (ControlMessage::Configure { version, values }, UplinkState::Streaming { .. }) => {
                self.fleet.pushed = Some(PushedVersion { version, values });
            }
            // A renewal is already pending.
            (ControlMessage::RenewDue, _) if self.renewing.is_some() => {}
            (ControlMessage::RenewDue, _) => match pki::CertificateRequest::generate() {
                Ok(request) => {
                    let csr = request.csr_der.clone();
                    self.renewing = Some(request);
                    self.chunks.push_back(encode(&ControlMessage::Renew { csr }));
                }
                // The broker will ask again.
                Err(why) => {
                    self.complaint = Some(format!("cannot renew the certificate: {why}"));
                }
            },
            (ControlMessage::Enrolled { certificate: certificate_der, ca: ca_der }, _)
                if let Some(pki::CertificateRequest { key_der, .. }) = self.renewing.take() =>
            {
                self.renewed = Some(RenewedCertificate { key_der, certificate_der, ca_der });
            }
            (ControlMessage::Refused { why }, _) => {
                let why = format!("refused by the broker: {why}");
                self.hang_up(now, link, ring, conn, &why);
            }
            (_, _) => {
                self.hang_up(now, link, ring, conn, "the broker sent an unexpected message");
            }
        }
    }

    fn on_welcome(&mut self, now: Instant, stored_seq: u64, version: &str) {
        log::info!(
            "uplink: {} (version {version}) has frames up to {stored_seq}",
            self.status.broker
        );
        self.brokers.welcomed();
        self.stored_seq = stored_seq;
        self.begin_batches(now);
    }

    fn redirected(&mut self, now: Instant, broker: String) {
        // The address comes from the peer, so it is cut short for the log.
        let circles = format!("redirect loop, last to {broker:.100}");
        if !self.brokers.redirected(broker) {
            return self.fail(now, circles, false);
        }
        self.state = UplinkState::Waiting { until: now + self.back_off.spread(REDIRECT_SPREAD) };
    }

    fn hang_up(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        ring: &mut RingReader,
        conn: ConnId,
        why: &str,
    ) {
        link.close(now, conn, why);
        self.forget_connection(ring);
        self.fail(now, why.to_owned(), false);
    }

    /// Leaves a silent broker, to dial the next one or the same one again.
    fn leave_silent_broker(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        ring: &mut RingReader,
        conn: ConnId,
    ) {
        link.close(now, conn, "no reply");
        self.false_alarms.note_departure(now);
        self.forget_connection(ring);
        self.fail(now, "no reply from the broker".to_owned(), true);
    }

    fn forget_connection(&mut self, ring: &mut RingReader) {
        self.chunks.clear();
        self.fleet.disconnected();
        self.renewing = None;
        self.schemas_sent.clear();
        self.unacknowledged.clear();
        self.replay.reset();
        self.batches.forget_connection();

        // The next connection sends everything again that was not acknowledged.
        self.held.rewind();
        ring.rewind();
    }

    fn fail(&mut self, now: Instant, why: String, silent: bool) {
        self.brokers.failed(silent);
        let wait = self.back_off.failed();
        // Every other broker is tried once without much delay before the back-off applies.
        let round = self.has_choice() && (self.back_off.failures() as usize) < self.brokers.count();
        let wait = if round { self.back_off.spread(REDIRECT_SPREAD) } else { wait };
        self.state = UplinkState::Waiting { until: now + wait };
        self.complaint = Some(format!("{}: {why}; retrying in {wait:.1?}", self.status.broker));
        self.status.last_error = why;
    }
}

const BACK_OFF_MIN: Duration = Duration::from_millis(250);
/// Without a cap, doubling waits could make a gap twice as long as the outage.
const BACK_OFF_MAX: Duration = Duration::from_secs(8);
/// A broker that took the connection answers Hello within this.
const GREETING_TIMEOUT: Duration = Duration::from_secs(10);
/// A broker commits every 50 ms; one that acknowledges nothing for this long is stuck.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// A handshake takes two round trips. A lost datagram is repeated after half a second, then after a second.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// This allows for one lost datagram.
const FAILOVER_CONNECT_TIMEOUT: Duration = Duration::from_millis(800);
/// The agents of a redirect or a failover spread their reconnects over this time.
const REDIRECT_SPREAD: Duration = Duration::from_millis(150);

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_wire::link::{LinkConfig, LinkSide};

    #[test]
    fn failures_go_round_the_brokers_and_wait_longer_and_longer() {
        #[expect(clippy::disallowed_methods, reason = "an Instant can only be made so")]
        let start = Instant::now();
        let mut link = QuicLink::new(&LinkConfig {
            identity: None,
            side: LinkSide::Agent,
            connections_max: 1,
            whole_datagrams: false,
            wall_s: 0,
            seed: Some([1; 32]),
            accept: None,
        })
        .unwrap();
        let brokers = vec!["a:1".to_owned(), "b:2".to_owned()];
        let config = UplinkConfig { brokers: brokers.clone(), hello: Hello::default(), seed: 7 };
        let (mut now, mut uplink) = (start, Uplink::new(config, start));
        for attempt in 0..12 {
            assert_eq!(uplink.wants(now).unwrap(), brokers[attempt % 2]);
            uplink.dial(now, &mut link, Err("no such name".to_owned()));
            assert_eq!(uplink.status().last_error, "no such name");
            assert_eq!(uplink.wants(now), None);
            let until = uplink.timeout().unwrap();
            let whole = (BACK_OFF_MIN * (1 << attempt)).min(BACK_OFF_MAX);
            // The other one is asked soon; then the waits grow.
            let wanted =
                if attempt == 0 { Duration::ZERO..=REDIRECT_SPREAD } else { whole / 2..=whole };
            assert!(wanted.contains(&(until - now)), "attempt {attempt}");
            now = until;
        }
    }

    #[test]
    fn a_renewed_key_is_not_printed() {
        let renewed =
            RenewedCertificate { key_der: vec![222], certificate_der: vec![1], ca_der: vec![2] };
        assert!(!format!("{renewed:?}").contains("222"), "{renewed:?}");
    }
}
