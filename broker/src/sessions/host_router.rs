//! Sends each agent to the broker that owns its host's shard: at its hello, and when the shard moves.
//!
//! ```text
//!  hello --owned here--> welcomed ------ the shard moves ------> leaving: no longer read; what was
//!    |  owned by another: Redirect                               accepted is stored and acknowledged,
//!    |  no owner, or the agent found the owner silent            then Redirect
//!    +--> waits for a new map, at most WAIT_MAX; Redirect as soon as the owner is heard from here
//! ```
//!
//! So no frame is stored by two brokers because its shard moved, unless its second copy is overdue. Only the owner accepts a host's frames, unless the agent
//! [cannot reach it](super::fallback). An owner that is [cut off](super::isolation) sends its agents away too.
//! Frames that another broker has acknowledged leave no hole here: the agent reports them in `Resume`.
//!
//! Outside a cluster the router is never asked to route, and stays empty.

use super::agents::AgentSessions;
use super::cluster_link::ClusterLink;
use super::connections::ConnectionTable;
use super::fallback::{FallbackSession, FallbackSessions};
use super::isolation::IsolationProbes;
use super::pending_acks::PendingAcks;
use super::stream::StreamAddress;
use super::write_pipeline::WritePipeline;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::ShardMap;
use strobe_broker_metrics::ingest::SessionId;
use strobe_wire::ids::HostId;
use strobe_wire::link::{ConnId, QuicLink};
use strobe_wire::message::{ControlMessage, Hello};

#[derive(Debug, Default)]
pub(super) struct HostRouter {
    map: Arc<ShardMap>,
    waiting: BTreeMap<StreamAddress, WaitingHello>,
    /// The connections of live sessions whose shard has moved to another broker.
    leaving: BTreeMap<ConnId, LeavingSession>,
    /// The live streams of agents that were sent after their shard, until they hang up.
    dismissed: BTreeMap<ConnId, StreamAddress>,
    pub(super) fallbacks: FallbackSessions,
    /// `Some` while this broker is cut off.
    isolation: Option<IsolationProbes>,
    redirects: u64,
}

/// What to do with a hello.
#[derive(Debug)]
pub(super) enum HelloRoute {
    Accept(Hello),
    /// Send the agent to the broker at this address.
    Redirect(String),
    /// The router keeps the hello. The owner that the agent found silent, if any, has to be pinged.
    Wait {
        suspect: Option<u64>,
    },
}

#[derive(Debug)]
pub(super) struct WaitingHello {
    pub(super) hello: Hello,
    pub(super) deadline: Instant,
    /// The owner that the agent found silent.
    suspect: Option<u64>,
    /// Only a sign of life after this moment clears the suspect.
    since: Instant,
    /// Whether the agent has been sent back to the suspect before, in vain.
    is_repeated: bool,
}

#[derive(Clone, Debug)]
struct LeavingSession {
    session: SessionId,
    address: StreamAddress,
    /// The broker to try, if it leaves only because this one is cut off.
    probed: Option<String>,
    /// From then on, it leaves without the acknowledgements that wait for a second copy. That copy may be
    /// cut off, and a host that is not read would count as down.
    deadline: Instant,
}

impl LeavingSession {
    fn new(session: SessionId, address: StreamAddress, now: Instant) -> Self {
        Self { session, address, probed: None, deadline: now + COPY_WAIT_MAX }
    }
}

/// An agent that has to leave this broker now.
#[derive(Debug)]
pub(super) struct AgentDismissal {
    pub(super) address: StreamAddress,
    /// The address of its shard's owner, or why it cannot be sent anywhere.
    pub(super) owner: Result<String, &'static str>,
}

/// Where a host belongs according to the map.
enum HostPlacement {
    Here,
    At { owner: u64, address: String },
    Unknown,
}

impl HostRouter {
    /// Routes a hello. `silent_broker` is the address that the agent left for lack of an answer. `may_replace` says
    /// whether this broker can store in place of an owner, and report to it.
    pub(super) fn route(
        &mut self,
        stream: StreamAddress,
        hello: Hello,
        silent_broker: &str,
        may_replace: impl Fn(u64) -> bool,
        now: Instant,
    ) -> HelloRoute {
        let host = HostId(hello.host);
        let suspect = match self.placement(host) {
            HostPlacement::Here => return HelloRoute::Accept(hello),
            HostPlacement::At { owner, address } if address != silent_broker => {
                // An agent that has just missed a third broker may have missed its owner before that.
                if !silent_broker.is_empty() {
                    self.fallbacks.note_sent_back(host, owner, now);
                }
                return HelloRoute::Redirect(address);
            }
            // Either the owner is down and a new map will come, or the agent only lost a few datagrams. In
            // that case it is sent back at the owner's first sign of life.
            HostPlacement::At { owner, .. } => Some(owner),
            HostPlacement::Unknown => None,
        };

        // A broker without shards is draining or full.
        let is_repeated =
            suspect.is_some_and(|owner| self.fallbacks.was_sent_back(host, owner, now));
        if is_repeated && suspect.is_some_and(may_replace) && self.owned_shards() > 0 {
            return HelloRoute::Accept(hello);
        }

        let deadline = now + WAIT_MAX;
        self.waiting
            .insert(stream, WaitingHello { hello, deadline, suspect, since: now, is_repeated });
        HelloRoute::Wait { suspect }
    }

    /// Notes that an accepted hello has got its session.
    pub(super) fn note_welcome(&mut self, host: HostId, session: SessionId, now: Instant) {
        match self.placement(host) {
            HostPlacement::At { owner, .. } => {
                self.fallbacks.begin_stay(host, FallbackSession { session, owner }, now);
            }
            HostPlacement::Here | HostPlacement::Unknown => self.fallbacks.forget(host),
        }
    }

    /// Marks the fallback sessions whose stay is over as leaving, and the agents that are to try one of the `unreached` brokers.
    pub(super) fn review_sessions(
        &mut self,
        agents: &AgentSessions,
        unreached: &[u64],
        now: Instant,
    ) {
        let is_live = |session| agents.live().contains_key(&session);
        for FallbackSession { session, .. } in self.fallbacks.end_stays(is_live, now) {
            let Some(address) = agents.address(session) else { continue };
            self.leaving.insert(address.conn, LeavingSession::new(session, address, now));
        }

        let others_may_lead = unreached.len() > self.map.addresses.len() / 2;
        if !others_may_lead {
            self.isolation = None;
            return;
        }
        let probes = self.isolation.get_or_insert_with(|| {
            log::warn!("brokers {unreached:?} do not answer, and may have taken over; the agents will try them");
            IsolationProbes::default()
        });

        let senders = agents
            .live()
            .keys()
            .filter_map(|session| Some((*session, agents.ingest().sender(*session)?)));
        for session in probes.take_due(&senders.collect::<Vec<_>>(), now) {
            probes.sent_count += 1;
            let broker = self.map.address(unreached[probes.sent_count % unreached.len()]);
            let Some((address, broker)) = agents.address(session).zip(broker) else { continue };
            self.leaving.entry(address.conn).or_insert_with(|| LeavingSession {
                session,
                address,
                probed: Some(broker.to_owned()),
                deadline: now + PROBE_WAIT_MAX,
            });
        }
    }

    /// Returns the broker that owns the host's shard, unless that is this one.
    pub(super) fn other_owner(&self, host: HostId) -> Option<u64> {
        self.map.owner(host).map(|owner| owner.broker).filter(|owner| *owner != self.map.me)
    }

    /// Installs a map and marks the sessions that have to leave. Returns whether the list of brokers has
    /// changed. The hellos of [`Self::take_waiting`] have to be routed again afterwards.
    pub(super) fn set_map(
        &mut self,
        map: Arc<ShardMap>,
        agents: &AgentSessions,
        connections: &mut ConnectionTable,
        now: Instant,
    ) -> bool {
        let brokers_changed = self.map.addresses != map.addresses;
        self.map = map;
        let may_keep_fallbacks = self.owned_shards() > 0;

        for (session, address) in agents.live() {
            let Some(host) = agents.host(*session) else { continue };
            match self.placement(host) {
                HostPlacement::At { owner, .. }
                    if may_keep_fallbacks && self.fallbacks.replaced_owner(host) == Some(owner) => {
                }
                HostPlacement::At { .. } => {
                    self.fallbacks.forget(host);
                    let leaving = LeavingSession::new(*session, *address, now);
                    self.leaving.entry(address.conn).or_insert(leaving);
                }
                HostPlacement::Here => {
                    self.fallbacks.forget(host);

                    // If the shard came back before the agent left, what it sent meanwhile is still unread.
                    if self.leaving.remove(&address.conn).is_some() {
                        connections.mark_readable(*address);
                    }
                }
                // There is nowhere to send the agent, and ingest never waits for the control plane.
                HostPlacement::Unknown => {}
            }
        }
        brokers_changed
    }

    pub(super) fn take_waiting(&mut self) -> BTreeMap<StreamAddress, WaitingHello> {
        std::mem::take(&mut self.waiting)
    }

    /// Sets the deadline of a hello, if it is waiting.
    pub(super) fn set_deadline(&mut self, address: StreamAddress, deadline: Instant) {
        if let Some(waiting) = self.waiting.get_mut(&address) {
            waiting.deadline = deadline;
        }
    }

    /// Removes the hellos whose deadline has passed, or whose owner has proved to be alive.
    pub(super) fn dismiss_waiting(
        &mut self,
        link: &mut QuicLink,
        cluster: &mut ClusterLink,
        now: Instant,
    ) -> Vec<AgentDismissal> {
        // The reply to a ping raises no event: it only shows in the transport's counters.
        let suspects: BTreeSet<u64> =
            self.waiting.values().filter_map(|waiting| waiting.suspect).collect();
        suspects.into_iter().for_each(|owner| cluster.observe(link, owner, now));

        let over = self.waiting.iter().filter(|(_, waiting)| waiting.is_over(cluster, now));
        let over: Vec<StreamAddress> = over.map(|(address, _)| *address).collect();

        let mut dismissals = Vec::new();
        for address in over {
            let Some(waiting) = self.waiting.remove(&address) else { continue };
            let host = HostId(waiting.hello.host);
            if let Some(suspect) = waiting.suspect {
                self.fallbacks.note_sent_back(host, suspect, now);
            }

            // After a failed redirect an agent returns here. After an error it tries the next broker.
            let owner = match waiting.is_repeated {
                true => Err(CANNOT_REPLACE),
                false => self.owner_address(host).ok_or(NO_OWNER),
            };
            dismissals.push(AgentDismissal { address, owner });
        }
        dismissals
    }

    /// Removes the leaving sessions whose accepted frames have all been acknowledged.
    pub(super) fn dismiss_settled(
        &mut self,
        agents: &AgentSessions,
        pipeline: &WritePipeline,
        pending_acks: &PendingAcks,
        now: Instant,
    ) -> Vec<AgentDismissal> {
        if self.leaving.is_empty() {
            return Vec::new();
        }

        // Sessions are compared by connection, because a replay's frames have to be acknowledged too.
        let conn_of = |session| Some(agents.address(session)?.conn);
        let unstored: HashSet<ConnId> = pipeline.unsettled_sessions().filter_map(conn_of).collect();
        let uncopied: HashSet<ConnId> = pending_acks.sessions().filter_map(conn_of).collect();
        let settled = self.leaving.extract_if(.., |conn, leaving| match leaving.deadline <= now {
            true => leaving.probed.is_some() || !unstored.contains(conn),
            false => !unstored.contains(conn) && !uncopied.contains(conn),
        });
        let settled: Vec<LeavingSession> = settled.map(|(_, leaving)| leaving).collect();

        let mut dismissals = Vec::new();
        for LeavingSession { session, address, probed, .. } in settled {
            let owner = agents.host(session).and_then(|host| self.owner_address(host));
            if let Some(owner) = owner.or(probed) {
                self.dismissed.insert(address.conn, address);
                dismissals.push(AgentDismissal { address, owner: Ok(owner) });
            }
        }
        dismissals
    }

    /// Returns whether a stream must not be read because its host now belongs to another broker.
    pub(super) fn is_leaving(&self, connections: &ConnectionTable, address: StreamAddress) -> bool {
        // Frames may cross the redirect. The agent sends those to the new owner, even if the shard comes back.
        if self.dismissed.contains_key(&address.conn) {
            return true;
        }

        // This is asked before every message, and usually nobody is leaving.
        self.leaving.contains_key(&address.conn)
            && connections.stream(address).is_ok_and(|stream| stream.session().is_ok())
    }

    pub(super) fn forget(&mut self, address: StreamAddress) {
        self.waiting.remove(&address);
        if self.dismissed.get(&address.conn) == Some(&address) {
            self.dismissed.remove(&address.conn);
        }
        if self.leaving.get(&address.conn).is_some_and(|leaving| leaving.address == address) {
            self.leaving.remove(&address.conn);
        }
    }

    /// Counts a redirect and returns its message.
    pub(super) fn redirect(&mut self, broker: String) -> ControlMessage {
        self.redirects += 1;
        ControlMessage::Redirect { broker }
    }

    /// Returns the message that gives an agent the addresses of all brokers.
    pub(super) fn brokers_message(&self) -> ControlMessage {
        ControlMessage::Brokers(
            self.map.addresses.iter().map(|(_, address)| address.clone()).collect(),
        )
    }

    /// Returns the earliest deadline of a waiting hello.
    pub(super) fn timeout(&self) -> Option<Instant> {
        self.waiting.values().map(|waiting| waiting.deadline).min()
    }

    pub(crate) fn redirects(&self) -> u64 {
        self.redirects
    }

    pub(super) fn owned_shards(&self) -> usize {
        self.map.owned().filter(|(_, owner)| owner.broker == self.map.me).count()
    }

    /// Returns whether another broker has to accept the host.
    pub(super) fn belongs_elsewhere(&self, host: HostId) -> bool {
        self.owner_address(host).is_some() && self.fallbacks.replaced_owner(host).is_none()
    }

    /// Returns the address of the host's owner, if that is another broker.
    fn owner_address(&self, host: HostId) -> Option<String> {
        match self.placement(host) {
            HostPlacement::At { address, .. } => Some(address),
            HostPlacement::Here | HostPlacement::Unknown => None,
        }
    }

    fn placement(&self, host: HostId) -> HostPlacement {
        let map = &self.map;
        match map.owner(host) {
            Some(owner) if owner.broker == map.me => HostPlacement::Here,
            Some(owner) => map.address(owner.broker).map_or(HostPlacement::Unknown, |address| {
                HostPlacement::At { owner: owner.broker, address: address.to_owned() }
            }),
            // A cluster of one that has not assigned its shards yet can have no other owner.
            None if map.me != 0 && map.addresses.len() == 1 && map.address(map.me).is_some() => {
                HostPlacement::Here
            }
            None => HostPlacement::Unknown,
        }
    }
}

impl WaitingHello {
    fn is_over(&self, cluster: &ClusterLink, now: Instant) -> bool {
        let heard_at = self.suspect.and_then(|owner| cluster.heard_at(owner));
        self.deadline <= now || heard_at.is_some_and(|at| self.since < at)
    }
}

/// How long a hello waits for an owner that answers: three heartbeats, an election and a margin.
const WAIT_MAX: Duration = Duration::from_secs(4);
const NO_OWNER: &str = "this host's shard currently has no owner: the brokers have not agreed on one, or have just started";
const CANNOT_REPLACE: &str = "this broker cannot accept the host in place of its shard's owner";
const PROBE_WAIT_MAX: Duration = Duration::from_secs(1);
/// Far more than a copy takes, and too little for the host to count as down.
const COPY_WAIT_MAX: Duration = Duration::from_secs(2);
