//! One broker's part in the cluster, as a state machine.
//!
//! ```text
//!   step, propose, read, on_timeout ... --> raft --> poll: 1. what a leader may send at once
//!                                                          2. one transaction of the store
//!                                                          3. what had to wait for it, events
//! ```
//!
//! The owner's loop passes in what arrived, calls `on_timeout` when [`ClusterNode::timeout`] is due, and
//! then calls `poll` until it returns nothing. `poll` writes the disk. After an error from it the node is
//! unusable, since nobody knows what is on the disk: open the store again.
//!
//! Every input first finishes the Ready under way, because raft must not be changed while one is out.
//!
//! **Bounds.** Proposals and reads are refused when too many wait. Messages have raft's own bounds, and the
//! owner may drop any (it then calls [`ClusterNode::unreachable`]). A snapshot has one window of chunks in
//! flight to each peer.

mod failover;
mod guard;
mod hearsay;
mod lead;
mod old_disk;
mod ready;
mod requests;
mod snapshots;

use crate::command::CommandId;
use crate::config::NodeConfig;
use crate::failpoint::{PlantedBug, PlantedBugs};
use crate::kinds::shards::ShardOwnership;
use crate::kinds::{EncodedCommand, members};
use crate::peer::{PeerEnvelope, PeerPayload, RemovalNotice};
use crate::proposals::{PendingProposals, ProposalOutcome};
use crate::state::AgreedState;
use crate::storage_room::StorageRoom;
use crate::store::{RaftStore, StoreError};
use crate::transfer::{IncomingSnapshot, OutgoingSnapshot};
use bytes::Bytes;
use failover::FailoverHurry;
use prost::Message as _;
use raft::{RawNode, Ready, SnapshotStatus, StateRole};
use requests::PendingRead;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::time::Instant;

/// One broker's raft node, with its store and its pending requests.
pub struct ClusterNode {
    raft: RawNode<RaftStore>,
    config: NodeConfig,
    planted_bugs: PlantedBugs,
    proposals: PendingProposals,
    reads: BTreeMap<u64, PendingRead>,
    next_read_ticket: u64,
    /// A Ready whose messages are out and whose transaction is not done.
    ready: Option<Ready>,
    outputs: VecDeque<NodeOutput>,
    sending: BTreeMap<u64, OutgoingSnapshot>,
    receiving: Option<IncomingSnapshot>,
    /// When each peer's last message arrived.
    heard_at: BTreeMap<u64, Instant>,
    /// Peers that count as silent whatever `heard_at` says, until their next message.
    ended: BTreeSet<u64>,
    /// What each peer has last said of its disk, and this node's own room.
    rooms: BTreeMap<u64, StorageRoom>,
    /// The owners that peers have told of, by shard.
    heard_owners: BTreeMap<u16, ShardOwnership>,
    hurry: Option<FailoverHurry>,
    /// The last leader that this node has known.
    last_leader: u64,
    tick_at: Instant,
    leadership: ObservedLeadership,
    /// How often role, term or leader changed. Each change draws another election timeout.
    leadership_changes: u64,
    /// The controller's proposal that has no outcome yet.
    controller_proposal: Option<CommandId>,
    /// When the controller may next move shards for the sake of balance.
    moves_at: Instant,
    /// The placement in which every shard was found where it belongs.
    balanced_placement: Option<[u128; 2]>,
    refused: u64,
    has_failed: bool,
    /// The highest index that a leader has counted on although the log lacked it.
    acknowledged_index: u64,
    has_old_disk: bool,
}

/// Raft's role, term and leader when they were last looked at.
#[derive(Clone, Copy, PartialEq, Eq)]
struct ObservedLeadership {
    role: NodeRole,
    term: u64,
    leader: u64,
}

/// What [`ClusterNode::poll`] returns.
#[derive(Debug)]
pub enum NodeOutput {
    /// Bytes for a peer, best effort.
    Send {
        /// The peer's broker id.
        to: u64,
        /// One message.
        bytes: Vec<u8>,
    },
    /// Something that concerns the owner.
    Event(NodeEvent),
}

/// An event that the node reports to its owner.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NodeEvent {
    /// A proposal has its outcome.
    Outcome(CommandId, ProposalOutcome),
    /// A read has ended. If true, the local state is as new as it asked for; if false, it timed out.
    Read(ReadTicket, bool),
    /// Who leads, as far as this node knows, and in which term.
    Leader(Option<u64>, u64),
    /// A command of any broker was applied here, at this log index and with this outcome. After a crash the
    /// last ones are applied, and reported, again.
    Taken(u64, CommandId, ProposalOutcome),
    /// The agreed state may have changed.
    Changed,
    /// This peer says that this broker has left the cluster, which may not be in its own log.
    Gone(u64),
}

/// Identifies a read until it is answered.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ReadTicket(u64);

/// A node's role in raft.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NodeRole {
    /// Follows, or listens as a learner.
    Follower,
    /// Stands for election.
    Candidate,
    /// Leads the cluster.
    Leader,
}

/// A summary of a node's raft state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeStatus {
    /// Its current role.
    pub role: NodeRole,
    /// Its current term.
    pub term: u64,
    /// Who leads, if known.
    pub leader: Option<u64>,
    /// The highest log index known to be committed.
    pub committed: u64,
    /// The highest log index applied to the state.
    pub applied: u64,
    /// The ids of the voters.
    pub voters: Vec<u64>,
    /// The ids of the learners.
    pub learners: Vec<u64>,
    /// How many messages from peers were refused.
    pub refused: u64,
}

/// Why a node has failed, or cannot start.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// Its store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Raft cannot work with what it is given.
    #[error("inconsistent cluster state or settings: {0}")]
    Raft(String),
    /// The log has a command of a newer version.
    #[error(transparent)]
    Unknown(#[from] crate::command::UnknownKind),
    /// It has lost log entries that it had acknowledged.
    #[error(
        "this broker lost log entries that it had acknowledged: remove it and add it again with a new disk"
    )]
    LostLog,
    /// It was used after an earlier failure.
    #[error("the node has already stopped with an error")]
    Over,
}

impl ClusterNode {
    /// Starts a node on an opened store.
    ///
    /// # Errors
    /// Raft rejects the settings or the stored state.
    pub fn new(mut store: RaftStore, config: NodeConfig, now: Instant) -> Result<Self, NodeError> {
        let planted_bugs = PlantedBugs::new(config.plant);
        store.state_mut().planted_bugs = planted_bugs;

        // The state on disk includes the applied entries, so raft is told to hand out only later ones.
        let (id, life) = (store.identity().broker, store.life());
        let raft = config.raft(id, store.meta.applied.index);
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raft =
            RawNode::new(&raft, store, &logger).map_err(|why| NodeError::Raft(why.to_string()))?;

        let mut node = Self {
            raft,
            planted_bugs,
            proposals: PendingProposals::new(id, life),
            reads: BTreeMap::new(),
            next_read_ticket: 1,
            ready: None,
            outputs: VecDeque::new(),
            sending: BTreeMap::new(),
            receiving: None,
            heard_at: BTreeMap::new(),
            ended: BTreeSet::new(),
            rooms: BTreeMap::from([(id, StorageRoom::Ample)]),
            heard_owners: BTreeMap::new(),
            hurry: None,
            last_leader: raft::INVALID_ID,
            tick_at: now + config.tick(),
            leadership: ObservedLeadership {
                role: NodeRole::Follower,
                term: 0,
                leader: raft::INVALID_ID,
            },
            leadership_changes: 0,
            controller_proposal: None,
            moves_at: now,
            balanced_placement: None,
            refused: 0,
            has_failed: false,
            acknowledged_index: 0,
            has_old_disk: false,
            config,
        };
        node.observe_leadership(now);
        Ok(node)
    }

    /// Handles a message from a peer. `from` must be the id in the peer's certificate.
    ///
    /// # Errors
    /// The node has failed, and must not be used again.
    pub fn step(&mut self, now: Instant, from: u64, bytes: &[u8]) -> Result<(), NodeError> {
        self.finish_ready(now)?;

        // The sender that the envelope names must be the one that the certificate proved.
        let identity = self.raft.store().identity();
        let envelope = PeerEnvelope::decode(bytes).ok();
        let envelope = envelope.filter(|envelope| envelope.is_for(identity));
        let room = envelope.as_ref().map_or(StorageRoom::Ample, PeerEnvelope::room);
        let Some(PeerEnvelope { body: Some(body), lacks_leader, .. }) = envelope
            .filter(|envelope| envelope.from == from && self.is_known_disk(from, envelope.disk))
        else {
            self.refused += 1;
            return Ok(());
        };

        // Any accepted message shows that the peer is alive, which is what the controller goes by.
        self.heard_at.insert(from, now);
        self.ended.remove(&from);
        self.note_room(from, room);

        // A removed broker is no longer sent the log, so it may never see its own removal there.
        if matches!(body, PeerPayload::Raft(_)) && self.is_removed(from) {
            self.send(from, PeerPayload::Gone(RemovalNotice {}));
        } else if matches!(body, PeerPayload::Raft(_)) && lacks_leader {
            self.tell_owners(from);
        }
        self.forget_applied_owners();

        match body {
            PeerPayload::Gone(_) => self.emit(NodeEvent::Gone(from)),
            PeerPayload::Owners(list) => self.on_owners(&list),
            PeerPayload::Raft(message) => self.step_raft(message, Bytes::new(), from)?,
            PeerPayload::Propose(command) => self.on_propose(from, &command),
            PeerPayload::Chunk(chunk) => self.on_chunk(from, chunk)?,
            PeerPayload::Ack(ack) => self.on_snapshot_ack(now, from, ack),
        }
        self.observe_leadership(now);
        Ok(())
    }

    /// Proposes a command; [`NodeEvent::Outcome`] follows. Returns `None` if too many wait, or it is too
    /// large.
    ///
    /// # Errors
    /// The node has failed, and must not be used again.
    pub fn propose(
        &mut self,
        now: Instant,
        command: EncodedCommand,
    ) -> Result<Option<CommandId>, NodeError> {
        self.finish_ready(now)?;

        // The command is queued even on the leader: an entry in its log can still be lost with its
        // leadership, and then has to be proposed again.
        let id = self.proposals.add(now, command, self.config.patience);
        self.send_proposals(now);
        self.observe_leadership(now);
        Ok(id)
    }

    /// Begins a linearizable read: [`NodeEvent::Read`] follows once the local state holds all that is
    /// agreed now. Returns `None` if too many reads wait.
    ///
    /// # Errors
    /// The node has failed, and must not be used again.
    pub fn read(&mut self, now: Instant) -> Result<Option<ReadTicket>, NodeError> {
        self.finish_ready(now)?;
        if READS_MAX <= self.reads.len() {
            return Ok(None);
        }

        let ticket = self.next_read_ticket;
        self.next_read_ticket += 1;
        let until = now + self.config.patience;
        let index = self.planted_bugs.has(PlantedBug::ReadStale).then_some(0);
        self.reads
            .insert(ticket, PendingRead { retry_at: now, expires_at: until, attempt: 0, index });
        self.send_reads(now);
        self.observe_leadership(now);
        Ok(Some(ReadTicket(ticket)))
    }

    /// Transfers leadership to `to`, if this node is the leader.
    ///
    /// # Errors
    /// The node has failed, and must not be used again.
    pub fn transfer_leader(&mut self, now: Instant, to: u64) -> Result<(), NodeError> {
        self.finish_ready(now)?;
        self.raft.transfer_leader(to);
        self.observe_leadership(now);
        Ok(())
    }

    /// Reports that messages to `peer` may have been lost.
    ///
    /// # Errors
    /// The node has failed, and must not be used again.
    pub fn unreachable(&mut self, now: Instant, peer: u64) -> Result<(), NodeError> {
        self.finish_ready(now)?;
        self.raft.report_unreachable(peer);
        self.observe_leadership(now);
        Ok(())
    }

    /// Returns when [`Self::on_timeout`] has to be called next.
    #[must_use]
    pub fn timeout(&self) -> Instant {
        self.hurry.map_or(self.tick_at, |hurry| hurry.check_at.min(self.tick_at))
    }

    /// Advances raft's clock, retries or expires requests, and runs the controller.
    ///
    /// # Errors
    /// The node has failed, and must not be used again.
    pub fn on_timeout(&mut self, now: Instant) -> Result<(), NodeError> {
        self.finish_ready(now)?;

        let mut ticks = 0;
        while self.tick_at <= now {
            self.tick_at += self.config.tick();
            ticks += 1;

            // After a long pause the node does not catch up on its ticks: it would take all peers for
            // silent. One that lacks entries must not stand for election.
            if ticks <= TICKS_MAX && !self.lacks_entries() {
                self.raft.tick();
                self.draw_election_timeout();
            } else {
                self.tick_at = now + self.config.tick();
            }
        }

        self.advance_hurry(now);
        self.expire_requests(now);
        self.send_proposals(now);
        self.send_reads(now);
        self.retry_snapshots(now);
        self.run_controller(now);
        self.observe_leadership(now);
        Ok(())
    }

    /// Returns the next message or event. Writes the disk first where that output depends on it.
    ///
    /// # Errors
    /// The node has failed, and must not be used again.
    pub fn poll(&mut self, now: Instant) -> Result<Option<NodeOutput>, NodeError> {
        loop {
            if self.has_failed {
                return Err(NodeError::Over);
            }

            // Outputs go before the write, so that a leader's entries travel while it writes them itself.
            if let Some(output) = self.outputs.pop_front() {
                return Ok(Some(output));
            }

            if self.ready.is_some() {
                self.finish_ready(now)?;
            } else if self.raft.has_ready() {
                self.begin_ready(now);
            } else {
                return Ok(None);
            }
        }
    }

    /// The agreed state, as far as it is applied here.
    #[must_use]
    pub fn state(&self) -> &AgreedState {
        self.raft.store().state()
    }

    /// The number of this broker in its cluster.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.raft.raft.id
    }

    /// Returns a summary of raft's state.
    #[must_use]
    pub fn status(&self) -> NodeStatus {
        let disk = &self.raft.store().meta;

        // In a joint configuration the outgoing voters still count.
        let voters = disk.conf.voters.iter().chain(&disk.conf.voters_outgoing).copied();
        NodeStatus {
            role: role(self.raft.raft.state),
            term: self.raft.raft.term,
            leader: Some(self.raft.raft.leader_id).filter(|&id| id != raft::INVALID_ID),
            committed: self.raft.raft.raft_log.committed,
            applied: disk.applied.index,
            voters: voters.collect::<BTreeSet<u64>>().into_iter().collect(),
            learners: disk.conf.learners.clone(),
            refused: self.refused,
        }
    }

    /// Returns whether a member's vote counts in every quorum. A joint configuration has two.
    #[must_use]
    pub fn has_full_vote(&self, id: u64) -> bool {
        let conf = &self.raft.store().meta.conf;
        let is_joint = !conf.voters_outgoing.is_empty();
        conf.voters.contains(&id) && (!is_joint || conf.voters_outgoing.contains(&id))
    }

    /// Returns the term of an entry that is still in the log, for comparing nodes.
    #[must_use]
    pub fn term_at(&self, index: u64) -> Option<u64> {
        self.raft.store().term_at(index)
    }

    fn is_leader(&self) -> bool {
        self.raft.raft.state == StateRole::Leader
    }

    /// Returns whether a broker still has the disk that it was added with.
    fn is_known_disk(&self, from: u64, disk: u64) -> bool {
        // An unknown sender is accepted: it may have joined in entries that this node has not applied yet.
        let known = members::member(self.state(), from);
        known.is_none_or(|member| member.disk == disk) || self.planted_bugs.has(PlantedBug::ReuseId)
    }

    /// Returns whether a broker has left and is out of raft's configuration too. That is final.
    fn is_removed(&self, from: u64) -> bool {
        let known = members::member(self.state(), from);
        let left = known.is_some_and(|member| member.stage() == members::MemberStage::Left);
        left && self.raft.raft.prs().get(from).is_none()
    }

    fn send(&mut self, to: u64, body: PeerPayload) {
        let mut envelope =
            PeerEnvelope::new(self.raft.store().identity(), to, self.rooms[&self.id()], body);
        envelope.lacks_leader = self.lacks_leader();
        self.outputs.push_back(NodeOutput::Send { to, bytes: envelope.encode_to_vec() });
    }

    fn emit(&mut self, event: NodeEvent) {
        self.outputs.push_back(NodeOutput::Event(event));
    }

    /// Reacts to a change of role, term or leader. Must be called after anything that may have advanced
    /// raft.
    fn observe_leadership(&mut self, now: Instant) {
        let raft = &self.raft.raft;
        let (role, term, leader) = (role(raft.state), raft.term, raft.leader_id);
        let before =
            std::mem::replace(&mut self.leadership, ObservedLeadership { role, term, leader });
        let changed = before != self.leadership;
        self.leadership_changes += u64::from(changed);

        // Raft may have drawn a timeout of its own even if nothing visible changed.
        self.draw_election_timeout();
        if !changed {
            return;
        }

        self.postpone_campaign(now);

        // What was sent to the old leader may be lost, so all pending requests are due again at once.
        if (term, leader) != (before.term, before.leader) {
            let known = Some(leader).filter(|&id| id != raft::INVALID_ID);
            self.emit(NodeEvent::Leader(known, term));
            self.proposals.retry_all(now);
            self.reads.values_mut().for_each(|read| read.retry_at = now);
        }

        // Only a leader runs the controller and sends snapshots.
        if role != NodeRole::Leader {
            self.controller_proposal = None;
            let receivers: Vec<u64> = std::mem::take(&mut self.sending).into_keys().collect();
            receivers.into_iter().for_each(|id| self.end_snapshot(id, SnapshotStatus::Failure));
        } else if before.role != NodeRole::Leader {
            self.begin_watching_peers(now);
        }
        if leader != raft::INVALID_ID {
            self.last_leader = leader;
        }
    }

    /// Sets an election timeout derived from the seed. Raft's own comes from the system's randomness, with
    /// which a simulation could not be repeated.
    fn draw_election_timeout(&mut self) {
        let config = self.config.raft(self.id(), 0);
        let (ticks_min, ticks_max) = (config.min_election_tick, config.max_election_tick);

        // The timeout has to differ between nodes and between elections, or a split vote would repeat.
        let seed = self.config.seed ^ self.id().wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let round =
            self.raft.raft.term.wrapping_mul(0xd6e8_feb8_6659_fd93) ^ self.leadership_changes;
        let mut x = seed ^ round.wrapping_mul(0xbf58_476d_1ce4_e5b9);
        x = (x ^ (x >> 32)).wrapping_mul(0xd6e8_feb8_6659_fd93);
        x ^= x >> 32;

        let spread = (ticks_max - ticks_min) as u64;
        let ticks = ticks_min + usize::try_from(x % spread).expect("less than the spread");
        self.raft.raft.set_randomized_election_timeout(ticks);
    }
}

impl fmt::Debug for ClusterNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node")
            .field("id", &self.id())
            .field("status", &self.status())
            .finish_non_exhaustive()
    }
}

fn role(state: StateRole) -> NodeRole {
    match state {
        StateRole::Follower => NodeRole::Follower,
        StateRole::Candidate | StateRole::PreCandidate => NodeRole::Candidate,
        StateRole::Leader => NodeRole::Leader,
    }
}

/// The most ticks that are caught up on at once: half a heartbeat.
const TICKS_MAX: u32 = 5;
const READS_MAX: usize = 1024;
