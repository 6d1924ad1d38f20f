//! The dispatcher: it passes each event to the part that it concerns, and sends what the parts return.
//!
//! This file has the steps of a turn and the way from the writer's reports to acknowledgements. `receive`
//! dispatches what arrives on streams, `cluster` what concerns other brokers, and `send` writes to streams
//! and tears them down.

mod admissions;
mod cluster;
mod dashboards;
mod logs;
mod parallel_reads;
mod receive;
mod send;

use super::admissions::AdmissionQueues;
use super::agents::AgentSessions;
use super::agreements::PendingAgreements;
use super::cluster_link::ClusterLink;
use super::config_rollout::ConfigRollout;
use super::connections::ConnectionTable;
use super::enrolment::EnrolmentService;
use super::feeds::FeedStreams;
use super::host_router::HostRouter;
use super::log_sessions::LogSessions;
use super::peer_questions::PeerQuestions;
use super::pending_acks::PendingAcks;
use super::schema_cache::SchemaCache;
use super::stream::{StreamAddress, StreamState};
use super::write_pipeline::{BootProgress, WritePipeline};
use crate::sessions::error::SessionError;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Instant;
use strobe_broker_base::cluster::links::PeerLinks;
use strobe_broker_base::settings::durability::DurabilityClasses;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_base::storage::remote_config::HostQuestion;
use strobe_broker_base::storage::trust::REVOKED;
use strobe_broker_hosts::certificates::{CertificateIssuer, DueRenewal, RenewalAction, seconds};
use strobe_broker_hosts::session_counts::{PeerCounts, SessionCounts};
use strobe_broker_metrics::ingest::Ingest;
use strobe_broker_metrics::live_feed::LiveFeed;
use strobe_broker_metrics::writer::{WindowCheckpoint, WriteCommand, WriteEvent};
use strobe_journal::JournalPosition;
use strobe_promql::CallerHandle;
use strobe_wire::helper_threads::HelperThreads;
use strobe_wire::ids::HostId;
use strobe_wire::link::{DistrustReason, QuicLink};
use strobe_wire::message::{ApiRequest, ApiResponse, ControlMessage, HttpAnswer, RequestOrigin};

/// The network side of the broker.
///
/// In each turn its driver:
/// 1. feeds datagrams to [`Self::link`], and passes on what other threads have produced
///    ([`Self::on_report`], [`Self::answer`], [`Self::on_plane_event`], [`Self::send_peer_message`]);
/// 2. calls [`Self::advance`], then [`Self::finish_turn`];
/// 3. transmits the link's datagrams;
/// 4. waits until [`Self::timeout`], unless the server [is busy](Self::is_busy).
pub struct SessionServer {
    /// The QUIC endpoint, which takes and produces datagrams.
    pub link: QuicLink,
    registry: HostRegistry,
    connections: ConnectionTable,
    agents: AgentSessions,
    logs: LogSessions,
    schemas: SchemaCache,
    pipeline: WritePipeline,
    pending_acks: PendingAcks,
    enrolment: EnrolmentService,
    admissions: Option<AdmissionQueues>,
    grants_mark: u128,
    dashboards: dashboards::DashboardTrust,
    rollout: ConfigRollout,
    feeds: FeedStreams,
    /// `None` outside a cluster. The parts below then stay idle.
    cluster: Option<ClusterLink>,
    router: HostRouter,
    agreements: PendingAgreements,
    questions: PeerQuestions,
}

/// What a [`SessionServer`] is built from.
#[derive(Debug)]
pub struct SessionParts {
    /// The broker's QUIC endpoint.
    pub link: QuicLink,
    /// Ingest, with the windows of the registry and the log already restored.
    pub ingest: Ingest,
    /// The registry of hosts and tokens.
    pub registry: HostRegistry,
    /// The feed that accepted frames are published to.
    pub hub: LiveFeed,
    /// Signs the certificates of clients and of this broker.
    pub certificates: CertificateIssuer<StreamAddress>,
}

/// A request that the driver has to answer with [`SessionServer::answer`], unless the caller leaves first.
#[derive(Debug)]
pub enum IncomingRequest {
    /// A dashboard's request.
    Api(StreamAddress, ApiRequest, CallerHandle),
    /// Another broker's request. It is answered from local data, by a thread that waits for no peer.
    Peer(StreamAddress, ApiRequest, CallerHandle),
}

impl SessionServer {
    /// Creates a server without connections, outside any cluster.
    #[must_use]
    pub fn new(parts: SessionParts, now: Instant) -> Self {
        let SessionParts { link, ingest, registry, hub: live_feed, certificates } = parts;

        Self {
            link,
            connections: ConnectionTable::default(),
            pipeline: WritePipeline::new(&ingest, registry.clone(), live_feed.clone(), now),
            agents: AgentSessions::new(ingest, registry.clone(), live_feed.clone()),
            logs: LogSessions::default(),
            schemas: SchemaCache::default(),
            pending_acks: PendingAcks::default(),
            enrolment: EnrolmentService::new(certificates, registry.clone()),
            dashboards: dashboards::DashboardTrust::default(),
            rollout: ConfigRollout::default(),
            feeds: FeedStreams::new(live_feed, registry.clone()),
            cluster: None,
            admissions: None,
            grants_mark: 0,
            router: HostRouter::default(),
            agreements: PendingAgreements::default(),
            questions: PeerQuestions::default(),
            registry,
        }
    }

    /// Sets the log's end at start. Hosts of class `wal+redis` are not told that earlier frames are stored
    /// until Redis has them. After this call, no agent is read until [`Self::set_classes`] is called.
    pub fn begin_at(&mut self, synced_through: JournalPosition) {
        self.pending_acks.begin_at(synced_through);
    }

    /// Sets the durability classes, and sends the acknowledgements that no longer have to wait for Redis.
    pub fn set_classes(&mut self, classes: Arc<DurabilityClasses>) {
        if !self.pending_acks.set_classes(classes) {
            return;
        }

        for session in self.agents.ids() {
            let released =
                self.pending_acks.reclassify(&self.agents, &mut self.connections, session);
            released.into_iter().flatten().for_each(|progress| self.acknowledge(progress));
        }

        // Agents may have been parked because the classes were unknown, or because of their old class.
        self.connections.unpark_all();
    }

    /// Sends the acknowledgements that no longer have to wait for another broker.
    pub(crate) fn follow_peer(&mut self, through: Option<JournalPosition>) {
        self.pending_acks
            .follow_peer(through)
            .into_iter()
            .for_each(|progress| self.acknowledge(progress));
    }

    /// Tells how long the writer may take to commit.
    pub(crate) fn set_commit_interval(&mut self, commit_ms: u64) {
        let commit_every = std::time::Duration::from_millis(commit_ms);
        self.pipeline.deferral = strobe_broker_metrics::writer::deferral_for(commit_every);
    }

    /// Call this before the first turn after the wall clock was set.
    pub(crate) fn follow_clock_step(&mut self, step_ms: i64) {
        // In a cluster, the clock of the broker that evaluates rules may still be right.
        if self.cluster.is_none() {
            self.agents.follow_clock_step(step_ms);
        }
    }

    /// Counts the hosts that hold their frames back as heard. Call it at least once a second.
    pub(crate) fn confirm_batching_hosts(&mut self, now_ms: i64) {
        self.agents.confirm_batching_hosts(now_ms);
    }

    /// Returns when the next turn is due if nothing arrives before.
    #[must_use]
    pub fn timeout(&self) -> Instant {
        let cluster = self.cluster.as_ref().map(ClusterLink::timeout);
        let timeouts =
            [self.link.timeout(), cluster, self.router.timeout(), self.rollout.timeout()];
        timeouts.into_iter().flatten().fold(self.pipeline.timeout(), Instant::min)
    }

    /// Returns whether streams are left to read, so that the next turn should follow at once.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        0 < self.connections.readable_count() || self.logs.is_busy()
    }

    /// Runs the timers, handles the link's events and reads the readable streams.
    pub fn advance(
        &mut self,
        now: Instant,
        now_ms: i64,
        on_request: &mut dyn FnMut(IncomingRequest),
    ) {
        self.advance_with(&HelperThreads::default(), now, now_ms, on_request);
    }

    /// Like [`Self::advance`], but lets helpers read agents' streams.
    pub(crate) fn advance_with(
        &mut self,
        helpers: &HelperThreads,
        now: Instant,
        now_ms: i64,
        on_request: &mut dyn FnMut(IncomingRequest),
    ) {
        // Certificates are checked before reading, so that nothing more is accepted from a revoked client.
        self.link.on_timeout(now);
        self.check_certificates(now, seconds(now_ms));
        self.check_peers(now);
        self.poll_admissions(now, now_ms);

        while let Some(event) = self.link.poll() {
            self.on_link_event(event, now);
        }

        self.read_with_helpers(helpers, now, now_ms);

        // A stream that has more to read queues up again. Fixing the count keeps it from prolonging the turn.
        for _ in 0..self.connections.readable_count() {
            let Some(address) = self.connections.next_readable() else { break };
            self.read(address, now, now_ms, on_request);
        }

        self.read_logs(now, seconds(now_ms));

        // A question that cannot be sent is answered at once, so the operator does not wait for a timeout.
        for question in self.registry.managed().asked() {
            if let Err(why) = self.ask_host(question) {
                self.registry.managed().answer(question.id, Err(why.to_string()));
            }
        }

        self.rollout.on_timeout(now);
        while let Some(offer) = self.rollout.poll_offer(&self.agents, self.cluster.is_some(), now) {
            // This only fails if the stream is gone, and then so is the session.
            drop(self.send(offer.address, &offer.message));
        }
    }

    /// Takes what a dashboard has said of who asks on a stream. An older dashboard says nothing.
    pub(crate) fn take_origin(&mut self, address: StreamAddress) -> Option<RequestOrigin> {
        let mut origin = *self.connections.stream_mut(address).ok()?.origin.take()?;

        // The broker checks keys and cookies itself. For these two it has only the dashboard's word.
        if self.check_dashboard(address).is_err() {
            origin.certificate = None;
            origin.proxy_user.clear();
        }
        Some(origin)
    }

    /// Ends a turn: passes what it accepted to `submit`, for the writer, and to subscribers.
    pub fn finish_turn(&mut self, now: Instant, now_ms: i64, submit: &mut dyn FnMut(WriteCommand)) {
        self.agents.apply_renames(&mut self.pipeline, now_ms);
        if let Some(batch) = self.pipeline.take_batch(self.agents.ingest(), now, now_ms) {
            submit(WriteCommand::Batch(batch));
        }

        // The checkpoint has to follow the batch, whose frames its windows already contain.
        if let Some(checkpoint) = self.pipeline.poll_checkpoint(self.agents.ingest(), now) {
            submit(WriteCommand::Windows(checkpoint));
        }

        self.dismiss_agents(now);

        // The list is copied because a flush may remove its subscriber.
        for address in self.feeds.subscribers().collect::<Vec<_>>() {
            while self.connections.stream_mut(address).is_ok_and(StreamState::queue_feed_updates) {
                self.flush(address);
            }
        }
    }

    /// Takes the sequence windows of the hosts that have changed since the last checkpoint, for the writer to
    /// save. Returns `None` while accepted frames have not been passed to the writer, and after a failed
    /// commit, until the writer has said which frames were affected.
    pub fn windows(&mut self) -> Option<WindowCheckpoint> {
        self.pipeline.take_checkpoint(self.agents.ingest())
    }

    /// Handles an event of the writer. Events must be passed in the order in which it produced them.
    pub fn on_report(&mut self, event: WriteEvent, now: Instant) {
        match event {
            WriteEvent::Stored { turn, at } => self.on_stored(turn, at, now),
            WriteEvent::Copied { through } => {
                for progress in self.pending_acks.release(through) {
                    self.acknowledge(progress);
                }
            }
            WriteEvent::Known(recovered) => {
                self.agents.on_recovered(&mut self.pipeline, &recovered);
            }
            WriteEvent::Failed { turn, failures, frames, why } => {
                self.agents.on_unstored(&frames);

                // When the agents reconnect, they resend everything after what is stored.
                for progress in self.pipeline.on_failed(turn, failures) {
                    if let Some(address) = self.agents.address(progress.session) {
                        self.disconnect(address.conn, &why, now);
                    }
                }
            }
            WriteEvent::Unkept { unkept, hosts } => {
                self.pipeline.on_checkpoint_unsaved(unkept, hosts);
            }
            WriteEvent::Stopped => self.pipeline.set_storing(false),
            WriteEvent::Resumed => self.pipeline.set_storing(true),
        }

        // A stream that still may not be read is simply parked again.
        if self.pipeline.writer_has_room() {
            self.connections.unpark_all();
        }
    }

    /// Sends the response to an [`IncomingRequest`] and finishes its stream.
    pub fn answer(&mut self, address: StreamAddress, response: ApiResponse) {
        let response = self.connections.limit_response(address.conn, response);

        // The caller may have left while the query ran.
        drop(self.send_last(address, &ControlMessage::ApiResponse(response)));
    }

    /// Like [`Self::answer`], with headers for the dashboard to pass on.
    pub(crate) fn answer_http(&mut self, address: StreamAddress, answer: HttpAnswer) {
        if !answer.headers.is_empty() {
            drop(self.send(address, &ControlMessage::Headers(answer.headers)));
        }
        self.answer(address, answer.response);
    }

    /// Takes the hosts that have begun to send their spool (`true`) or have stopped, since the last call.
    pub(super) fn take_replay_changes(&mut self) -> BTreeMap<HostId, bool> {
        std::mem::take(&mut self.agents.replay_changes)
    }

    pub(super) fn peer_links(&self, now: Instant) -> PeerLinks {
        self.cluster.as_ref().map(|cluster| cluster.links(now)).unwrap_or_default()
    }

    /// Returns the counters and gauges for `/metrics`.
    #[must_use]
    pub fn counts(&self) -> SessionCounts {
        let link = self.link.counters();
        let cluster = self.cluster.as_ref().map(|cluster| PeerCounts {
            connected: cluster.connected().count(),
            dropped: cluster.dropped_commands(),
            redirects: self.router.redirects(),
            shards: self.router.owned_shards(),
        });

        SessionCounts {
            ingest: self.agents.ingest().counts().clone(),
            sessions: self.agents.ingest().sessions(),
            connections: self.connections.len(),
            subscribers: self.feeds.subscribers().len(),
            frames_in_flight: self.pipeline.frames_in_flight(),
            acks: self.agents.acks_sent(),
            acks_waiting: self.pending_acks.len(),
            ack_ms_p99: self.pipeline.latency_ms_p99(),
            certificates: self.enrolment.issuer.counts(),
            handshakes_failed: link.handshakes_failed,
            connections_refused: link.refused_full + link.refused_role,
            storing: self.pipeline.is_storing(),
            cluster,
            turned_at: None,
        }
    }

    /// Acknowledges the batches up to `turn`, or holds the acknowledgements until the second copy is at `position`.
    fn on_stored(&mut self, turn: u64, position: JournalPosition, now: Instant) {
        // If nothing has to wait, no session's class has to be looked up.
        let may_wait = self.pending_acks.is_in_use();
        let default_class = self.pending_acks.classes().usual;

        for progress in self.pipeline.on_stored(turn, now) {
            let class =
                || self.agents.class(&self.connections, progress.session).unwrap_or(default_class);
            if may_wait && self.pending_acks.must_wait(class(), position) {
                self.pending_acks.hold(position, progress);
            } else {
                self.acknowledge(progress);
            }
        }
    }

    fn acknowledge(&mut self, progress: BootProgress) {
        if let Some(address) = self.agents.acknowledge(&mut self.connections, progress) {
            self.flush(address);
        }
    }

    /// Asks for the renewals that are due, and disconnects clients with expired or revoked certificates.
    fn check_certificates(&mut self, now: Instant, now_s: u64) {
        self.enrolment.renew_own(&mut self.link, now_s);

        while let Some(DueRenewal { holder, action }) = self.enrolment.issuer.poll_due(now_s) {
            let sent = match action {
                RenewalAction::Ask => self.send(holder, &ControlMessage::RenewDue),
                RenewalAction::Close => Err(DistrustReason::Expired.into()),
            };
            if let Err(why) = sent {
                self.disconnect(holder.conn, &why.to_string(), now);
            }
        }

        // Revocations are rare, so the connections are only gone through after a new one.
        if self.enrolment.poll_revocations() {
            for conn in self.connections.ids() {
                if self.enrolment.check_revoked(&self.connections, conn) {
                    self.disconnect(conn, REVOKED, now);
                }
            }
        }
    }

    /// Sends an operator's question to a host's agent.
    fn ask_host(&mut self, question: HostQuestion) -> Result<(), SessionError> {
        let HostQuestion { host, id, what } = question;
        let address = self.agents.address_of_host(host).ok_or(SessionError::HostAway)?;
        self.send(address, &ControlMessage::Ask { id, what })
    }
}

impl fmt::Debug for SessionServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SessionServer").field("link", &self.link).finish_non_exhaustive()
    }
}
