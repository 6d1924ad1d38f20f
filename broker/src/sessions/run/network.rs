//! The network thread. It owns the UDP socket and all sessions, and never waits for a disk or a query.

use super::pacing::{FinishedTurn, NextTurn, TurnPacer, TurnUrgency};
use super::requests::{QueuedResponse, RequestPools};
use crate::sessions::{AnsweredLogBatch, IncomingRequest, LogRelay, SessionServer};
use mio::{Events, Interest, Poll, Token, Waker};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender};
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::run::{PlaneMessage, PlaneReceivers};
use strobe_broker_base::cluster::{MAIL_MAX, PlaneEvent};
use strobe_broker_base::peers::{LETTERS_MAX, LOG_QUERY_PATH, PATH, PeerClient, PeerRequest};
use strobe_broker_base::storage::copy_gate::CopyGate;
use strobe_broker_base::system::clock::{
    CLOCK_STEP_MS_MIN, monotonic, sleep_until, wall_ms, wall_s,
};
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{StopFlag, lock};
use strobe_broker_hosts::session_counts::SessionCounts;
use strobe_broker_logs::stream_owners::StreamOwners;
use strobe_broker_metrics::run::writer::WriterReports;
use strobe_broker_metrics::write_service::WriteService;
use strobe_broker_metrics::writer::{WriteCommand, WriterInput};
use strobe_broker_operations::health_service::HealthService;
use strobe_broker_operations::settings_applier::SettingsApplier;
use strobe_store::Store;
use strobe_store::redis::{ConfirmedPosition, ShardEpochs};
use strobe_wire::helper_threads::HelperThreads;
use strobe_wire::link::{LinkSocket, OffloadMode, SocketConfig, SocketProgress};
use strobe_wire::message::ApiRequest;

/// The bound UDP socket, with the poll that watches it.
pub(crate) struct NetworkSocket {
    pub(crate) socket: LinkSocket,
    pub(crate) address: SocketAddr,
    pub(crate) poll: Poll,
    pub(crate) waker: Arc<Waker>,
}

/// What the network thread owns.
pub(crate) struct NetworkLoop {
    pub(crate) poll: Poll,
    pub(crate) socket: LinkSocket,
    pub(crate) helpers: HelperThreads,
    pub(crate) sessions: SessionServer,
    pub(crate) writes: Arc<WriteService>,

    pub(crate) writer: WriterReports,
    pub(crate) logs: LogRelay,
    pub(crate) stream_owners: Arc<StreamOwners>,
    pub(crate) pools: RequestPools,
    pub(crate) plane: PlaneReceivers,
    pub(crate) store: Store,
    pub(crate) peers: PeerClient,
    /// What other threads want to ask other brokers.
    pub(crate) peer_requests: Receiver<PeerRequest>,
    pub(crate) settings: SettingsApplier,
    /// The epochs that writes to Redis carry.
    pub(crate) epochs: Arc<ShardEpochs>,
    /// How much of the write-ahead log Redis has.
    pub(crate) confirmed: ConfirmedPosition,
    pub(crate) health: Arc<HealthService>,
    pub(crate) copy_gate: Arc<CopyGate>,
    pub(crate) stopping: StopFlag,
}

struct PollState {
    events: Events,
    watches_socket: bool,
}

impl NetworkSocket {
    pub(crate) fn bind(wanted: SocketAddr) -> Result<Self, BrokerError> {
        let fail = |source| BrokerError::Listen { address: wanted, source };
        let config = SocketConfig {
            bind: wanted,
            offload: OffloadMode::Auto,
            batch: SOCKET_BATCH,
            kernel_bytes: KERNEL_BUFFER_BYTES,
        };
        let mut socket = LinkSocket::bind(&config).map_err(fail)?;
        // With port 0, only the kernel knows which port it is.
        let address = socket.local_addr().map_err(fail)?;

        let poll = Poll::new().map_err(BrokerError::io("create a poller"))?;
        poll.registry()
            .register(socket.source(), SOCKET, SOCKET_INTEREST)
            .map_err(BrokerError::io("watch the socket"))?;
        let waker = Waker::new(poll.registry(), WAKE).map_err(BrokerError::io("create a waker"))?;
        Ok(Self { socket, address, poll, waker: Arc::new(waker) })
    }
}

impl NetworkLoop {
    /// Receives, acts, transmits and waits until the broker stops. The request pools end with it.
    pub(crate) fn run(mut self) {
        let mut poll_state = PollState { events: Events::with_capacity(64), watches_socket: true };
        let (mut last_turn_at, mut publish_at) = (monotonic(), monotonic());
        let mut last_turn_ms = wall_ms();
        let mut pacer = TurnPacer::new(last_turn_at);

        while !self.stopping.is_set() {
            let (now, now_ms) = (monotonic(), wall_ms());
            let elapsed_ms = i64::try_from((now - last_turn_at).as_millis()).unwrap_or(i64::MAX);
            let step_ms = (now_ms - last_turn_ms).saturating_sub(elapsed_ms);
            if step_ms.abs() >= CLOCK_STEP_MS_MIN {
                self.sessions.follow_clock_step(step_ms);
            }
            (last_turn_at, last_turn_ms) = (now, now_ms);

            // The link has no clock, and needs the date to check certificates.
            self.sessions.link.set_wall_s(wall_s());
            let received = self
                .socket
                .receive_with(now, &mut self.sessions.link, &self.helpers)
                .unwrap_or_else(|error| {
                    log::error!("cannot receive: {error}");
                    SocketProgress::Idle
                });
            self.socket.report_closed_ports(now, &mut self.sessions.link);
            // This comes before the queues, which then hold all revocations that this broker has missed.
            self.sessions.pause_dashboards(!self.pools.has_caught_up());
            let urgency = self.read_queues(now, now_ms);
            self.sessions.require_trusted_dashboards(self.pools.uses_sign_in(), now);
            let urgency = urgency.max(self.advance_sessions(now, now_ms));

            // Other threads cannot look into the sessions, so they get a copy of the counts.
            if publish_at <= now {
                publish_at = now + PUBLISH_EVERY;
                let mut counts = SessionCounts { turned_at: Some(now), ..self.sessions.counts() };
                counts.storing &= !self.peers.health.disk().writer.is_stalled();
                self.settings.on_timeout(now, counts.storing);
                if counts.storing {
                    self.peers.health.pauses().note_storing(now);
                }
                self.health.publish_net_counts(counts);
                self.health.publish_links(self.sessions.peer_links(now));
                self.stream_owners.note_turn(now);
                self.sessions.confirm_batching_hosts(wall_ms());
            }

            let sent = self.socket.transmit_with(now, &mut self.sessions.link, &self.helpers);
            let turn = FinishedTurn {
                time: now..monotonic(),
                connections: self.sessions.link.connections(),
                datagrams: self.socket.take_received_count(),
                is_handshaking: self.sessions.link.is_handshaking(),
                urgency,
            };
            let next = pacer.plan(&turn, &lock(&self.writer.commit_period));

            // The poll is edge-triggered, and would not report work that this turn has left over.
            if received != SocketProgress::More
                && sent != SocketProgress::More
                && !self.sessions.is_busy()
            {
                self.wait(next, &mut poll_state);
            }
        }
        self.shut_down();
    }

    fn wait(&mut self, next: NextTurn, state: &mut PollState) {
        if state.watches_socket != next.planned.is_none() {
            let registry = self.poll.registry();
            let changed = match next.planned {
                Some(_) => registry.deregister(self.socket.source()),
                None => registry.register(self.socket.source(), SOCKET, SOCKET_INTEREST),
            };
            // After a failure the turns go by the clock, and each tries again.
            state.watches_socket ^= changed.is_ok();
        }

        // Which event came does not matter: every turn looks at the socket and at all queues.
        let wait = if state.watches_socket {
            self.time_to_wait()
        } else {
            next.planned.unwrap_or(next.earliest).saturating_duration_since(monotonic())
        };
        if let Err(error) = self.poll.poll(&mut state.events, Some(wait))
            && error.kind() != io::ErrorKind::Interrupted
        {
            log::error!("cannot wait for the network: {error}");
        }
        sleep_until(next.earliest);
    }

    fn time_to_wait(&self) -> Duration {
        self.sessions.timeout().saturating_duration_since(monotonic()).min(PUBLISH_EVERY)
    }

    /// Hands to the sessions what other threads have sent since the last turn.
    fn read_queues(&mut self, now: Instant, now_ms: i64) -> TurnUrgency {
        self.sessions.follow_peer(self.copy_gate.limit());
        while let Ok(event) = self.writer.events.try_recv() {
            self.sessions.on_report(event, now);
        }
        for AnsweredLogBatch { ticket, reply } in self.logs.take_replies() {
            self.sessions.on_log_reply(ticket, reply);
        }
        while let Ok(message) = self.plane.messages.try_recv() {
            self.on_plane_message(message, now, now_ms);
        }

        // No more than a queue's capacity is taken, so a busy sender cannot keep the turn from ending.
        for mail in self.plane.peer_mail.try_iter().take(MAIL_MAX) {
            self.sessions.send_peer_message(mail, now);
        }

        let mut urgency = TurnUrgency::Routine;
        while let Ok(QueuedResponse { stream, response }) = self.pools.responses.try_recv() {
            urgency = TurnUrgency::Exchange;
            self.sessions.answer_http(stream, response);
        }
        for request in self.peer_requests.try_iter().take(LETTERS_MAX) {
            match request {
                PeerRequest::Ask { to, ticket, request } => {
                    urgency = urgency.max(urgency_among_brokers(&request));
                    self.sessions.question(to, ticket, request);
                }
                PeerRequest::Forget(ticket) => self.sessions.forget_question(ticket),
            }
        }
        urgency
    }

    fn on_plane_message(&mut self, message: PlaneMessage, now: Instant, now_ms: i64) {
        match message {
            PlaneMessage::InCluster(link) => {
                self.settings.set_agreed(link.me, link.orders.clone());
                self.peers.enter_cluster();
                self.sessions.enter_cluster(link, now);
                self.socket.collect_errors();
            }
            PlaneMessage::Alone(commands) => {
                // Members are numbered from 1, so 0 stands for a broker without a cluster.
                self.settings.set_agreed(0, commands.clone());
                self.sessions.set_agreed(commands);
            }
            PlaneMessage::Event(event) => {
                if let PlaneEvent::Desired(desired) = &event {
                    self.settings.on_desired(now, desired);
                    // The log is copied to Redis only while some host's durability class asks for it.
                    let classes = self.settings.classes();
                    self.confirmed.want(classes.any_is_copied());
                    self.sessions.set_classes(classes);
                }

                if let PlaneEvent::Map(map) = &event {
                    if self.peers.has_member_outside(&map.addresses) {
                        self.store.note_member_left(now_ms);
                    }
                    // Deltas are taken once the members are known, and by then their owners must be too.
                    self.writes.owners.follow(map);
                    self.peers.set_members(map.me, &map.addresses);
                    self.stream_owners.follow(map, now);
                    self.peers.health.pauses().follow_down_members(&map.down_members, now);
                    // A list without this broker is from before it joined.
                    if map.addresses.iter().any(|(id, _)| *id == map.me) {
                        self.store.note_members(map.addresses.iter().map(|(id, _)| *id).collect());
                    }

                    // The epochs of all shards are followed: samples taken in for a shard may be sealed and
                    // written after it has moved on. Redis refuses only a broker whose epochs are out of date.
                    self.epochs.follow(map);
                }
                self.sessions.on_plane_event(event, now, now_ms);
            }
        }
    }

    /// Lets the sessions work, and passes on the requests, answers and frames that they yield.
    fn advance_sessions(&mut self, now: Instant, now_ms: i64) -> TurnUrgency {
        // The sessions are borrowed while they advance, so requests are submitted afterwards.
        let mut requests = Vec::new();
        self.sessions
            .advance_with(&self.helpers, now, now_ms, &mut |request| requests.push(request));
        let urgency = requests.iter().map(urgency_of).max().unwrap_or(TurnUrgency::Routine);
        for request in requests {
            self.pools.submit(request, &mut self.sessions);
        }

        while let Some(answer) = self.sessions.poll_peer_answer() {
            self.peers.deliver(answer.ticket, answer.response);
        }
        for (host, has_begun) in self.sessions.take_replay_changes() {
            self.store.set_replay(host, has_begun.then_some(now_ms));
        }
        self.sessions.finish_turn(now, now_ms, &mut |command| {
            send_to_writer(&self.writes.commands, command);
        });

        // If the log writer's queue is full, it is full of agents' batches, whose replies wake this loop.
        self.sessions.submit_logs(&mut |batch| self.logs.try_submit(batch));
        urgency
    }

    fn shut_down(&mut self) {
        let now = monotonic();
        // A last checkpoint of which frames are stored, for the next run to start from.
        if let Some(windows) = self.sessions.windows() {
            send_to_writer(&self.writes.commands, WriteCommand::Windows(windows));
        }

        // The close is sent once. A peer that misses it finds out by the silence.
        self.sessions.link.close_all(now, "the broker is stopping");
        self.socket.transmit(now, &mut self.sessions.link);
    }
}

fn urgency_of(request: &IncomingRequest) -> TurnUrgency {
    match request {
        IncomingRequest::Api(_, request, _) if request.body.len() <= QUESTION_BYTES_MAX => {
            TurnUrgency::Question
        }
        IncomingRequest::Api(..) => TurnUrgency::Exchange,
        IncomingRequest::Peer(_, request, _) => urgency_among_brokers(request),
    }
}

fn urgency_among_brokers(request: &ApiRequest) -> TurnUrgency {
    let is_query = [PATH, LOG_QUERY_PATH].contains(&request.path.as_str());
    if is_query { TurnUrgency::Question } else { TurnUrgency::Exchange }
}

fn send_to_writer(commands: &SyncSender<WriterInput>, command: WriteCommand) {
    // The queue has room for every turn in flight, so this does not block.
    if commands.send(command.into()).is_err() {
        log::error!("the writer has stopped; nothing more is stored");
    }
}

const SOCKET: Token = Token(0);
const SOCKET_INTEREST: Interest = Interest::READABLE.add(Interest::WRITABLE);
const WAKE: Token = Token(1);
const SOCKET_BATCH: usize = 32;
const KERNEL_BUFFER_BYTES: usize = 8 << 20;
/// A larger body is mostly a push, whose many datagrams are worth batching.
const QUESTION_BYTES_MAX: usize = 1024;
const PUBLISH_EVERY: Duration = Duration::from_millis(500);
