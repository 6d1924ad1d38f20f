//! The live feed over the network: the streams that subscribe here, and this broker's subscriptions at
//! other brokers.
//!
//! While a dashboard is subscribed here, this broker subscribes at each connected peer, on a stream of its
//! own, and forwards what arrives. A peer is sent only what agents delivered here, so nothing circulates.
//! Of several records of one host, that of the broker that has it now, or had it last, counts.
//!
//! A peer that cannot send as fast as rows arrive drops the newest, and the dashboard sees the gap in the
//! sequence numbers.

use super::cluster_link::ClusterLink;
use super::connections::ConnectionTable;
use super::stream::{StreamAddress, StreamRole, StreamState};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use strobe_broker_base::peers;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_broker_metrics::live_feed::{FeedUpdate, LiveFeed};
use strobe_wire::frame;
use strobe_wire::ids::HostId;
use strobe_wire::link::QuicLink;
use strobe_wire::message::{ControlMessage, HostInfo};
use strobe_wire::schema::Schema;

#[derive(Debug)]
pub(super) struct FeedStreams {
    live_feed: LiveFeed,
    registry: HostRegistry,
    subscribers: BTreeSet<StreamAddress>,
    /// This broker's subscription at each peer.
    peer_streams: BTreeMap<u64, StreamAddress>,
    /// The hosts that each peer has reported.
    peer_hosts: BTreeMap<u64, BTreeMap<u128, HostInfo>>,
}

impl FeedStreams {
    pub(super) fn new(live_feed: LiveFeed, registry: HostRegistry) -> Self {
        Self {
            live_feed,
            registry,
            subscribers: BTreeSet::new(),
            peer_streams: BTreeMap::new(),
            peer_hosts: BTreeMap::new(),
        }
    }

    /// Subscribes a dashboard's stream to the whole fleet.
    pub(super) fn add_dashboard(&mut self, address: StreamAddress, stream: &mut StreamState) {
        // It needs no waker, because subscribers' streams are refilled at the end of every turn.
        stream.role = StreamRole::Subscriber(self.live_feed.subscribe(self.registry.hosts(), None));
        self.subscribers.insert(address);
    }

    /// Subscribes another broker's stream to what agents deliver here.
    pub(super) fn add_peer(&mut self, address: StreamAddress, stream: &mut StreamState) {
        stream.role = StreamRole::Subscriber(self.live_feed.subscribe_own(self.registry.hosts()));
        self.subscribers.insert(address);
    }

    pub(super) fn forget_subscriber(&mut self, address: StreamAddress) {
        self.subscribers.remove(&address);
    }

    pub(crate) fn subscribers(&self) -> impl ExactSizeIterator<Item = StreamAddress> {
        self.subscribers.iter().copied()
    }

    /// Returns whether any dashboard is subscribed, over the network or in this process.
    pub(super) fn needs_peers(&self) -> bool {
        self.live_feed.is_watched()
    }

    pub(super) fn peer_streams(&self) -> Vec<StreamAddress> {
        self.peer_streams.values().copied().collect()
    }

    /// Subscribes at a peer, unless that is done already. Returns the stream to flush.
    pub(super) fn subscribe_at(
        &mut self,
        link: &mut QuicLink,
        connections: &mut ConnectionTable,
        cluster: &ClusterLink,
        broker: u64,
    ) -> Option<StreamAddress> {
        if self.peer_streams.contains_key(&broker) {
            return None;
        }

        // If no stream can be opened now, the next check of the peers tries again.
        let address = cluster.open_stream(link, broker)?;
        let mut stream = StreamState::new(StreamRole::PeerFeed { broker });
        stream.queue(&ControlMessage::Subscribe);
        connections.add_stream(address, stream);
        self.peer_streams.insert(broker, address);
        Some(address)
    }

    pub(super) fn on_peer_schema(&self, schema: Schema) {
        self.live_feed.schema(&Arc::new(schema));
    }

    pub(super) fn on_peer_frame(&self, bytes: Bytes, now_ms: i64) {
        let schema = frame::open(&bytes).map(|frame| frame.header.schema);
        self.live_feed.note_rows(schema.into_iter(), now_ms);
        self.live_feed.publish_elsewhere(&[FeedUpdate::Frame(bytes)]);
    }

    pub(super) fn on_peer_host(&mut self, broker: u64, info: HostInfo) {
        let host = info.hello.host;
        let known = self.peer_hosts.entry(broker).or_default();
        if known.len() < PEER_HOSTS_MAX || known.contains_key(&host) {
            known.insert(host, info);
            self.publish_host(host);
        }
    }

    pub(super) fn on_peer_stream_closed(&mut self, broker: u64, address: StreamAddress) {
        if self.peer_streams.get(&broker) != Some(&address) {
            return;
        }
        self.peer_streams.remove(&broker);

        // The peer's hosts count as disconnected until some broker reports them again.
        let mut disconnected = Vec::new();
        for (host, info) in self.peer_hosts.get_mut(&broker).into_iter().flatten() {
            if std::mem::replace(&mut info.connected, false) {
                disconnected.push(*host);
            }
        }
        disconnected.into_iter().for_each(|host| self.publish_host(host));
    }

    /// Gives dashboards the most current record that any broker has of a host.
    fn publish_host(&self, host: u128) {
        let remote = self.peer_hosts.values().filter_map(|known| known.get(&host));
        let local = self.registry.host(HostId(host));
        for info in peers::newest(remote.cloned().chain(local)) {
            self.live_feed.host_elsewhere(info);
        }
    }
}

/// Hosts that one peer may report. Further ones are ignored.
const PEER_HOSTS_MAX: usize = 100_000;
