//! The control plane of one broker: it drives the Raft node, routes outcomes to those who wait for them,
//! and tells the network loop what has changed.
//!
//! It is a state machine with a thread of its own, which nobody else waits for. That thread calls
//! [`ControlPlane::take`] and [`ControlPlane::on_timeout`], then drains [`ControlPlane::poll`], which
//! writes the redb store. After an error the plane is unusable, and the broker carries on with its last
//! map.

mod requests;

pub use requests::{PlaneRequest, PlaneResponse, StateVisitor};

use super::peer_names::PeerNames;
use super::trial_watchdog::TrialWatchdog;
use super::{ClusterReport, ShardMap};
use crate::settings::desired::DesiredConfig;
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::{Duration, Instant};
use strobe_cluster::kinds::members::{self, MemberStage};
use strobe_cluster::kinds::shards::ShardOwnership;
use strobe_cluster::kinds::{EncodedCommand, hosts, placement, revocations, rollouts, versions};
use strobe_cluster::{
    ClusterNode, CommandId, NodeConfig, NodeError, NodeEvent, NodeIdentity, NodeOutput, NodeRole,
    ProposalOutcome, RaftStore, ReadTicket, StorageRoom,
};
use strobe_wire::ids::HostId;

/// The state machine around this broker's Raft node.
#[derive(Debug)]
pub struct ControlPlane {
    node: ClusterNode,
    identity: NodeIdentity,
    waiting: BTreeMap<CommandId, ProposalWaiter>,
    reading: BTreeMap<ReadTicket, ReadWaiter>,
    /// Hosts whose hello differs from their record in the agreed state, waiting to be proposed.
    hosts: BTreeMap<u128, HostRegistration>,
    events: VecDeque<PlaneEvent>,
    /// The mark of the members and owners that `map` was built from. `None` forces a rebuild.
    placement_mark: Option<[u128; 2]>,
    /// The owners in `map` that only a peer has told of, because the leader cannot reach this broker.
    later_owners: Vec<ShardOwnership>,
    /// The mark of the revocations that the network loop knows.
    revocations_mark: Option<u128>,
    /// The mark of the configuration versions that it knows.
    versions_mark: Option<u128>,
    watchdog: TrialWatchdog,
    map: Arc<ShardMap>,
    names: PeerNames,
    /// Whether the local state has been confirmed current since start. Until then its owners may be
    /// outdated.
    is_confirmed: bool,
    /// Whether it has been paused, and no quorum has confirmed the state since.
    is_in_doubt: bool,
    /// The peer that said this broker has left, and when it last did. The local store ends before that
    /// change.
    left_to: Option<(u64, Instant)>,
    /// Whether a peer or the local state says so.
    has_left: bool,
    check_at: Instant,
    dropped: u64,
}

/// A command for the control plane.
#[derive(Debug)]
pub enum PlaneCommand {
    /// A message from a peer.
    Heard {
        /// The sender's id, according to its certificate.
        from: u64,
        /// One message, or nothing once the peer's process has ended.
        bytes: Bytes,
    },
    /// What was sent to a peer may be lost.
    Unreachable(u64),
    /// A message to a peer found its queue full.
    Dropped,
    /// Propose a command. A [`PlaneEvent::Outcome`] with the same ticket follows.
    Propose(u64, EncodedCommand),
    /// A host said hello here.
    Host {
        /// The host's id.
        host: u128,
        /// Its `instance` label.
        instance: String,
        /// Its other labels, as text.
        tags: String,
        /// The wall time of the hello.
        now_ms: i64,
    },
    /// The result of the trial of a configuration version, with a sentence on why.
    Verdict(u64, Result<String, String>),
    /// An operator's request, and the channel for the response.
    Ask(PlaneRequest, SyncSender<PlaneResponse>),
    /// End the plane's thread.
    Stop,
}

/// A message of the control plane for another broker.
#[derive(Debug)]
pub struct PeerMessage {
    /// The receiver's id.
    pub to: u64,
    /// One message.
    pub bytes: Vec<u8>,
}

/// What the control plane reports to the network loop.
#[derive(Debug)]
pub enum PlaneEvent {
    /// The members or the shards' owners have changed.
    Map(Arc<ShardMap>),
    /// The outcome of the [`PlaneCommand::Propose`] with this ticket.
    Outcome(u64, ProposalOutcome),
    /// All revocations: each host's certificates that expire up to the given second are refused.
    Revoked(Vec<(HostId, u64)>),
    /// The configuration that hosts and brokers are meant to run has changed.
    Desired(Arc<DesiredConfig>),
}

#[derive(Debug)]
enum ProposalWaiter {
    Network(u64),
    Operator(SyncSender<PlaneResponse>),
    /// The registration of this host.
    Host(u128),
    /// Nobody needs the outcome: its effect shows in the agreed state.
    Nobody,
}

#[derive(Debug)]
enum ReadWaiter {
    /// The plane itself, to confirm that its state is current.
    Confirm,
    /// An operator's request that needs current state.
    Operator(PlaneRequest, SyncSender<PlaneResponse>),
}

#[derive(Debug)]
struct HostRegistration {
    instance: String,
    tags: String,
    now_ms: i64,
    /// Its command is under way.
    is_proposed: bool,
}

impl ControlPlane {
    /// Starts the Raft node on `store`.
    ///
    /// # Errors
    /// The store or the settings do not fit.
    pub fn new(store: RaftStore, config: NodeConfig, now: Instant) -> Result<Self, NodeError> {
        let identity = store.identity();
        let node = ClusterNode::new(store, config, now)?;
        let mut plane = Self {
            node,
            identity,
            waiting: BTreeMap::new(),
            reading: BTreeMap::new(),
            hosts: BTreeMap::new(),
            events: VecDeque::new(),
            placement_mark: None,
            later_owners: Vec::new(),
            revocations_mark: None,
            versions_mark: None,
            watchdog: TrialWatchdog::default(),
            map: Arc::default(),
            names: PeerNames::default(),
            is_confirmed: false,
            is_in_doubt: false,
            left_to: None,
            has_left: false,
            check_at: now,
            dropped: 0,
        };

        // A sole voter's state is current, since nobody else could have changed anything.
        plane.is_confirmed = plane.node.status().voters == [identity.broker];
        plane.publish_changes();
        Ok(plane)
    }

    /// Which broker of which cluster this is.
    #[must_use]
    pub fn identity(&self) -> NodeIdentity {
        self.identity
    }

    /// Returns the Raft node, for inspection.
    #[must_use]
    pub fn node(&self) -> &ClusterNode {
        &self.node
    }

    /// Whether a quorum has confirmed the local state since the start.
    pub(super) fn is_confirmed(&self) -> bool {
        self.is_confirmed
    }

    pub(super) fn is_in_doubt(&self) -> bool {
        self.is_in_doubt
    }

    /// Asks the others at once whether this broker is still a member.
    pub(super) fn doubt_membership(&mut self, now: Instant) {
        (self.is_in_doubt, self.check_at) = (true, now);
    }

    pub(super) fn set_room(&mut self, room: StorageRoom) {
        self.node.set_room(room);
    }

    pub(super) fn has_left(&self) -> bool {
        self.has_left
    }

    /// Returns a map that sends all agents to another broker, for when this plane has ended for good.
    pub(super) fn parting_map(&self) -> Option<PlaneEvent> {
        let mut map = ShardMap::clone(&self.map);
        let (other, _) = *map.addresses.iter().find(|(id, _)| *id != map.me)?;
        map.leave_to(other);
        Some(PlaneEvent::Map(Arc::new(map)))
    }

    /// When [`Self::on_timeout`] wants to be called at the latest.
    #[must_use]
    pub fn timeout(&self) -> Instant {
        self.node.timeout()
    }

    /// Handles one command.
    ///
    /// # Errors
    /// The node has failed, and the plane is unusable.
    pub fn take(&mut self, now: Instant, command: PlaneCommand) -> Result<(), NodeError> {
        match command {
            PlaneCommand::Heard { from, bytes } if bytes.is_empty() => {
                self.node.peer_ended(now, from)
            }
            PlaneCommand::Heard { from, bytes } => self.node.step(now, from, &bytes),
            PlaneCommand::Unreachable(peer) => {
                self.names.on_unreachable(peer);
                self.node.unreachable(now, peer)
            }
            PlaneCommand::Dropped => {
                self.dropped += 1;
                Ok(())
            }
            PlaneCommand::Propose(ticket, command) => {
                self.propose(now, command, ProposalWaiter::Network(ticket))
            }
            PlaneCommand::Host { host, instance, tags, now_ms } => {
                // Most hellos are reconnects, which must not cost an entry in the Raft log.
                let known = hosts::host(self.node.state(), HostId(host));
                let is_new =
                    known.is_none_or(|k| (k.instance, k.tags) != (instance.clone(), tags.clone()));
                if is_new && self.hosts.len() < HOSTS_MAX {
                    self.hosts.insert(
                        host,
                        HostRegistration { instance, tags, now_ms, is_proposed: false },
                    );
                }
                Ok(())
            }
            PlaneCommand::Verdict(number, outcome) => {
                // Nobody waits for the outcome: the sender repeats the verdict until it sees the trial end.
                let verdict = outcome.as_ref().map(String::as_str).map_err(String::as_str);
                self.propose(
                    now,
                    rollouts::RolloutChange::end(number, verdict),
                    ProposalWaiter::Nobody,
                )
            }
            PlaneCommand::Ask(request, reply) => self.on_request(now, request, reply),

            // Stopping is up to the loop that drives the plane.
            PlaneCommand::Stop => Ok(()),
        }
    }

    /// Runs the node's timers and the plane's periodic checks.
    ///
    /// # Errors
    /// The node has failed, and the plane is unusable.
    pub fn on_timeout(&mut self, now: Instant) -> Result<(), NodeError> {
        if self.node.timeout() <= now {
            self.node.on_timeout(now)?;
        }

        if self.names.poll(now) {
            self.publish_map();
        }

        if self.check_at <= now {
            self.check_at = now + CHECK_EVERY;

            // A read through the quorum proves the local state current. It is repeated until one succeeds.
            let confirms = |reader: &ReadWaiter| matches!(reader, ReadWaiter::Confirm);
            let is_unsure = !self.is_confirmed || self.is_in_doubt;
            if is_unsure && !self.reading.values().any(confirms) {
                // The answer may come with the very next poll, so the waiter is recorded at once.
                if let Some(ticket) = self.node.read(now)? {
                    self.reading.insert(ticket, ReadWaiter::Confirm);
                }
            }

            // A learner stands in no election, so it would never hear that it was removed while it was down.
            if is_unsure && self.left_to.is_none() {
                self.node.greet_members();
            }

            self.register_hosts(now)?;
            let leads = self.node.status().role == NodeRole::Leader;
            if let Some(command) = self.watchdog.due(now, self.node.state(), leads) {
                self.propose(now, command, ProposalWaiter::Nobody)?;
            }
        }
        Ok(())
    }

    /// Returns the next event for the network loop, writing the store first where Raft requires it.
    /// Messages for peers go to `send`, which returns false if it had to drop one.
    ///
    /// # Errors
    /// The node has failed, and the plane is unusable.
    pub fn poll(
        &mut self,
        now: Instant,
        send: &mut dyn FnMut(PeerMessage) -> bool,
    ) -> Result<Option<PlaneEvent>, NodeError> {
        while let Some(output) = self.node.poll(now)? {
            match output {
                NodeOutput::Send { to, bytes } => {
                    if !send(PeerMessage { to, bytes }) {
                        self.dropped += 1;
                        self.node.unreachable(now, to)?;
                    }
                }
                NodeOutput::Event(event) => self.on_node_event(now, &event)?,
            }

            // An event goes out as soon as there is one, ahead of further outputs that may wait for the
            // disk.
            if let Some(event) = self.events.pop_front() {
                return Ok(Some(event));
            }
        }
        Ok(self.events.pop_front())
    }

    fn on_node_event(&mut self, now: Instant, event: &NodeEvent) -> Result<(), NodeError> {
        match *event {
            NodeEvent::Outcome(id, outcome) => match self.waiting.remove(&id) {
                Some(ProposalWaiter::Network(ticket)) => {
                    self.events.push_back(PlaneEvent::Outcome(ticket, outcome));
                }
                // The operator may have stopped waiting.
                Some(ProposalWaiter::Operator(reply)) => {
                    drop(reply.try_send(PlaneResponse::Outcome(outcome)));
                }
                Some(ProposalWaiter::Host(host)) => match outcome {
                    ProposalOutcome::Unknown => {
                        // This makes the next check propose it again.
                        self.hosts.entry(host).and_modify(|host| host.is_proposed = false);
                    }
                    _ => drop(self.hosts.remove(&host)),
                },
                Some(ProposalWaiter::Nobody) | None => {}
            },
            NodeEvent::Read(ticket, answered) => match self.reading.remove(&ticket) {
                Some(ReadWaiter::Confirm) if answered => {
                    // The placement may be unchanged, but the last map was published without its owners.
                    (self.is_confirmed, self.is_in_doubt, self.placement_mark) =
                        (true, false, None);
                    self.publish_changes();
                }
                Some(ReadWaiter::Operator(request, reply)) if answered => {
                    self.on_request(now, request, reply)?;
                }
                Some(ReadWaiter::Operator(_, reply)) => drop(reply.try_send(PlaneResponse::Busy)),
                Some(ReadWaiter::Confirm) | None => {}
            },
            NodeEvent::Leader(leader, term) => match leader {
                Some(id) => log::info!("broker {id} is the cluster leader in term {term}"),
                None => log::warn!("the cluster has no leader (term {term})"),
            },
            NodeEvent::Changed => self.publish_changes(),
            NodeEvent::Gone(peer) => {
                // Every peer answers so to any message. The first is kept as long as it goes on saying it.
                let keeps =
                    |(kept, said): &(u64, Instant)| *kept != peer && now < *said + LEFT_TO_KEPT;
                if self.left_to.as_ref().is_some_and(keeps) {
                    return Ok(());
                }

                let before = self.left_to.replace((peer, now));
                if before.is_none_or(|(kept, _)| kept != peer) {
                    log::warn!("broker {peer} reports that this broker has left the cluster");
                    self.placement_mark = None;
                    self.publish_changes();
                }
            }
            NodeEvent::Taken(..) => {}
        }
        Ok(())
    }

    /// Tells the network loop of everything in the agreed state that differs from what it knows.
    fn publish_changes(&mut self) {
        let revocations_mark = revocations::mark(self.node.state());
        if self.revocations_mark.replace(revocations_mark) != Some(revocations_mark) {
            let all = revocations::revoked_hosts(self.node.state()).into_iter();
            let all: Vec<_> = all.map(|revoked| (revoked.host, revoked.refused_s)).collect();
            self.events.push_back(PlaneEvent::Revoked(all));
        }

        // Until the state is confirmed, its configuration may be long outdated.
        let versions_mark = versions::mark(self.node.state());
        if self.is_confirmed && self.versions_mark.replace(versions_mark) != Some(versions_mark) {
            self.events
                .push_back(PlaneEvent::Desired(Arc::new(DesiredConfig::of(self.node.state()))));
        }

        let placed = placement(self.node.state());
        let later_owners = self.node.later_owners();
        if self.placement_mark.replace(placed) != Some(placed) || self.later_owners != later_owners
        {
            self.later_owners = later_owners;
            self.publish_map();
        }
    }

    fn publish_map(&mut self) {
        let mut map = ShardMap::of(self.identity.broker, self.node.state());
        map.set_owners(&self.later_owners);

        self.names.set(&map);
        map.peers = self.names.addresses().collect();

        // Shards may have moved while this broker was down. The addresses are still needed to find that
        // out.
        if !self.is_confirmed {
            map.forget_owners();
        }
        let left_to = self.left_to.map(|(peer, _)| peer).or_else(|| self.left_by_log());
        self.has_left = left_to.is_some();
        if let Some(peer) = left_to {
            map.leave_to(peer);
        }

        // A forced rebuild often changes nothing, and each map makes the network loop go through all
        // sessions.
        if *self.map != map {
            self.map = Arc::new(map);
            self.events.push_back(PlaneEvent::Map(Arc::clone(&self.map)));
        }
    }

    /// If the local store says that this broker has left, returns a voter that stayed.
    ///
    /// Leaving is final, so that holds however old the store is. Its owners do not, as no peer updates
    /// them.
    fn left_by_log(&self) -> Option<u64> {
        let known = members::members(self.node.state());
        let gone =
            known.iter().any(|m| m.id == self.identity.broker && m.stage() == MemberStage::Left);
        let stays = known.iter().find(|member| member.stage() == MemberStage::Voter);
        stays.filter(|_| gone).map(|member| member.id)
    }

    fn propose(
        &mut self,
        now: Instant,
        command: EncodedCommand,
        waiter: ProposalWaiter,
    ) -> Result<(), NodeError> {
        match (self.node.propose(now, command)?, waiter) {
            (Some(id), waiter) => drop(self.waiting.insert(id, waiter)),
            // Without an id no outcome will follow, so each waiter is answered here.
            (None, ProposalWaiter::Network(ticket)) => {
                self.events.push_back(PlaneEvent::Outcome(ticket, ProposalOutcome::Unknown));
            }
            (None, ProposalWaiter::Operator(reply)) => drop(reply.try_send(PlaneResponse::Busy)),
            (None, ProposalWaiter::Host(host)) => {
                self.hosts.entry(host).and_modify(|host| host.is_proposed = false);
            }
            (None, ProposalWaiter::Nobody) => {}
        }
        Ok(())
    }

    fn report(&self) -> ClusterReport {
        let mut report = ClusterReport::of(self.identity, &self.node, self.dropped);
        report.left = self.has_left;
        report
    }

    /// Proposes a few of the waiting hosts, and leaves the rest for the next check.
    fn register_hosts(&mut self, now: Instant) -> Result<(), NodeError> {
        let waiting = self.hosts.iter().filter(|(_, host)| !host.is_proposed);
        let next: Vec<u128> = waiting.take(HOSTS_AT_ONCE).map(|(id, _)| *id).collect();
        for id in next {
            let Some(host) = self.hosts.get_mut(&id) else { continue };

            // The entry stays until its outcome is known, so that it can be retried.
            host.is_proposed = true;
            let command = hosts::HostChange::put(id, &host.instance, &host.tags, host.now_ms);
            self.propose(now, command, ProposalWaiter::Host(id))?;
        }
        Ok(())
    }
}

/// The capacity of the queue of commands to the plane.
pub const ORDERS_MAX: usize = 4096;
/// The capacity of the queue of peer messages to the network loop.
pub const MAIL_MAX: usize = 4096;
/// Hosts that may wait to be registered. Further ones are registered at their next hello.
const HOSTS_MAX: usize = 20_000;
const HOSTS_AT_ONCE: usize = 16;
/// A peer that said this broker has left repeats it within an election or two, if it is still there.
const LEFT_TO_KEPT: Duration = Duration::from_secs(10);
const CHECK_EVERY: Duration = Duration::from_millis(200);
