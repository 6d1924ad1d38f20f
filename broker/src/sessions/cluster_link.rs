//! The connections to the other brokers of the cluster. Every broker dials every other one, and one stream
//! of each connection carries the control plane's messages in both directions.
//!
//! ```text
//!  Waiting --due--> Opening --Connected, the right broker--> Open
//!     ^                |  late, refused, another broker        |  closed, or written to and not heard
//!     +----------------+---------------------------------------+
//! ```
//!
//! The control plane's messages are best effort. Once [`SEND_QUEUE_MAX`] wait for a peer, further ones are
//! dropped, counted and reported to the plane. Nothing here waits for the plane either: a command that
//! finds its queue full is dropped and counted.

use super::connections::ConnectionTable;
use super::stream::{StreamAddress, StreamRole, StreamState};
use bytes::{BufMut, Bytes, BytesMut};
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::links::PeerLinks;
use strobe_broker_base::cluster::run::ClusterLinkParts;
use strobe_broker_base::cluster::{PeerMessage, PlaneCommand, ShardMap, host_record};
use strobe_wire::ids::HostId;
use strobe_wire::link::{Alpn, CloseReason, ConnId, DialMode, DistrustReason, QuicLink};
use strobe_wire::message::{ControlMessage, Hello, frame_prefix};
use strobe_wire::pki::{CertificateAuthority, CertificateRole, CertificateSubject};

#[derive(Debug)]
pub(super) struct ClusterLink {
    authority: Arc<CertificateAuthority>,
    cluster: u128,
    plane: SyncSender<PlaneCommand>,
    /// The connections that this broker dials, by broker id.
    peers: BTreeMap<u64, PeerConnection>,
    /// The newest control stream that each peer has dialled.
    accepted: BTreeMap<u64, StreamAddress>,
    check_at: Instant,
    dropped_commands: u64,
}

#[derive(Debug)]
struct PeerConnection {
    /// Every address that its name resolves to. The first is dialled, and moves to the back if that fails.
    remotes: VecDeque<SocketAddr>,
    /// The port in its name. `None` if it has an IP address instead, which cannot move.
    named_port: Option<u16>,
    /// The one of `remotes` that comes from its own connection, and not from the name server.
    learned: Option<SocketAddr>,
    state: PeerState,
    /// The transport's count at the last check.
    datagrams_received: u64,
    /// When a sign of life was last noticed.
    heard_at: Option<Instant>,
    /// Since when a message or a ping has gone without any sign of life.
    unanswered_since: Option<Instant>,
    /// Whether the first address has worked since the last failed dial. At others a closed port means nothing.
    was_reached: bool,
    /// Whether the connection was open at the last check, and since when that is so.
    was_open: bool,
    changed_at: Instant,
    /// When its port was last found closed.
    port_closed_at: Option<Instant>,
    /// When a broker of another fleet last answered at its address.
    foreign_at: Option<Instant>,
}

#[derive(Clone, Copy, Debug)]
enum PeerState {
    Waiting { until: Instant },
    Opening { conn: ConnId, until: Instant },
    Open { address: StreamAddress },
}

impl ClusterLink {
    pub(super) fn new(parts: ClusterLinkParts, now: Instant) -> Self {
        Self {
            authority: parts.authority,
            cluster: parts.cluster,
            plane: parts.orders,
            peers: BTreeMap::new(),
            accepted: BTreeMap::new(),
            check_at: now,
            dropped_commands: 0,
        }
    }

    /// Updates which brokers are dialled, and where.
    pub(super) fn set_members(&mut self, map: &ShardMap, now: Instant) {
        let others = || map.addresses.iter().filter(|(id, _)| *id != map.me);
        self.peers.retain(|id, _| others().any(|(known, _)| known == id));

        for (id, address) in others() {
            // A name whose lookup has failed has no address, until its broker connects.
            let remotes = map.peers.iter().filter(|(known, _)| known == id);
            let remotes: VecDeque<SocketAddr> = remotes.map(|(_, remote)| *remote).collect();
            let peer =
                self.peers.entry(*id).or_insert_with(|| PeerConnection::new(remotes.clone(), now));
            let name = Some(address).filter(|address| address.parse::<SocketAddr>().is_err());
            peer.named_port = name.and_then(|name| name.rsplit_once(':')?.1.parse().ok());
            peer.learned.take_if(|learned| remotes.contains(learned));

            // Unless an address is new, a known peer keeps the order in which its addresses are tried.
            if !remotes.iter().all(|remote| peer.remotes.contains(remote)) {
                if !peer.remotes.is_empty() {
                    log::info!("broker {id} ({address}) is now at {remotes:?}");
                }
                (peer.remotes, peer.was_reached) = (remotes, false);
                peer.remotes.extend(peer.learned);
            }
        }

        // New members are dialled in the next turn.
        self.check_at = now;
    }

    /// Returns when [`Self::check_peers`] is due.
    pub(super) fn timeout(&self) -> Instant {
        self.check_at
    }

    /// Dials and pings the peers for which it is time. Returns the connections that have gone silent; close
    /// each, then call [`Self::on_closed`].
    pub(super) fn check_peers(&mut self, link: &mut QuicLink, now: Instant) -> Vec<ConnId> {
        self.check_at = now + CHECK_EVERY;

        let mut silent = Vec::new();
        for (id, peer) in &mut self.peers {
            let is_open = peer.control_stream().is_some();
            if std::mem::replace(&mut peer.was_open, is_open) != is_open {
                peer.changed_at = now;
            }
            if let Some(conn) = peer.check(link, *id, now) {
                log::debug!("broker {id} is not responding");
                silent.push(conn);
            }
        }
        silent
    }

    /// Opens the control stream of a new connection. Returns false if this broker did not dial it.
    pub(super) fn on_connected(
        &mut self,
        link: &mut QuicLink,
        connections: &mut ConnectionTable,
        conn: ConnId,
        subject: Option<CertificateSubject>,
        now: Instant,
    ) -> bool {
        let Some(id) = self.dialled_broker(conn) else {
            self.learn_address(link, conn, subject, now);
            return false;
        };

        // An address proves nothing: another broker of the same cluster may be listening there by now.
        let expected =
            CertificateSubject { role: CertificateRole::Broker, host: HostId(id.into()) };
        let stream = if subject == Some(expected) { link.open(conn) } else { None };
        let Some(stream) = stream else {
            match subject.map(|subject| subject.host) {
                // The connection has ended as soon as it was made.
                _ if subject == Some(expected) => {}
                Some(HostId(0)) => {
                    log::warn!(
                        "the broker at the address of broker {id} is starting, or is in no cluster"
                    );
                }
                _ => log::warn!("a different broker answers at the address of broker {id}"),
            }
            link.close(now, conn, "expected another broker");
            self.on_closed(conn, now);
            return true;
        };

        let address = StreamAddress { conn, stream };
        connections.add(conn, Alpn::Peer, subject, None);
        connections.add_stream(address, StreamState::new(StreamRole::Unassigned));

        // Query results and live rows share the connection, and an election must not wait behind them.
        link.prefer(conn, stream);

        if let Some(peer) = self.peers.get_mut(&id) {
            peer.state = PeerState::Open { address };
            (peer.unanswered_since, peer.was_reached) = (None, true);
            let remote = peer.remotes.front().map_or_else(String::new, ToString::to_string);
            log::info!("connected to broker {id} at {remote}");
        }
        true
    }

    /// Notes what the end of a connection says of its peer, and tells the control plane if that has ended. Call it
    /// before [`Self::on_closed`].
    pub(super) fn note_close_reason(&mut self, conn: ConnId, why: &CloseReason, now: Instant) {
        let Some(id) = self.dialled_broker(conn) else { return };
        let Some(peer) = self.peers.get_mut(&id) else { return };
        if *why == CloseReason::Distrust(DistrustReason::BrokerForeign) {
            peer.foreign_at = Some(now);
        }
        if *why != CloseReason::PortClosed {
            return;
        }

        peer.port_closed_at = Some(now);
        if peer.was_reached {
            log::info!("broker {id} has stopped: its port is closed");
            self.send_to_plane(PlaneCommand::Heard { from: id, bytes: Bytes::new() });
        }
    }

    /// Forgets a connection. If it was dialled to a peer, that peer is dialled again soon.
    pub(super) fn on_closed(&mut self, conn: ConnId, now: Instant) {
        self.accepted.retain(|_, address| address.conn != conn);
        let Some(id) = self.dialled_broker(conn) else { return };

        if let Some(peer) = self.peers.get_mut(&id) {
            // An address that has worked is tried again; one that never connected makes way for the next.
            if matches!(peer.state, PeerState::Opening { .. }) {
                peer.remotes.rotate_left(1);
                peer.was_reached = false;
            }
            peer.state = PeerState::Waiting { until: now + REDIAL_AFTER };
        }
        self.send_to_plane(PlaneCommand::Unreachable(id));
    }

    /// Queues a message of the control plane for a peer. Returns the stream to flush.
    pub(super) fn queue_for_peer(
        &mut self,
        connections: &mut ConnectionTable,
        message: PeerMessage,
        now: Instant,
    ) -> Option<StreamAddress> {
        let PeerMessage { to, bytes } = message;

        // A broker that has just joined does not know the others yet, and replies on the streams they dial.
        let dialled = self.control_stream(to);
        let address = dialled.or_else(|| self.accepted.get(&to).copied());
        let stream = address.and_then(|address| connections.stream_mut(address).ok());
        let Some(stream) = stream.filter(|stream| stream.send_queue.len() < SEND_QUEUE_MAX) else {
            // Only a full queue counts as a drop. That a peer is not connected shows in other numbers.
            if address.is_some() {
                self.send_to_plane(PlaneCommand::Dropped);
            }
            self.send_to_plane(PlaneCommand::Unreachable(to));
            return None;
        };

        let mut framed = BytesMut::with_capacity(bytes.len() + 8);
        framed.put_slice(&frame_prefix(bytes.len()));
        framed.put_slice(&bytes);
        stream.send_queue.push_back(framed.freeze());

        // Each broker watches only the connections that it has dialled for silence.
        if let Some(peer) = self.peers.get_mut(&to).filter(|_| dialled.is_some()) {
            peer.unanswered_since.get_or_insert(now);
        }
        address
    }

    /// Passes a message of broker `from` to the control plane.
    pub(super) fn on_plane_bytes(
        &mut self,
        link: &mut QuicLink,
        address: StreamAddress,
        from: u64,
        bytes: Bytes,
        now: Instant,
    ) {
        // On a connection that the peer dialled, such a message is what identifies the control stream.
        if self.dialled_broker(address.conn).is_none() && self.accepted.len() < ACCEPTED_MAX {
            self.accepted.insert(from, address);
            link.prefer(address.conn, address.stream);
        }

        if let Some(peer) = self.peers.get_mut(&from) {
            peer.heard_at = Some(now);
        }
        self.send_to_plane(PlaneCommand::Heard { from, bytes });
    }

    /// Queues a command for the control plane. Returns false if it had to be dropped.
    pub(super) fn send_to_plane(&mut self, command: PlaneCommand) -> bool {
        let is_sent = self.plane.try_send(command).is_ok();
        self.dropped_commands += u64::from(!is_sent);
        is_sent
    }

    /// Asks the control plane to record a host in the agreed state.
    pub(super) fn register_host(&mut self, hello: &Hello, now_ms: i64) {
        self.send_to_plane(host_record::registration(hello, now_ms));
    }

    /// Returns the answer to a broker that has been added as a member.
    pub(super) fn joined_message(&self, broker: u64) -> ControlMessage {
        // Every member signs certificates, so the new one gets the authority's private key.
        let key = self.authority.key_der().to_vec();
        let ca = self.authority.certificate_der().to_vec();
        ControlMessage::Joined { cluster: self.cluster, broker, key, ca }
    }

    /// Opens another stream on the connection that was dialled to a broker, if that is up.
    pub(super) fn open_stream(&self, link: &mut QuicLink, broker: u64) -> Option<StreamAddress> {
        let conn = self.control_stream(broker)?.conn;
        Some(StreamAddress { conn, stream: link.open(conn)? })
    }

    /// Asks a broker's transport for a sign of life.
    pub(super) fn ping(&mut self, link: &mut QuicLink, broker: u64, now: Instant) {
        // Datagrams that arrived earlier must not be mistaken for the reply.
        self.observe(link, broker, now);
        if let Some(address) = self.control_stream(broker) {
            link.ping(address.conn);
        }
    }

    /// Brings [`Self::heard_at`] up to date.
    pub(super) fn observe(&mut self, link: &mut QuicLink, broker: u64, now: Instant) {
        if let Some(peer) = self.peers.get_mut(&broker)
            && let Some(address) = peer.control_stream()
        {
            peer.observe(link, address.conn, now);
        }
    }

    /// Returns when a sign of life from a broker was last noticed.
    pub(super) fn heard_at(&self, broker: u64) -> Option<Instant> {
        self.peers.get(&broker)?.heard_at
    }

    /// Returns the brokers to which a dialled connection is up.
    pub(crate) fn connected(&self) -> impl Iterator<Item = u64> {
        self.peers.iter().filter(|(_, peer)| peer.control_stream().is_some()).map(|(id, _)| *id)
    }

    /// Returns the brokers that have been reached for a while, and those that have not.
    pub(super) fn links(&self, now: Instant) -> PeerLinks {
        let settled = |is_open: bool| {
            let peers = self.peers.iter().filter(|(_, peer)| peer.was_open == is_open);
            peers
                .filter(|(_, peer)| peer.changed_at + SETTLED_AFTER <= now)
                .map(|(id, _)| *id)
                .collect()
        };
        let foreign =
            self.peers.iter().filter(|(_, peer)| !peer.was_open && is_recent(peer.foreign_at, now));
        PeerLinks {
            reached: settled(true),
            unreached: settled(false),
            foreign: foreign.map(|(id, _)| *id).collect(),
        }
    }

    /// Returns the brokers that have not been reached for a while, but may be running.
    pub(super) fn cut_off_from(&self, now: Instant) -> Vec<u64> {
        let unreached = self.peers.iter().filter(|(_, peer)| {
            let is_stopped = is_recent(peer.port_closed_at.max(peer.foreign_at), now);
            !peer.was_open && peer.changed_at + CUT_OFF_AFTER <= now && !is_stopped
        });
        unreached.map(|(id, _)| *id).collect()
    }

    pub(super) fn dropped_commands(&self) -> u64 {
        self.dropped_commands
    }

    /// Dials a named peer where its own connection comes from.
    ///
    /// A pod restarts with another address, and name servers give the old one for up to 30 s more. The peer counts as
    /// up as soon as it reaches the leader, so its copy stops answering, and queries would lack its data that long.
    fn learn_address(
        &mut self,
        link: &mut QuicLink,
        conn: ConnId,
        subject: Option<CertificateSubject>,
        now: Instant,
    ) {
        let broker = subject.filter(|subject| subject.role == CertificateRole::Broker);
        let Some(id) = broker.and_then(|subject| u64::try_from(subject.host.0).ok()) else {
            return;
        };
        let Some(peer) = self.peers.get_mut(&id) else { return };
        let Some((source, port)) = link.remote(conn).zip(peer.named_port) else { return };
        let remote = SocketAddr::new(source.ip().to_canonical(), port);
        if peer.remotes.contains(&remote) {
            return;
        }

        // It is only a candidate: the dial checks who answers there, and the name's addresses keep their turns.
        let dialled = peer.remotes.front().copied().filter(|_| peer.control_stream().is_some());
        let former = peer.learned.replace(remote).filter(|former| Some(*former) != dialled);
        peer.remotes.retain(|known| Some(*known) != former);
        if dialled.is_some() {
            peer.remotes.insert(1, remote);
            return;
        }

        if let Some(opening) = peer.conn() {
            link.close(now, opening, "the broker has moved");
        }
        peer.remotes.push_front(remote);
        peer.was_reached = false;
        peer.dial(link, id, now);
    }

    fn control_stream(&self, broker: u64) -> Option<StreamAddress> {
        self.peers.get(&broker)?.control_stream()
    }

    fn dialled_broker(&self, conn: ConnId) -> Option<u64> {
        self.peers.iter().find(|(_, peer)| peer.conn() == Some(conn)).map(|(id, _)| *id)
    }
}

impl PeerConnection {
    fn new(remotes: VecDeque<SocketAddr>, now: Instant) -> Self {
        let state = PeerState::Waiting { until: now };
        Self {
            remotes,
            named_port: None,
            learned: None,
            state,
            datagrams_received: 0,
            heard_at: None,
            unanswered_since: None,
            was_reached: false,
            was_open: false,
            changed_at: now,
            port_closed_at: None,
            foreign_at: None,
        }
    }

    /// Dials or pings if it is time. Returns the connection if it has to be given up.
    fn check(&mut self, link: &mut QuicLink, id: u64, now: Instant) -> Option<ConnId> {
        match self.state {
            PeerState::Waiting { until } if until <= now => self.dial(link, id, now),
            PeerState::Opening { conn, until } if until <= now => return Some(conn),
            PeerState::Open { address } => {
                if self.observe(link, address.conn, now) {
                    return None;
                }
                if let Some(since) = self.unanswered_since {
                    return (since + SILENCE_MAX <= now).then_some(address.conn);
                }

                // Followers send each other nothing until they have to elect a leader, and that is too late
                // to find out that the connection is dead.
                self.unanswered_since = Some(now);
                link.ping(address.conn);
            }
            PeerState::Waiting { .. } | PeerState::Opening { .. } => {}
        }
        None
    }

    fn dial(&mut self, link: &mut QuicLink, id: u64, now: Instant) {
        let Some(remote) = self.remotes.front() else { return };
        self.state = match link.connect(now, *remote, &DialMode::With(Alpn::Peer)) {
            Ok(conn) => {
                link.watch_port(conn);
                PeerState::Opening { conn, until: now + HANDSHAKE_MAX }
            }
            Err(why) => {
                log::debug!("cannot connect to broker {id}: {why}");
                self.remotes.rotate_left(1);
                PeerState::Waiting { until: now + REDIAL_AFTER }
            }
        };
    }

    /// Returns whether any datagram has arrived since the last call, and notes it as a sign of life.
    fn observe(&mut self, link: &mut QuicLink, conn: ConnId, now: Instant) -> bool {
        let received = link.traffic(conn).map_or(0, |traffic| traffic.received);
        let is_heard = std::mem::replace(&mut self.datagrams_received, received) != received;
        if is_heard {
            self.heard_at = Some(now);
            self.unanswered_since = None;
        }
        is_heard
    }

    fn control_stream(&self) -> Option<StreamAddress> {
        match self.state {
            PeerState::Open { address } => Some(address),
            PeerState::Waiting { .. } | PeerState::Opening { .. } => None,
        }
    }

    fn conn(&self) -> Option<ConnId> {
        match self.state {
            PeerState::Waiting { .. } => None,
            PeerState::Opening { conn, .. } => Some(conn),
            PeerState::Open { address } => Some(address.conn),
        }
    }
}

/// Dials repeat several times a second, but a kernel limits how often it reports a closed port.
fn is_recent(at: Option<Instant>, now: Instant) -> bool {
    at.is_some_and(|at| now < at + SETTLED_AFTER)
}

/// Messages that may wait for one peer.
const SEND_QUEUE_MAX: usize = 256;
/// Twice the number of members that a cluster may have.
const ACCEPTED_MAX: usize = 256;
const CHECK_EVERY: Duration = Duration::from_millis(250);
const REDIAL_AFTER: Duration = Duration::from_millis(200);
/// A handshake takes a round trip or two.
const HANDSHAKE_MAX: Duration = Duration::from_millis(1500);
/// When a broker stops or starts, all others have noticed it by then.
const SETTLED_AFTER: Duration = Duration::from_secs(5);
/// The others have elected a leader and moved this broker's shards by then, if they can.
const CUT_OFF_AFTER: Duration = Duration::from_secs(3);
/// The transport acknowledges what is written within a round trip plus 25 ms.
const SILENCE_MAX: Duration = Duration::from_millis(1500);
