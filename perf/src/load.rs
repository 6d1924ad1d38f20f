//! One simulated agent: a state machine like the real uplink's, with generated rows in place of a sampler.
//!
//! ```text
//! Waiting ──until──▶ Dialling ──Connected──▶ Greeting ──Welcome──▶ Open
//!    ▲                  │                       │                    │
//!    └──────────────────┴────── Closed ─────────┴────────────────────┘
//! ```
//!
//! A frame is kept until the broker acknowledges its (boot, seq), and is sent again on the next connection
//! if this one ends first. When [`UNACKED_MAX`] frames wait, new ticks are skipped and counted
//! ([`LoadStats::refused`]). A frame's latency counts from when it is given to its stream. The delay from
//! when its tick was *due* is kept separately ([`LoadStats::late_us`]), to show a generator that falls
//! behind.

mod liveness;

use crate::gaps::AckGaps;
use crate::rows::{self, HostModel, HostValues};
use bytes::Bytes;
use hdrhistogram::Histogram;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_wire::back_off::BackOff;
use strobe_wire::ids::{BootId, HostId, SchemaId};
use strobe_wire::link::{Alpn, ConnId, DialMode, LinkEvent, QuicLink, ReceiveProgress, StreamId};
use strobe_wire::message::{
    ControlMessage, FrameWriter, Hello, IncomingMessage, MessageReader, encode, frame_prefix,
};
use strobe_wire::schema::Schema;

/// What all agents of a run share.
#[derive(Debug)]
pub(crate) struct LoadPlan {
    /// The brokers. With several, agents follow redirects, and leave a broker that is silent.
    pub brokers: Vec<SocketAddr>,
    /// What each host reports.
    pub model: Arc<HostModel>,
    /// Time between two ticks.
    pub interval: Duration,
    /// The id and the encoded message of each section's schema.
    pub schemas: Vec<(SchemaId, Bytes)>,
}

/// The counts and latencies of a run.
#[derive(Debug)]
pub struct LoadStats {
    /// Frames made.
    pub made: u64,
    /// Samples in them.
    pub samples: u64,
    /// Frames acknowledged.
    pub acked: u64,
    /// Ticks not made, because too much was unacknowledged.
    pub refused: u64,
    /// Bytes given to streams the first time.
    pub bytes: u64,
    /// Connections that were lost or given up.
    pub closed: u64,
    /// Frames sent a second time.
    pub resent: u64,
    /// Agents that were welcomed at least once.
    pub welcomed: u64,
    /// Times that a broker sent an agent to another one.
    pub redirected: u64,
    /// The first few distinct reasons for which connections ended.
    pub reasons: Vec<String>,
    /// Sent for the first time → acknowledged, µs, of each frame.
    pub ack_us: Histogram<u64>,
    /// Due → made, µs, of each tick: the generator's own lateness.
    pub late_us: Histogram<u64>,
}

/// One simulated agent with a connection of its own.
#[derive(Debug)]
pub(crate) struct SimulatedAgent {
    plan: Arc<LoadPlan>,
    host: HostId,
    boot: BootId,
    instance: String,
    state: AgentState,
    reader: MessageReader,
    frames: FrameWriter,
    out: VecDeque<Bytes>,
    unacked: VecDeque<UnackedFrame>,
    /// The latest schemas of [`Self::push_section`], with their messages.
    own_schemas: VecDeque<(SchemaId, Bytes)>,
    back_off: BackOff,
    values: HostValues,
    seq: u64,
    due: Option<Instant>,
    /// Selects the current broker: an index into the plan's brokers, modulo their number.
    broker_index: usize,
    /// The broker that it was redirected to, which overrides the index.
    redirected_to: Option<SocketAddr>,
    /// The broker that it left because of silence.
    silent_broker: Option<SocketAddr>,
    /// Datagrams received on this connection.
    received: u64,
    /// Since when something has been sent without any datagram coming back.
    unanswered_since: Option<Instant>,
    round_trip: Duration,
    greeting: Option<PendingWelcome>,
    welcomed_at: Option<Instant>,
    acked_seq: u64,
    acked_at: Option<Instant>,
    gaps: AckGaps,
    /// The acknowledgements since the last welcome.
    acks_of_connection: u32,
}

/// An agent's wait for the answer to its hello.
#[derive(Clone, Copy, Debug)]
struct PendingWelcome {
    since: Instant,
    /// When the last datagram arrived.
    heard_at: Instant,
}

#[derive(Debug)]
struct UnackedFrame {
    seq: u64,
    made: Instant,
    message: Bytes,
}

#[derive(Clone, Copy, Debug)]
enum AgentState {
    Idle,
    Waiting(Instant),
    Dialling(Instant),
    Greeting(ConnId, StreamId),
    Open(ConnId, StreamId),
}

impl LoadPlan {
    /// Creates the plan for hosts of this model.
    pub(crate) fn new(brokers: Vec<SocketAddr>, model: HostModel, interval: Duration) -> Self {
        assert!(!brokers.is_empty(), "a fleet needs a broker");
        let encoded =
            |schema: &Schema| (schema.id(), encode(&ControlMessage::Schema(schema.clone())));
        let schemas = model.schemas.iter().map(encoded).collect();
        Self { brokers, model: Arc::new(model), interval, schemas }
    }
}

impl Default for LoadStats {
    fn default() -> Self {
        let empty = Histogram::new_with_bounds(1, ACK_US_MAX, 3).expect("fixed, valid bounds");
        Self {
            made: 0,
            samples: 0,
            acked: 0,
            refused: 0,
            bytes: 0,
            closed: 0,
            resent: 0,
            welcomed: 0,
            redirected: 0,
            reasons: Vec::new(),
            ack_us: empty.clone(),
            late_us: empty,
        }
    }
}

impl SimulatedAgent {
    /// An agent that waits for [`Self::dial`]; it makes no rows before [`Self::start`].
    pub(crate) fn new(plan: Arc<LoadPlan>, host: HostId, boot: BootId) -> Self {
        let [_, _, _, _, _, _, _, _, seed @ ..] = host.0.to_le_bytes();
        let values = HostValues::new(Arc::clone(&plan.model), u64::from_le_bytes(seed));

        Self {
            plan,
            host,
            boot,
            instance: format!("load-{:08x}", host.0 >> 96),
            state: AgentState::Idle,
            reader: MessageReader::default(),
            frames: FrameWriter::default(),
            out: VecDeque::new(),
            unacked: VecDeque::new(),
            own_schemas: VecDeque::new(),
            back_off: BackOff::new(BACK_OFF_MIN, BACK_OFF_MAX, u64::from_le_bytes(seed)),
            values,
            seq: 0,
            due: None,
            broker_index: usize::try_from(host.0 % 1024).unwrap_or(0),
            redirected_to: None,
            silent_broker: None,
            received: 0,
            unanswered_since: None,
            round_trip: Duration::ZERO,
            greeting: None,
            welcomed_at: None,
            acked_seq: 0,
            acked_at: None,
            gaps: AckGaps::default(),
            acks_of_connection: 0,
        }
    }

    /// Returns how many frames it has made.
    pub(crate) fn made(&self) -> u64 {
        self.seq
    }

    /// Returns the gaps between its acknowledgements.
    pub(crate) fn gaps(&self) -> &AckGaps {
        &self.gaps
    }

    fn target(&self) -> SocketAddr {
        self.redirected_to
            .unwrap_or_else(|| self.plan.brokers[self.broker_index % self.plan.brokers.len()])
    }

    /// Replaces its generated instance name. Call this before [`Self::dial`].
    pub(crate) fn name(&mut self, instance: String) {
        self.instance = instance;
    }

    /// Connects to the broker now.
    pub(crate) fn dial(&mut self, now: Instant) {
        self.state = AgentState::Waiting(now);
    }

    /// Forgets its connection, which the caller has closed, and dials again at `until`.
    pub(crate) fn disconnect(&mut self, until: Instant) {
        self.out.clear();
        (self.state, self.unanswered_since) = (AgentState::Waiting(until), None);
    }

    pub(crate) fn welcomed_at(&self) -> Option<Instant> {
        self.welcomed_at
    }

    pub(crate) fn acknowledged_at(&self) -> Option<Instant> {
        self.acked_at
    }

    /// Makes rows from `first` on.
    pub(crate) fn start(&mut self, first: Instant) {
        self.due = Some(first);
    }

    /// Stops making rows. Unacknowledged frames are still delivered.
    pub(crate) fn stop(&mut self) {
        self.due = None;
    }

    /// Frames made and not acknowledged.
    pub(crate) fn unacked(&self) -> usize {
        self.unacked.len()
    }

    /// Returns whether it sends nothing until its next tick. Like strobe-agent on a calm connection, it then lets
    /// QUIC's acknowledgement of the broker's answer travel with the next row.
    pub(crate) fn is_quiet(&self) -> bool {
        let is_ticking = self.due.is_some() && self.plan.interval <= QUIET_INTERVAL_MAX;
        let is_calm = CALM_TICKS <= self.acks_of_connection && self.unacked.is_empty();
        is_ticking && is_calm && matches!(self.state, AgentState::Open(..))
    }

    /// Returns when [`Self::act`] has to be called next. The link has a timeout of its own.
    pub(crate) fn timeout(&self) -> Option<Instant> {
        let until = match self.state {
            AgentState::Waiting(until) => Some(until),
            AgentState::Dialling(since) => self.has_choice().then_some(since + DIAL_MAX),
            AgentState::Greeting(..) if self.unanswered_since.is_none() => {
                self.greeting.map(|greeting| greeting.heard_at + self.ping_after())
            }
            AgentState::Idle | AgentState::Greeting(..) | AgentState::Open(..) => None,
        };
        let silence = self.silence_deadline();
        [until, silence, self.due].into_iter().flatten().min()
    }

    /// Handles the link's events, dials, makes the rows that are due, and sends.
    pub(crate) fn act(
        &mut self,
        now: Instant,
        wall_ns: i64,
        link: &mut QuicLink,
        stats: &mut LoadStats,
    ) {
        while let Some(event) = link.poll() {
            self.on_event(now, link, &event, stats);
        }

        if let AgentState::Waiting(until) = self.state
            && until <= now
        {
            match link.connect(now, self.target(), &DialMode::With(Alpn::Agent)) {
                Ok(conn) => {
                    self.state = AgentState::Dialling(now);
                    if self.has_choice() {
                        link.watch_port(conn);
                    }
                }
                Err(why) => self.on_connection_lost(now, &why.to_string(), stats),
            }
        }
        self.check_liveness(now, link, stats);

        while let Some(due) = self.due
            && due <= now
        {
            self.due = Some(due + self.plan.interval);
            // An agent that is whole intervals late makes up for each tick, with that tick's own timestamp.
            let behind = (now - due).as_nanos() / self.plan.interval.as_nanos().max(1);
            let behind_ns = behind * self.plan.interval.as_nanos();
            let wall_ns = wall_ns.saturating_sub(i64::try_from(behind_ns).unwrap_or(0));
            self.tick(now, wall_ns, stats);
            stats.late_us.saturating_record(micros(now, due));
        }
        self.send(now, link);
    }

    /// Makes one row of each section of the plan.
    pub(crate) fn tick(&mut self, now: Instant, wall_ns: i64, stats: &mut LoadStats) {
        if !self.has_room() {
            stats.refused += 1;
            return;
        }
        self.values.tick(wall_ns);
        let values = std::mem::take(&mut self.values.values);
        self.push(now, wall_ns, &values, stats);
        self.values.values = values;
    }

    /// Whether there is room for another row of all sections.
    pub(crate) fn has_room(&self) -> bool {
        self.unacked.len() + self.plan.schemas.len() <= UNACKED_MAX
    }

    /// Sends the values of all sections as of `wall_ns`, which may be long ago.
    pub(crate) fn push(
        &mut self,
        now: Instant,
        wall_ns: i64,
        values: &[u64],
        stats: &mut LoadStats,
    ) {
        let plan = Arc::clone(&self.plan);
        for ((schema, _), values) in plan.schemas.iter().zip(plan.model.sections(values)) {
            self.push_row(now, wall_ns, *schema, values, stats);
        }
    }

    /// Sends a row of a section that is not in the plan, and whose schema may change.
    pub(crate) fn push_section(
        &mut self,
        now: Instant,
        wall_ns: i64,
        schema: &Schema,
        values: &[u64],
        stats: &mut LoadStats,
    ) {
        let id = schema.id();
        let known = self.own_schemas.iter().position(|(known, _)| *known == id);
        let entry = known.and_then(|at| self.own_schemas.remove(at)).unwrap_or_else(|| {
            let message = encode(&ControlMessage::Schema(schema.clone()));
            self.send_if_open(&message);
            (id, message)
        });

        self.own_schemas.push_front(entry);
        self.own_schemas.truncate(OWN_SCHEMAS_MAX);
        self.push_row(now, wall_ns, id, values, stats);
    }

    fn push_row(
        &mut self,
        now: Instant,
        wall_ns: i64,
        schema: SchemaId,
        values: &[u64],
        stats: &mut LoadStats,
    ) {
        self.seq += 1;
        let message = rows::row_message(self.host, self.boot, self.seq, wall_ns, schema, values);
        stats.made += 1;
        stats.samples += values.len() as u64;

        if matches!(self.state, AgentState::Open(..)) {
            self.out.push_back(as_sent(&mut self.frames, &message, stats));
        }
        self.unacked.push_back(UnackedFrame { seq: self.seq, made: now, message });
    }

    fn send_if_open(&mut self, message: &Bytes) {
        if matches!(self.state, AgentState::Open(..)) {
            self.out.push_back(message.clone());
        }
    }

    fn on_event(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        event: &LinkEvent,
        stats: &mut LoadStats,
    ) {
        match event {
            LinkEvent::Connected { conn, .. } => {
                let Some(stream) = link.open(*conn) else {
                    link.close(now, *conn, "no stream");
                    return self.on_connection_lost(now, "the broker allows no stream", stats);
                };
                self.state = AgentState::Greeting(*conn, stream);
                self.greeting = Some(PendingWelcome { since: now, heard_at: now });
                self.reader = MessageReader::default();
                self.frames = FrameWriter::default();
                self.out.clear();

                if self.has_choice() {
                    let silent =
                        self.silent_broker.map(|broker| broker.to_string()).unwrap_or_default();
                    let acknowledged_seq = self.acked_seq;
                    self.out
                        .push_back(encode(&ControlMessage::Resume { acknowledged_seq, silent }));
                }
                self.out.push_back(encode(&ControlMessage::Hello(self.hello())));
            }
            LinkEvent::Readable { .. } => self.read(now, link, stats),
            LinkEvent::Closed { why, .. } => {
                if *why == strobe_wire::link::CloseReason::PortClosed {
                    self.silent_broker = Some(self.target());
                }
                self.on_connection_lost(now, &why.to_string(), stats);
            }
            LinkEvent::Opened { .. } | LinkEvent::Writable { .. } | LinkEvent::Room { .. } => {}
        }
    }

    fn read(&mut self, now: Instant, link: &mut QuicLink, stats: &mut LoadStats) {
        let (AgentState::Greeting(conn, stream) | AgentState::Open(conn, stream)) = self.state
        else {
            return;
        };

        loop {
            let received = link.recv(conn, stream, &mut self.reader);
            loop {
                match self.reader.pull() {
                    Ok(Some(IncomingMessage::Control(message))) => {
                        if let ControlMessage::Redirect { broker } = &*message {
                            return self.follow_redirect(now, link, broker, stats);
                        }
                        self.on_message(now, &message, conn, stream, stats);
                    }
                    Ok(Some(IncomingMessage::Frame(_))) => {}
                    Ok(None) => break,
                    Err(why) => {
                        link.close(now, conn, "malformed");
                        return self.on_connection_lost(now, &why.to_string(), stats);
                    }
                }
            }

            match received {
                Ok(ReceiveProgress::More) => {}
                Ok(ReceiveProgress::Blocked) => return,
                Ok(ReceiveProgress::Finished) | Err(_) => {
                    link.close(now, conn, "the stream has ended");
                    return self.on_connection_lost(now, "the broker ended the stream", stats);
                }
            }
        }
    }

    fn on_message(
        &mut self,
        now: Instant,
        message: &ControlMessage,
        conn: ConnId,
        stream: StreamId,
        stats: &mut LoadStats,
    ) {
        match message {
            ControlMessage::Welcome { stored_seq, .. } => {
                self.on_ack(now, *stored_seq, stats);
                (self.state, self.greeting) = (AgentState::Open(conn, stream), None);
                (self.silent_broker, self.acks_of_connection) = (None, 0);

                let schemas = self.plan.schemas.iter().chain(&self.own_schemas);
                self.out.extend(schemas.map(|(_, bytes)| bytes.clone()));
                if self.welcomed_at.replace(now).is_some() {
                    stats.resent += self.unacked.len() as u64;
                } else {
                    stats.welcomed += 1;
                }
                self.out.extend(
                    self.unacked
                        .iter()
                        .map(|waiting| as_sent(&mut self.frames, &waiting.message, stats)),
                );
            }
            ControlMessage::Ack { boot, seq } if *boot == self.boot.0 => {
                self.back_off.succeeded();
                self.acks_of_connection = self.acks_of_connection.saturating_add(1);
                self.on_ack(now, *seq, stats);
            }
            ControlMessage::Refused { why } => stats.note_reason(why),
            _ => {}
        }
    }

    /// Follows a redirect to the owner of the host's shard.
    fn follow_redirect(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        broker: &str,
        stats: &mut LoadStats,
    ) {
        stats.redirected += 1;
        link.close_all(now, "sent on");
        self.redirected_to = broker.parse().ok();
        let wait = self.back_off.spread(SPREAD_MAX);
        self.disconnect(now + wait);
    }

    fn on_ack(&mut self, now: Instant, through: u64, stats: &mut LoadStats) {
        while let Some(first) = self.unacked.front()
            && first.seq <= through
        {
            stats.ack_us.saturating_record(micros(now, first.made));
            stats.acked += 1;
            self.acked_seq = first.seq;
            self.unacked.pop_front();
            if let Some(before) = self.acked_at.filter(|_| self.due.is_some()) {
                self.gaps.add(now, now.saturating_duration_since(before), self.plan.interval);
            }
            self.acked_at = Some(now);
        }
    }

    fn send(&mut self, now: Instant, link: &mut QuicLink) {
        let (AgentState::Greeting(conn, stream) | AgentState::Open(conn, stream)) = self.state
        else {
            return;
        };
        if self.out.is_empty() {
            return;
        }

        self.unanswered_since.get_or_insert(now);
        // An error is followed by a `Closed` event, and is handled there.
        let _ = link.send(conn, stream, self.out.make_contiguous());
        while self.out.front().is_some_and(Bytes::is_empty) {
            self.out.pop_front();
        }
    }

    fn hello(&self) -> Hello {
        Hello {
            host: self.host.0,
            boot: self.boot.0,
            instance: self.instance.clone(),
            job: "node".into(),
            version: env!("CARGO_PKG_VERSION").into(),
            kernel: "simulated".into(),
            labels: Vec::new(),
            interval_ms: u64::try_from(self.plan.interval.as_millis()).unwrap_or(u64::MAX),
        }
    }
}

/// Encodes a whole frame's message for a stream, and counts its bytes.
fn as_sent(frames: &mut FrameWriter, message: &[u8], stats: &mut LoadStats) -> Bytes {
    let mut sent = Vec::with_capacity(message.len());
    frames.put(&message[frame_prefix(0).len()..], &mut sent);
    stats.bytes += sent.len() as u64;
    sent.into()
}

impl LoadStats {
    fn note_reason(&mut self, why: &str) {
        if self.reasons.len() < REASONS_MAX && !self.reasons.iter().any(|reason| reason == why) {
            self.reasons.push(why.to_owned());
        }
    }
}

fn micros(now: Instant, then: Instant) -> u64 {
    let us = now.saturating_duration_since(then).as_micros();
    u64::try_from(us).unwrap_or(u64::MAX).max(1)
}

/// Unacknowledged frames of one agent: ten minutes of one section a second.
pub(crate) const UNACKED_MAX: usize = 600;
/// More than the rows that can be unacknowledged refer to.
const OWN_SCHEMAS_MAX: usize = 16;
/// As in strobe-agent, it becomes quiet after this many acknowledgements.
const CALM_TICKS: u32 = 3;
/// A broker waits for a late QUIC acknowledgement only from a host that ticks this often.
const QUIET_INTERVAL_MAX: Duration = Duration::from_secs(2);
const BACK_OFF_MIN: Duration = Duration::from_millis(250);
const BACK_OFF_MAX: Duration = Duration::from_secs(8);
/// Different reasons kept.
const REASONS_MAX: usize = 8;
/// Latencies above this are counted as this.
const ACK_US_MAX: u64 = 10 * 60 * 1_000_000;
pub(crate) const DIAL_MAX: Duration = Duration::from_secs(2);
pub(crate) const SPREAD_MAX: Duration = Duration::from_millis(150);
