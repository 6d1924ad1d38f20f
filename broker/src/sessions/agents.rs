//! Agents' sessions: which stream carries which, and what their hellos, schemas and frames lead to.
//!
//! ```text
//! admit ──▶ register ──▶ resume ──▶ on_schema, on_frame … ──▶ acknowledge … ──▶ close_live
//!                           └─ begin_replay, on a second stream ──▶ the same ──▶ close_replay
//! ```
//!
//! [`Ingest`] decides which frames are stored; those go into the [`WritePipeline`].

use super::clocks::WrongClocks;
use super::connections::ConnectionTable;
use super::fallback::{LiveHost, searching_hosts};
use super::schema_cache::CheckedSchema;
use super::stream::{ResumeInfo, StreamAddress, StreamRole, StreamState};
use super::write_pipeline::{BootProgress, WritePipeline};
use crate::sessions::error::SessionError;
use foldhash::HashMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use strobe_broker_base::settings::durability::Durability;
use strobe_broker_base::storage::host_events::{DEPARTURE, HostEvent, STOPPED};
use strobe_broker_base::storage::registry::{HostRegistry, HostRename};
use strobe_broker_metrics::ingest::{FrameVerdict, HostBoot, Ingest, PeerCredentials, SessionId};
use strobe_broker_metrics::live_feed::{FeedUpdate, LiveFeed};
use strobe_broker_metrics::writer::{UnstoredFrames, WriteItem};
use strobe_store::DurableFrames;
use strobe_wire::frame::{FrameError, SharedFrame};
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::link::{CloseReason, ConnId, QuicLink};
use strobe_wire::message::{AGENT_STOPS, ControlMessage, Hello, HostInfo, encode};
use strobe_wire::schema::Schema;

#[derive(Debug)]
pub(super) struct AgentSessions {
    ingest: Ingest,
    registry: HostRegistry,
    live_feed: LiveFeed,
    live: BTreeMap<SessionId, StreamAddress>,
    /// Spools that are being sent, each beside the live session of its connection.
    replays: BTreeSet<SessionId>,
    /// The hosts that have begun to send their spool (`true`) or have stopped, since the store was last told.
    pub(super) replay_changes: BTreeMap<HostId, bool>,
    /// The streams of both kinds. Every acknowledgement looks here, and a tree would cost more cache misses.
    addresses: HashMap<SessionId, StreamAddress>,
    /// The live sessions whose agents hold their frames back.
    batching: BTreeSet<SessionId>,
    next_session: u64,
    pub(super) wrong_clocks: WrongClocks,
    acks_sent: u64,
}

/// A hello that has passed ingest's checks.
#[derive(Debug)]
pub(super) struct AdmittedHello {
    pub(super) session: SessionId,
    /// Every frame of the boot up to this one is on this broker's disk.
    pub(super) stored_seq: u64,
    /// Another connection of the same host, which has to be closed.
    pub(super) displaced: Option<ConnId>,
}

impl AgentSessions {
    pub(super) fn new(ingest: Ingest, registry: HostRegistry, live_feed: LiveFeed) -> Self {
        Self {
            ingest,
            registry,
            live_feed,
            live: BTreeMap::new(),
            replays: BTreeSet::new(),
            replay_changes: BTreeMap::new(),
            addresses: HashMap::default(),
            batching: BTreeSet::new(),
            next_session: 1,
            wrong_clocks: WrongClocks::default(),
            acks_sent: 0,
        }
    }

    /// Checks a hello against the connection's certificate, and opens a session in ingest.
    pub(super) fn admit(
        &mut self,
        link: &mut QuicLink,
        connections: &ConnectionTable,
        conn: ConnId,
        hello: &Hello,
        now_ms: i64,
    ) -> Result<AdmittedHello, SessionError> {
        // The fingerprint lets ingest tell a restarted agent from another one that claims the same host id.
        let host = connections.subject(conn).ok_or(SessionError::NoCertificate)?.host;
        let certificate = link.certificate(conn).ok_or(SessionError::NoCertificate)?;

        let session = SessionId(self.next_session);
        let accepted =
            self.ingest.hello(session, PeerCredentials { host, certificate }, hello, now_ms)?;
        self.next_session += 1;
        if let Some(ack_delay) = hello.ack_delay_max() {
            link.delay_acks(conn, ack_delay);
        }

        // If the old session used this very connection, closing that would end the new one too.
        let replaced = accepted.replaced.and_then(|replaced| {
            self.addresses.remove(&replaced);
            self.live.remove(&replaced)
        });
        let displaced = replaced.map(|old| old.conn).filter(|old| *old != conn);
        Ok(AdmittedHello { session, stored_seq: accepted.stored.0, displaced })
    }

    /// Records an admitted host as connected, for the registry, the store and subscribers.
    pub(super) fn register(
        &mut self,
        pipeline: &mut WritePipeline,
        session: SessionId,
        address: StreamAddress,
        hello: &Hello,
        now_ms: i64,
    ) {
        let host = HostId(hello.host);
        let info = self.registry.hello(hello, now_ms);
        self.registry.events().end(host, DEPARTURE);
        self.registry.events().end(host, WRONG_LABELS);

        // Events do not survive a restart of the broker, so a renamed host gets its event with each hello.
        if info.hello.instance != hello.instance {
            self.record_namesake(&info, now_ms);
        }
        self.announce_host(pipeline, info);

        pipeline.mark_changed(host);
        self.live.insert(session, address);
        self.addresses.insert(session, address);
    }

    pub(super) fn follow_clock_step(&mut self, step_ms: i64) {
        self.ingest.follow_clock_step(step_ms);
    }

    /// Applies what the agent said before its hello about its spool and its clocks.
    pub(super) fn resume(&mut self, session: SessionId, resume: &ResumeInfo, is_clustered: bool) {
        if let Some(spooled) = &resume.spooled {
            // Outside a cluster, nobody else can have acknowledged frames that are missing here.
            let elsewhere = is_clustered.then_some(resume.acknowledged_seq);
            self.ingest.set_spooled(session, spooled.clone(), elsewhere);
        }

        if let Some(clock) = resume.clock {
            self.ingest.clock(session, clock);
        }
    }

    /// Stops expecting the frames that other brokers of the cluster have acknowledged.
    pub(super) fn skip_acknowledged_elsewhere(&mut self, hello: &Hello, resume: &ResumeInfo) {
        // With a spool, some frames below that number are still to come; `resume` has dealt with the rest.
        if resume.spooled.is_none() {
            self.ingest.elsewhere(HostId(hello.host), BootId(hello.boot), resume.acknowledged_seq);
        }
    }

    /// Opens the session in which an agent sends its spool.
    pub(super) fn begin_replay(
        &mut self,
        connections: &mut ConnectionTable,
        address: StreamAddress,
        default_class: Durability,
    ) -> Result<(), SessionError> {
        // A replay has no hello of its own: it inherits from the live session of its connection.
        let live = connections.streams_of(address.conn).find_map(|stream| match stream.role {
            StreamRole::Agent(session) if self.live.contains_key(&session) => Some(session),
            _ => None,
        });
        let live = live.ok_or("a spool before the hello")?;
        let class = self.class(connections, live).unwrap_or(default_class);

        let stream = connections.stream_mut(address)?;
        if !matches!(stream.role, StreamRole::Unassigned) {
            return Err(SessionError::StreamReused);
        }

        let session = SessionId(self.next_session);
        self.ingest.replay_begins(session, live)?;
        self.next_session += 1;
        stream.role = StreamRole::Replay(session);
        stream.class = class;
        self.replays.insert(session);
        self.replay_changes.extend(self.host(session).map(|host| (host, true)));
        self.addresses.insert(session, address);
        Ok(())
    }

    /// Checks a schema, and lets the session's later rows use it.
    pub(super) fn on_schema(
        &mut self,
        pipeline: &mut WritePipeline,
        session: SessionId,
        schema: Schema,
    ) -> Result<CheckedSchema, SessionError> {
        let id = self.ingest.schema(session, &schema)?;
        let checked = CheckedSchema { id, schema: Arc::new(schema) };
        self.enforce_labels(session, &checked);
        pipeline.push_schema(checked.clone());
        Ok(checked)
    }

    pub(super) fn on_checked_schema(
        &mut self,
        pipeline: &mut WritePipeline,
        session: SessionId,
        checked: CheckedSchema,
    ) -> Result<(), SessionError> {
        let accepted =
            self.ingest.checked_schema(session, checked.id, checked.schema.columns.len());
        accepted?;

        self.enforce_labels(session, &checked);

        // The store and the feed may have forgotten it since another host announced it.
        pipeline.push_schema(checked);
        Ok(())
    }

    /// Checks a frame, and adds it to the next batch if it is to be stored.
    pub(super) fn on_frame(
        &mut self,
        pipeline: &mut WritePipeline,
        stream: &StreamState,
        opened: Result<SharedFrame, FrameError>,
        now_ms: i64,
    ) -> Result<(), SessionError> {
        let session = stream.session()?;
        if stream.reader.has_batches() && !stream.is_replay() && self.batching.insert(session) {
            self.ingest.expect_batches(session);
        }

        let frame = self.ingest.count_opened(opened)?;
        let verdict = self.ingest.check_frame(session, &frame.view(), now_ms)?;

        // A duplicate is owed an acknowledgement too, or its agent would keep it.
        let sender = self.ingest.sender(session);
        if let Some(sender) = sender {
            pipeline.note_activity(sender, session);
        }

        // The losses that this frame revealed are stored before it, so the log has no unexplained hole.
        while let Some(loss) = self.ingest.poll_loss() {
            pipeline.push(WriteItem::Frame(loss, stream.class));
        }

        let (frame, ahead_ns) = match verdict {
            FrameVerdict::Store => (frame, 0),
            FrameVerdict::StoreAt { wall_ns, ahead_ns } => (frame.at_wall(wall_ns), ahead_ns),
            FrameVerdict::Duplicate | FrameVerdict::Lost => return Ok(()),
        };

        let item = WriteItem::Opened(frame, stream.class);
        if stream.is_replay() {
            pipeline.push_replayed(item);
            return Ok(());
        }

        // Only a live frame shows how the host's clock stands now.
        if let Some(sender) = sender {
            self.wrong_clocks.note(sender.host, ahead_ns, now_ms, self.registry.events());
        }
        pipeline.push(item);
        Ok(())
    }

    /// Counts a host that holds its frames back as heard for as long as it is connected, unless those are overdue.
    /// Keep-alives end the connection of one that is gone.
    pub(super) fn confirm_batching_hosts(&mut self, now_ms: i64) {
        self.batching.retain(|session| self.live.contains_key(session));
        let alive = self.batching.iter().filter(|session| self.ingest.is_alive(**session, now_ms));
        let hosts: Vec<HostId> = alive.filter_map(|session| self.host(*session)).collect();
        self.registry.all_seen(hosts.iter().copied(), now_ms);

        if self.live_feed.is_heard() {
            let infos = hosts.iter().filter_map(|host| self.registry.host(*host));
            self.live_feed.publish(&Vec::from_iter(infos.map(FeedUpdate::Host)));
        }
    }

    /// Counts hosts as heard whose agents reach another broker, but not this one.
    pub(super) fn confirm_hosts_heard_elsewhere(&self, hosts: &[LiveHost], now_ms: i64) {
        self.registry.all_seen(hosts.iter().map(|live| live.host), now_ms);
        self.registry.note_searching(searching_hosts(hosts));
        hosts.iter().for_each(|live| self.registry.events().end(live.host, DEPARTURE));
    }

    /// Passes on the new names of hosts that were renamed. Call it before the turn's batch is taken.
    pub(super) fn apply_renames(&self, pipeline: &mut WritePipeline, now_ms: i64) {
        for rename in self.registry.renamed(pipeline.active_hosts()) {
            match rename {
                HostRename::Parted(info) => {
                    self.record_namesake(&info, now_ms);
                    self.announce_host(pipeline, info);
                }
                // Subscribers learn of this host from the broker that has it now.
                HostRename::Elsewhere(info) => pipeline.push(WriteItem::Host(Box::new(info.hello))),
            }
        }
    }

    /// Queues the acknowledgement of frames that are as durable as their class demands. Returns the stream
    /// to flush, if any.
    pub(super) fn acknowledge(
        &mut self,
        connections: &mut ConnectionTable,
        progress: BootProgress,
    ) -> Option<StreamAddress> {
        // This is recorded even if the session is gone: the next `Welcome` reports it.
        let BootProgress { host, boot, session, through, acknowledged } = progress;
        self.ingest.stored(host, boot, through);

        // A spool sends its boots in order, and acknowledging the last one covers all before it.
        if self.ingest.sender(session) != Some(HostBoot { host, boot }) {
            return None;
        }

        // An agent that does not read gets only the newest acknowledgement, so they cannot pile up. Other
        // messages that wait for it are kept.
        let address = self.address(session)?;
        let stream = connections.stream_mut(address).ok()?;
        stream.ack = Some(encode(&ControlMessage::Ack { boot: boot.0, seq: acknowledged }));
        self.acks_sent += 1;
        stream.send_queue.is_empty().then_some(address)
    }

    /// Lets frames that the writer could not store be accepted again.
    pub(super) fn on_unstored(&mut self, unstored: &[UnstoredFrames]) {
        for frames in unstored {
            self.ingest.forget(frames.host, frames.boot, frames.first, frames.last);
        }
    }

    /// Keeps frames that were recovered from a lost broker's log from being stored a second time.
    pub(super) fn on_recovered(
        &mut self,
        pipeline: &mut WritePipeline,
        recovered: &[DurableFrames],
    ) {
        for DurableFrames { host, boot, ranges } in recovered {
            ranges.iter().for_each(|(first, last)| self.ingest.known(*host, *boot, *first, *last));
            pipeline.mark_changed(*host);
        }
    }

    /// Records a departure if the way in which a connection ended means that its host is gone.
    pub(super) fn on_connection_closed(
        &self,
        connections: &ConnectionTable,
        conn: ConnId,
        reason: &CloseReason,
    ) {
        let why = match reason {
            CloseReason::Peer(said) if said == AGENT_STOPS => STOPPED,
            // The agent goes to another broker, or comes back on another connection.
            CloseReason::Peer(_) => return,
            CloseReason::Silence | CloseReason::Reset => SILENT,
            other => &other.to_string(),
        };

        self.record_departure(connections, conn, why);
    }

    /// Records why the host of a connection is gone; the event lasts until its next hello. Call it before
    /// the connection's streams are forgotten.
    pub(super) fn record_departure(&self, connections: &ConnectionTable, conn: ConnId, why: &str) {
        let sender = connections.streams_of(conn).find_map(|stream| match stream.role {
            StreamRole::Agent(session) => self.ingest.sender(session),
            _ => None,
        });

        // The event is dated by the host's last frame, since silence is only noticed later.
        if let Some(info) = sender.and_then(|sender| self.registry.host(sender.host)) {
            let event = HostEvent::departure(why, info.last_seen_ms);
            self.registry.events().tell(HostId(info.hello.host), event);
        }
    }

    pub(super) fn close_live(&mut self, session: SessionId) {
        let sender = self.ingest.sender(session);
        self.ingest.close(session);
        self.live.remove(&session);
        self.addresses.remove(&session);

        // A session that was replaced has no sender any more, and its host stays connected.
        if let Some(info) = sender.and_then(|sender| self.registry.gone(sender.host)) {
            self.live_feed.publish(&[FeedUpdate::Host(info)]);
        }
    }

    pub(super) fn close_replay(&mut self, session: SessionId) {
        self.replay_changes.extend(self.host(session).map(|host| (host, false)));
        self.ingest.close(session);
        self.replays.remove(&session);
        self.addresses.remove(&session);
    }

    pub(crate) fn ingest(&self) -> &Ingest {
        &self.ingest
    }

    pub(super) fn live(&self) -> &BTreeMap<SessionId, StreamAddress> {
        &self.live
    }

    /// Returns the live sessions, then the replays.
    pub(super) fn ids(&self) -> Vec<SessionId> {
        self.live.keys().chain(&self.replays).copied().collect()
    }

    /// Returns the stream of a live session or a replay.
    pub(super) fn address(&self, session: SessionId) -> Option<StreamAddress> {
        self.addresses.get(&session).copied()
    }

    /// Returns the stream of a host's live session.
    pub(super) fn address_of_host(&self, host: HostId) -> Option<StreamAddress> {
        self.live
            .iter()
            .find_map(|(session, address)| (self.host(*session)? == host).then_some(*address))
    }

    pub(super) fn host(&self, session: SessionId) -> Option<HostId> {
        Some(self.ingest.sender(session)?.host)
    }

    pub(super) fn host_info(&self, session: SessionId) -> Option<HostInfo> {
        self.registry.host(self.host(session)?)
    }

    /// Returns the durability class of a session that is still open.
    pub(super) fn class(
        &self,
        connections: &ConnectionTable,
        session: SessionId,
    ) -> Option<Durability> {
        Some(connections.stream(self.address(session)?).ok()?.class)
    }

    pub(super) fn acks_sent(&self) -> u64 {
        self.acks_sent
    }

    /// A series' own label wins over its host's, so it must not contradict the host's token.
    fn enforce_labels(&mut self, session: SessionId, checked: &CheckedSchema) {
        let Some(host) = self.host(session) else { return };
        let Some(why) = self.registry.grants().contradiction(host, &checked.schema) else { return };
        self.ingest.forbid(session, checked.id);
        let at_ms = self.registry.host(host).map_or(0, |info| info.last_seen_ms);
        self.registry
            .events()
            .tell(host, HostEvent { name: WRONG_LABELS.to_owned(), at_ms, text: why });
    }

    fn record_namesake(&self, info: &HostInfo, now_ms: i64) {
        let event = HostEvent::namesake(&info.hello.instance, now_ms);
        self.registry.events().tell(HostId(info.hello.host), event);
    }

    /// Gives a host's name and labels to the store and to subscribers.
    fn announce_host(&self, pipeline: &mut WritePipeline, info: HostInfo) {
        pipeline.push(WriteItem::Host(Box::new(info.hello.clone())));
        self.live_feed.publish(&[FeedUpdate::Host(info)]);
    }
}

const WRONG_LABELS: &str = "labels";
const SILENT: &str = "it went silent: the machine, its network or its agent is down";
