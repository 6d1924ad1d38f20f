//! Decides which frames are stored: the checks between [`frame::open`] and the log.
//!
//! A session is one agent's stream: `Hello`, then schemas and frames. This is a state machine
//! without I/O: time and bytes come in, verdicts come out, and the caller does what they say.
//!
//! ```text
//! hello ──▶ open session ──▶ schema* ──▶ frame: Store │ Duplicate │ Lost
//!   │                                      │                        └ a loss stands in its place
//!   └ Refusal (counted, said to the peer) ─┘ the session is closed
//! ```
//!
//! Every hole in a boot's sequence numbers has a recorded reason. A row whose time is out of bounds, and
//! numbers that a session skips, become entries of the loss ledger ([`Ingest::poll_loss`]).
//!
//! An agent sends its spool in a second session beside the live one ([`Ingest::replay_begins`]). It may
//! hold any boot of the host, each in order. Meanwhile the hole before the live session's first frame stays
//! open.
//!
//! Invariants:
//! - A frame's host is the one that the certificate names.
//! - A (host, boot, seq) is stored at most once, across sessions and restarts.
//! - If two boots of one host are live, one of them is refused as a fork.
//! - What is acknowledged is on disk: [`Ingest::stored`] is only called on the writer's report.

mod host_clock;
mod ledger;
mod refusal;
mod session;

pub use host_clock::HostClock;
pub use refusal::SessionRefusal;
pub use strobe_broker_base::storage::seq_window;

use bytes::Bytes;
use foldhash::HashMap;
use ledger::{LostRange, cover, now_ns, seal};
use refusal::hello_defect;
use session::{FrameOrigin, IngestSession};
use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use strobe_broker_base::storage::seq_window::{SeqAdmission, SeqWindow};
use strobe_wire::frame::{self, FrameHeader, FramePayload, OpenedFrame, SharedFrame};
use strobe_wire::ids::{BootId, HostId, SchemaId, Seq};
use strobe_wire::limits::{TIME_AHEAD_MAX_MS, TIME_BEHIND_MAX_MS};
use strobe_wire::message::Hello;
use strobe_wire::schema::Schema;

/// A session's number, unique until the broker restarts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct SessionId(pub u64);

/// One run of the agent of one host. Sequence numbers count within it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct HostBoot {
    /// The host that the agent runs on.
    pub host: HostId,
    /// The run of its agent.
    pub boot: BootId,
}

/// The sequence windows of all hosts, and all open sessions.
///
/// At start, call [`Self::restore`] with the saved windows first, then [`Self::replay`] with what the log
/// holds.
#[derive(Debug, Default)]
pub struct Ingest {
    hosts: HashMap<HostId, HostWindows>,
    sessions: HashMap<SessionId, IngestSession>,
    /// Loss entries caused by the last frame: at most one for each range in its window, and one more.
    losses: VecDeque<Bytes>,
    counts: IngestCounts,
}

/// What has become of frames since start.
#[derive(Clone, Debug, Default)]
pub struct IngestCounts {
    /// Frames to be stored.
    pub accepted: u64,
    /// Frames that were stored before.
    pub duplicate: u64,
    /// What was refused, by [`SessionRefusal::reason`].
    pub refused: BTreeMap<&'static str, u64>,
    /// Frames that agents or this broker have recorded as lost, by reason.
    pub lost: BTreeMap<&'static str, u64>,
}

impl IngestCounts {
    fn add_lost(&mut self, lost: &LostRange) {
        let count = self.lost.entry(lost.reason).or_default();
        *count = count.saturating_add(lost.last.saturating_sub(lost.first).saturating_add(1));
    }
}

/// What to do with a frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FrameVerdict {
    /// Append it to the log.
    Store,
    /// Append it with a corrected wall time, because the host's clock is wrong.
    StoreAt {
        /// Wall time in ns.
        wall_ns: i64,
        /// How far the host's clock is ahead, in ns.
        ahead_ns: i64,
    },
    /// It is stored or on its way; acknowledge it with the others.
    Duplicate,
    /// Its time is out of bounds, so sending it again would not help. A loss entry is stored in its place.
    Lost,
}

impl FrameVerdict {
    fn store(header: &FrameHeader, wall_ns: i64) -> Self {
        match header.wall_ns.saturating_sub(wall_ns) {
            0 => Self::Store,
            ahead_ns => Self::StoreAt { wall_ns, ahead_ns },
        }
    }
}

/// Who a peer has proved to be.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PeerCredentials {
    /// The host that its certificate names.
    pub host: HostId,
    /// SHA-256 of the certificate.
    pub certificate: [u8; 32],
}

/// A session that may begin.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AcceptedSession {
    /// The last frame on disk, for `Welcome`. The agent continues after it.
    pub stored: Seq,
    /// An older session of the same host that this one replaces; close it.
    pub replaced: Option<SessionId>,
}

#[derive(Debug, Default)]
struct HostWindows {
    boots: VecDeque<BootWindow>,
    live: Option<SessionId>,
}

#[derive(Debug)]
struct BootWindow {
    id: BootId,
    window: SeqWindow,
    /// Everything up to this is on disk.
    stored: u64,
}

impl Ingest {
    /// Checks a hello and opens its session.
    ///
    /// # Errors
    /// The session must be closed, and the peer told why.
    pub fn hello(
        &mut self,
        session: SessionId,
        credentials: PeerCredentials,
        hello: &Hello,
        now_ms: i64,
    ) -> Result<AcceptedSession, SessionRefusal> {
        let result = self.try_hello(session, credentials, hello, now_ms);
        self.count(result)
    }

    /// Checks a schema and remembers it for the session's later rows.
    ///
    /// # Errors
    /// The session must be closed.
    pub fn schema(
        &mut self,
        session: SessionId,
        schema: &Schema,
    ) -> Result<SchemaId, SessionRefusal> {
        self.count(schema.check().map_err(SessionRefusal::from))?;

        let id = schema.id();
        self.checked_schema(session, id, schema.columns.len())?;
        Ok(id)
    }

    /// Like [`Self::schema`], for one that has passed it in another session.
    pub fn checked_schema(
        &mut self,
        session: SessionId,
        id: SchemaId,
        columns: usize,
    ) -> Result<(), SessionRefusal> {
        let result = self.try_schema(session, id, columns);
        self.count(result)
    }

    /// Counts a frame that any thread may have opened. A damaged one must close the session.
    pub fn count_opened(
        &mut self,
        opened: Result<SharedFrame, frame::FrameError>,
    ) -> Result<SharedFrame, SessionRefusal> {
        self.count(opened.map_err(SessionRefusal::from))
    }

    /// Opens and [checks](Self::check_frame) a frame, for a caller that does not keep it.
    ///
    /// # Errors
    /// The session must be closed; the agent keeps the frame.
    pub fn frame(
        &mut self,
        session: SessionId,
        bytes: &[u8],
        now_ms: i64,
    ) -> Result<FrameVerdict, SessionRefusal> {
        let frame = self.count(frame::open(bytes).map_err(SessionRefusal::from))?;
        self.check_frame(session, &frame, now_ms)
    }

    /// Checks a frame and decides whether it is stored. Drain [`Self::poll_loss`] afterwards.
    ///
    /// # Errors
    /// The session must be closed; the agent keeps the frame.
    pub fn check_frame(
        &mut self,
        session: SessionId,
        frame: &OpenedFrame<'_>,
        now_ms: i64,
    ) -> Result<FrameVerdict, SessionRefusal> {
        let result = self.try_frame(session, frame, now_ms);

        match &result {
            Ok(FrameVerdict::Store | FrameVerdict::StoreAt { .. }) => self.counts.accepted += 1,
            Ok(FrameVerdict::Duplicate) => self.counts.duplicate += 1,
            Ok(FrameVerdict::Lost) | Err(_) => {}
        }
        self.count(result)
    }

    /// Returns the next loss entry that the last frame caused. It has to be stored before that frame.
    pub fn poll_loss(&mut self) -> Option<Bytes> {
        self.losses.pop_front()
    }

    /// Forgets a session whose stream or connection is gone.
    pub fn close(&mut self, session: SessionId) {
        if let Some(closed) = self.sessions.remove(&session)
            && let Some(host) = self.hosts.get_mut(&closed.host)
            && host.live == Some(session)
        {
            host.live = None;
        }
    }

    /// Returns the host of an open session, and the boot whose frames it is sending.
    pub fn sender(&self, session: SessionId) -> Option<HostBoot> {
        self.sessions.get(&session).map(|open| HostBoot { host: open.host, boot: open.boot })
    }

    /// Returns the boot's last sequence number without a hole before it. It may be acknowledged as soon as
    /// every frame accepted so far is on disk.
    #[must_use]
    pub fn through(&self, host: HostId, boot: BootId) -> u64 {
        self.boot(host, boot).map_or(0, |b| b.window.through())
    }

    /// Like [`Self::through`], but ignores holes before the session's first frame that a spool will fill.
    pub fn through_of(&self, session: SessionId, host: HostId, boot: BootId) -> u64 {
        match self.sessions.get(&session).map(|session| session.origin) {
            Some(FrameOrigin::BesideSpool { first: Some(first) }) => {
                self.boot(host, boot).map_or(0, |b| b.window.through_from(first))
            }
            _ => self.through(host, boot),
        }
    }

    /// Notes that the session's host has a spool, which holds the frames `spooled` of this boot.
    ///
    /// In a cluster, other brokers have acknowledged all frames up to `elsewhere` that are not in the spool.
    /// Those are neither counted as missing nor accepted here.
    pub fn set_spooled(
        &mut self,
        session: SessionId,
        spooled: RangeInclusive<u64>,
        elsewhere: Option<u64>,
    ) {
        let Some(known) = self.sessions.get_mut(&session) else { return };
        known.origin = FrameOrigin::BesideSpool { first: None };
        let (host, boot) = (known.host, known.boot);
        known.elsewhere = elsewhere.map(|seq| (boot, seq));

        // Only the numbers on either side of the spool's range are closed, so that its own can still be
        // admitted.
        let acknowledged = elsewhere.unwrap_or(0);
        let (first, last) = spooled.into_inner();
        if let Some(boot) = self.boot_mut(host, boot) {
            boot.window.cover(1, acknowledged.min(first.saturating_sub(1)));
            boot.window.cover(last.saturating_add(1), acknowledged.min(u64::MAX - 1));
        }
    }

    /// Opens a second session, in which the host of the session `live` sends its spool.
    ///
    /// # Errors
    /// There is no such session.
    pub fn replay_begins(
        &mut self,
        session: SessionId,
        live: SessionId,
    ) -> Result<(), SessionRefusal> {
        let order = SessionRefusal::Order("a spool before the hello");
        let live = self.sessions.get(&live).ok_or(order)?;

        // Identity and clocks are inherited, but each stream announces its own schemas.
        let (schemas, schema_order) = (HashMap::default(), VecDeque::new());
        let origin = FrameOrigin::Spool;
        let spool = IngestSession { origin, schemas, schema_order, forbidden: Vec::new(), ..*live };
        self.sessions.insert(session, spool);
        Ok(())
    }

    /// Has the rows of open sessions dated by this broker's clock as it is now. They would otherwise be where no rule
    /// looks for them, or be lost as too far ahead.
    pub fn follow_clock_step(&mut self, step_ms: i64) {
        for clock in self.sessions.values_mut().filter_map(|session| session.clock.as_mut()) {
            clock.broker_ns = clock.broker_ns.saturating_add(now_ns(step_ms));
        }
    }

    /// Records the clock readings that the session's host sent before its hello.
    pub fn clock(&mut self, session: SessionId, clock: HostClock) {
        if let Some(known) = self.sessions.get_mut(&session) {
            known.clock = Some(clock);
        }
    }

    /// Lets a session be silent for as long as an agent may hold its frames back.
    pub fn expect_batches(&mut self, session: SessionId) {
        if let Some(known) = self.sessions.get_mut(&session) {
            known.interval_ms =
                known.interval_ms.max(strobe_wire::limits::SEND_INTERVAL_MAX_MS.cast_signed());
        }
    }

    /// Returns whether a session has sent a frame lately.
    pub fn is_alive(&self, session: SessionId, now_ms: i64) -> bool {
        self.sessions.get(&session).is_some_and(|known| known.is_alive(now_ms))
    }

    /// Records that every frame of this boot up to `seq` is on disk.
    pub fn stored(&mut self, host: HostId, boot: BootId, seq: u64) {
        if let Some(boot) = self.boot_mut(host, boot) {
            boot.stored = boot.stored.max(seq);
        }
    }

    /// Accepts the host's claim that another broker has acknowledged this boot up to `seq`. Those frames
    /// are neither counted as missing nor accepted here. A false claim only harms the host itself.
    pub fn elsewhere(&mut self, host: HostId, boot: BootId, seq: u64) {
        if let Some(boot) = self.boot_mut(host, boot) {
            boot.window.cover(1, seq.min(u64::MAX - 1));

            // A full window ignores `cover`, and `stored` must never run ahead of the window.
            boot.stored = boot.stored.max(seq.min(boot.window.through()));
        }
    }

    /// Lets the frames `first..=last` be accepted again, after they failed to be stored.
    pub fn forget(&mut self, host: HostId, boot: BootId, first: u64, last: u64) {
        if let Some(boot) = self.boot_mut(host, boot) {
            boot.window.forget(first, last);
        }
    }

    /// Records that the frames `first..=last` were found in the log at start.
    pub fn replay(&mut self, host: HostId, boot: BootId, first: Seq, last: Seq) {
        // Earlier numbers stay open: if no saved window covers them, they may still be in the agent's
        // spool.
        let boot = self.hosts.entry(host).or_default().boot(boot);
        boot.window.cover(first.0, last.0);
        boot.stored = boot.window.through();
    }

    /// Records that the frames `first..=last` were recovered from a lost broker's log.
    pub fn known(&mut self, host: HostId, boot: BootId, first: u64, last: u64) {
        // `stored` does not move, because frames that came here directly may still be on their way to the
        // disk.
        let boot = self.hosts.entry(host).or_default().boot(boot);
        boot.window.cover(first, last.min(u64::MAX - 1));
    }

    /// Restores a window that was saved before the restart. It overwrites what [`Self::replay`] has
    /// recorded.
    pub fn restore(&mut self, host: HostId, boot: BootId, window: SeqWindow) {
        let boot = self.hosts.entry(host).or_default().boot(boot);
        boot.stored = window.through();
        boot.window = window;
    }

    /// Returns every boot's window, for a checkpoint.
    pub fn windows(&self) -> impl Iterator<Item = (HostId, BootId, &SeqWindow)> {
        self.hosts
            .iter()
            .flat_map(|(id, host)| host.boots.iter().map(move |b| (*id, b.id, &b.window)))
    }

    /// Returns the counters of accepted, refused and lost frames.
    #[must_use]
    pub fn counts(&self) -> &IngestCounts {
        &self.counts
    }

    /// How many sessions are open.
    #[must_use]
    pub fn sessions(&self) -> usize {
        self.sessions.len()
    }

    fn try_hello(
        &mut self,
        session: SessionId,
        credentials: PeerCredentials,
        hello: &Hello,
        now_ms: i64,
    ) -> Result<AcceptedSession, SessionRefusal> {
        let (host_id, boot_id) = (HostId(hello.host), BootId(hello.boot));

        // Nothing is changed before the hello has passed these checks.
        if host_id != credentials.host {
            return Err(SessionRefusal::Identity { certified: credentials.host, claimed: host_id });
        }
        if self.sessions.contains_key(&session) {
            return Err(SessionRefusal::Order("a second hello"));
        }
        if let Some(why) = hello_defect(hello) {
            return Err(SessionRefusal::Hello(why));
        }

        let host = self.hosts.entry(host_id).or_default();
        let replaced = host.live;
        if let Some(other) = replaced.and_then(|id| self.sessions.get(&id)) {
            // A later boot with the same certificate is a restart, and need not wait for the old session to
            // time out. If it is really a copy, the original reconnects as the earlier boot and is refused.
            let restarted = other.boot <= boot_id && other.certificate == credentials.certificate;
            if other.boot != boot_id && !restarted && other.is_alive(now_ms) {
                return Err(SessionRefusal::Forked { host: host_id });
            }
        }

        // The old session ends here, so frames still buffered on its stream are refused.
        if let Some(old) = replaced {
            self.sessions.remove(&old);
        }
        host.live = Some(session);

        // The agent is told what is on disk, not what the window has taken: that may yet fail to be stored.
        let stored = host.boot(boot_id).stored;
        self.sessions.insert(
            session,
            IngestSession {
                host: host_id,
                boot: boot_id,
                hello_boot: boot_id,
                clock: None,
                certificate: credentials.certificate,
                interval_ms: i64::try_from(hello.interval_ms).unwrap_or(i64::MAX / 4),
                heard_ms: now_ms,
                origin: FrameOrigin::Live { begun: false },
                elsewhere: None,
                schemas: HashMap::default(),
                schema_order: VecDeque::new(),
                forbidden: Vec::new(),
            },
        );
        Ok(AcceptedSession { stored: Seq(stored), replaced })
    }

    /// Makes the rows of a schema that was just accepted count as lost.
    pub fn forbid(&mut self, session: SessionId, id: SchemaId) {
        if let Some(session) =
            self.sessions.get_mut(&session).filter(|it| !it.forbidden.contains(&id))
        {
            session.forbidden.push(id);
        }
    }

    fn try_schema(
        &mut self,
        session: SessionId,
        id: SchemaId,
        columns: usize,
    ) -> Result<(), SessionRefusal> {
        let session = self
            .sessions
            .get_mut(&session)
            .ok_or(SessionRefusal::Order("a schema before the hello"))?;

        if session.schemas.insert(id, columns).is_some() {
            // A repeated schema counts as the newest: an agent forgets from time to time which ones it has
            // sent.
            session.schema_order.retain(|known| *known != id);
        }
        session.schema_order.push_back(id);

        if SESSION_SCHEMAS_MAX < session.schema_order.len()
            && let Some(oldest) = session.schema_order.pop_front()
        {
            session.schemas.remove(&oldest);
            session.forbidden.retain(|id| *id != oldest);
        }
        Ok(())
    }

    fn try_frame(
        &mut self,
        session: SessionId,
        frame: &OpenedFrame<'_>,
        now_ms: i64,
    ) -> Result<FrameVerdict, SessionRefusal> {
        let session = self
            .sessions
            .get_mut(&session)
            .ok_or(SessionRefusal::Order("a frame before the hello"))?;

        let header = frame.header;
        session.check_sender(&header)?;
        if let Some(width) = frame.payload.columns() {
            session.check_width(header.schema, width)?;
        }

        // Numbers start at 1, and the window has to be able to add 1 to any of them.
        if header.seq.0 == 0 || header.seq.0 == u64::MAX {
            return Err(SessionRefusal::Sequence(header.seq.0));
        }
        session.heard_ms = now_ms;

        // An agent reports a hole before it goes on, perhaps in its first frame. That is applied first, so
        // that the same hole is not also recorded as skipped.
        let window = &mut self.hosts.entry(session.host).or_default().boot(session.boot).window;
        let reported_loss = match frame.payload {
            FramePayload::Loss(loss) => cover(window, header.seq.0, loss),
            FramePayload::Row(_) | FramePayload::Event(_) | FramePayload::Burst(_) => None,
        };

        if session.origin.closes_holes(header.seq.0) {
            let elsewhere = session.acknowledged_elsewhere(header.boot);
            for hole in window.close_holes_before(header.seq.0) {
                // Frames that another broker has acknowledged are not lost.
                let first = elsewhere.saturating_add(1).max(*hole.start());
                if *hole.end() < first {
                    continue;
                }

                let skipped = LostRange { reason: "skipped", first, last: *hole.end() };
                self.losses.push_back(seal(&header, &skipped, now_ns(now_ms), now_ms));
                self.counts.add_lost(&skipped);
            }
        }

        match window.admit(header.seq.0) {
            SeqAdmission::Duplicate => return Ok(FrameVerdict::Duplicate),
            SeqAdmission::Full => return Err(SessionRefusal::Sequence(header.seq.0)),
            SeqAdmission::New => {}
        }

        // The loss is counted only now, so that an entry that is sent twice counts once.
        if let Some(lost) = &reported_loss {
            self.counts.add_lost(lost);
        }

        // The time bounds apply after the correction, so a host with a wrong clock does not lose its rows.
        let correct = |clock: HostClock| clock.correct(&header, session.hello_boot, now_ns(now_ms));
        let corrected_ns = session.clock.and_then(correct);
        let wall_ns = corrected_ns.unwrap_or(header.wall_ns);
        let ahead_ms = (wall_ns / 1_000_000).saturating_sub(now_ms);
        let in_time = (-TIME_BEHIND_MAX_MS..=TIME_AHEAD_MAX_MS).contains(&ahead_ms);

        // The bounds exist to keep blocks apart. Frames without columns are stored whatever their time.
        if in_time && !session.forbidden.contains(&header.schema)
            || frame.payload.columns().is_none()
        {
            return Ok(FrameVerdict::store(&header, wall_ns));
        }

        // The number stays taken and is acknowledged. A refusal would only make the agent send the row
        // again.
        let seq = header.seq.0;
        let out_of_bounds =
            LostRange { reason: if in_time { "labels" } else { "time" }, first: seq, last: seq };
        self.losses.push_back(seal(&header, &out_of_bounds, header.wall_ns, now_ms));
        self.counts.add_lost(&out_of_bounds);
        Ok(FrameVerdict::Lost)
    }

    fn count<T>(&mut self, result: Result<T, SessionRefusal>) -> Result<T, SessionRefusal> {
        if let Err(refusal) = &result {
            *self.counts.refused.entry(refusal.reason()).or_default() += 1;
        }
        result
    }

    fn boot(&self, host: HostId, boot: BootId) -> Option<&BootWindow> {
        self.hosts.get(&host)?.boots.iter().find(|b| b.id == boot)
    }

    fn boot_mut(&mut self, host: HostId, boot: BootId) -> Option<&mut BootWindow> {
        self.hosts.get_mut(&host)?.boots.iter_mut().find(|b| b.id == boot)
    }
}

impl HostWindows {
    /// Returns a boot's window, which starts empty when the boot is first seen.
    fn boot(&mut self, id: BootId) -> &mut BootWindow {
        let at = self.boots.iter().position(|b| b.id == id).unwrap_or_else(|| {
            if BOOTS_MAX <= self.boots.len()
                && let Some((oldest, _)) = self.boots.iter().enumerate().min_by_key(|(_, b)| b.id)
            {
                // Age goes by id, not by arrival: a spool may bring boots from before the live one.
                self.boots.remove(oldest);
            }

            self.boots.push_back(BootWindow { id, window: SeqWindow::default(), stored: 0 });
            self.boots.len() - 1
        });
        &mut self.boots[at]
    }
}

/// Boots remembered of one host; the oldest is forgotten. Its frames are older than the log's.
const BOOTS_MAX: usize = 16;
/// Schemas remembered of one session.
const SESSION_SCHEMAS_MAX: usize = 4096;

#[cfg(test)]
mod tests;
