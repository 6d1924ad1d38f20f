//! What every file in [`crate::kinds`] is built from: its entry, its commands' encoding, and access to its
//! records in the agreed state.

use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// All that the rest of the crate has to know about a kind.
pub(crate) struct AgreedKind {
    /// Identifies the kind's commands, and is the first byte of its keys.
    pub(crate) number: u8,
    /// `None` only for the kinds that every released version knows.
    pub(crate) feature: Option<ClusterFeature>,
    /// Decodes a command, applies it, and returns its outcome.
    pub(crate) apply: fn(&mut AgreedState, &Bytes) -> Result<u64, CommandRefusal>,
    /// Whether a standalone broker has such records too, and keeps them when it founds a cluster.
    pub(crate) is_kept_from_standalone: bool,
}

/// Something that every broker must support before it is first written to the replicated state.
#[derive(Clone, Copy, Debug)]
pub struct ClusterFeature {
    pub(crate) name: &'static str,
    pub(crate) is_in_use: fn(&AgreedState) -> bool,
}

/// A command of any kind, encoded as [`crate::ClusterNode::propose`] takes it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EncodedCommand {
    pub(crate) kind: u32,
    pub(crate) body: Bytes,
}

impl ClusterFeature {
    /// Returns the name that brokers report to each other, and that errors show. It never changes.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.name
    }

    /// Whether it has been written, which proves that all members supported it then.
    #[must_use]
    pub fn is_in_use(self, state: &AgreedState) -> bool {
        (self.is_in_use)(state)
    }
}

impl EncodedCommand {
    pub(crate) fn encode(kind: u8, message: &impl Message) -> Self {
        Self { kind: u32::from(kind), body: message.encode_to_vec().into() }
    }
}

pub(crate) fn key(kind: u8, rest: &[u8]) -> Vec<u8> {
    let mut key = Vec::with_capacity(1 + rest.len());
    key.push(kind);
    key.extend_from_slice(rest);
    key
}

pub(crate) fn load<M: Message + Default>(state: &AgreedState, key: &[u8]) -> Option<M> {
    M::decode(state.get(key)?).ok()
}

pub(crate) fn save(state: &mut AgreedState, key: Vec<u8>, record: &impl Message) {
    state.put(key, record.encode_to_vec());
}

/// Loads all records of a kind, in the order of their keys.
pub(crate) fn load_all<M: Message + Default>(state: &AgreedState, kind: u8) -> Vec<M> {
    state.scan(&[kind]).filter_map(|(_, value)| M::decode(value).ok()).collect()
}

pub(crate) fn decode_command<M: Message + Default>(body: &Bytes) -> Result<M, CommandRefusal> {
    M::decode(body.clone()).map_err(|_| CommandRefusal::Malformed)
}
