//! The messages that brokers of a cluster send to each other, on a QUIC stream of their own.
//!
//! Every envelope names the cluster, both brokers and the sender's disk. A broker that was wiped and comes
//! back under its old id is ignored, since it would vote without knowing what it had promised.

use crate::codec;
use crate::kinds::shards::ShardOwnership;
use crate::storage_room::StorageRoom;
use crate::store::NodeIdentity;
use bytes::Bytes;
use prost::Message;

/// One message, with its sender and its receiver.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct PeerEnvelope {
    #[prost(fixed64, tag = "1")]
    cluster_high: u64,
    #[prost(fixed64, tag = "2")]
    cluster_low: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) from: u64,
    #[prost(uint64, tag = "4")]
    pub(crate) to: u64,
    #[prost(fixed64, tag = "5")]
    pub(crate) disk: u64,
    #[prost(oneof = "PeerPayload", tags = "6, 7, 8, 9, 10, 13")]
    pub(crate) body: Option<PeerPayload>,
    #[prost(enumeration = "StorageRoom", tag = "11")]
    pub(crate) room: i32,
    /// Asks for [`PeerPayload::Owners`]. Older versions, which would refuse that answer, never set it.
    #[prost(bool, tag = "12")]
    pub(crate) lacks_leader: bool,
}

/// The content of a message.
#[derive(Clone, PartialEq, prost::Oneof)]
pub(crate) enum PeerPayload {
    #[prost(message, tag = "6")]
    Raft(codec::MessageRecord),
    /// A command for the leader's log.
    #[prost(bytes = "bytes", tag = "7")]
    Propose(Bytes),
    #[prost(message, tag = "8")]
    Chunk(SnapshotChunk),
    #[prost(message, tag = "9")]
    Ack(SnapshotAck),
    /// Sent to a broker that has left and does not know it, since nobody sends it the log any more.
    #[prost(message, tag = "10")]
    Gone(RemovalNotice),
    #[prost(message, tag = "13")]
    Owners(OwnerList),
}

/// The owner of every shard, in the order of the shards, as the sender has applied them.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct OwnerList {
    #[prost(message, repeated, tag = "1")]
    pub(crate) owners: Vec<ShardOwnership>,
}

/// The receiver has left the cluster.
#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct RemovalNotice {}

/// A piece of a snapshot.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct SnapshotChunk {
    /// Raft's message, which is passed on when the image is complete.
    #[prost(message, optional, tag = "1")]
    pub(crate) message: Option<codec::MessageRecord>,
    /// The length of the whole image.
    #[prost(uint64, tag = "2")]
    pub(crate) total: u64,
    /// The CRC32C of the whole image.
    #[prost(fixed32, tag = "3")]
    pub(crate) crc: u32,
    #[prost(uint64, tag = "4")]
    pub(crate) offset: u64,
    #[prost(bytes = "bytes", tag = "5")]
    pub(crate) data: Bytes,
}

/// Tells the sender how much of a snapshot has arrived.
#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct SnapshotAck {
    #[prost(uint64, tag = "1")]
    pub(crate) index: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) term: u64,
    /// The bytes received, from the beginning and without a gap.
    #[prost(uint64, tag = "3")]
    pub(crate) through: u64,
    #[prost(enumeration = "SnapshotVerdict", tag = "4")]
    pub(crate) verdict: i32,
}

/// The state of a transfer at its receiver.
#[derive(Clone, Copy, PartialEq, Eq, Debug, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum SnapshotVerdict {
    /// More chunks are needed.
    More = 0,
    /// The snapshot was complete, and was passed to raft.
    Taken = 1,
    /// The snapshot is damaged or too large.
    Refused = 2,
}

impl PeerEnvelope {
    pub(crate) fn new(
        identity: NodeIdentity,
        to: u64,
        room: StorageRoom,
        body: PeerPayload,
    ) -> Self {
        let [high, low] = halves(identity.cluster);
        let NodeIdentity { broker: from, disk, .. } = identity;
        Self {
            cluster_high: high,
            cluster_low: low,
            from,
            to,
            disk,
            body: Some(body),
            room: room.into(),
            lacks_leader: false,
        }
    }

    /// Whether it is meant for this broker of this cluster.
    pub(crate) fn is_for(&self, identity: NodeIdentity) -> bool {
        [self.cluster_high, self.cluster_low] == halves(identity.cluster)
            && self.to == identity.broker
    }
}

/// Splits a cluster id, since protobuf has no integers of 128 bits.
fn halves(cluster: u128) -> [u64; 2] {
    let [a, b, c, d, e, f, g, h, rest @ ..] = cluster.to_be_bytes();
    [u64::from_be_bytes([a, b, c, d, e, f, g, h]), u64::from_be_bytes(rest)]
}
