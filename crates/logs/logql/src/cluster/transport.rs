//! How the engine reaches other brokers: with opaque bytes, over a transport that the broker provides.

use std::fmt;
use strobe_promql::Deadline;
use strobe_store::{NamedBroker, Note};

/// The other brokers of a cluster.
pub trait LogPeers {
    /// Returns them.
    fn members(&self) -> Vec<NamedBroker>;

    /// Returns the warnings for every answer, such as that the list of members may be incomplete.
    fn warnings(&self) -> Vec<Note>;

    /// Returns a warning for each loss of a broker's lines within a time range.
    fn losses(&self, _time_ns: &std::ops::Range<i64>) -> Vec<String> {
        Vec::new()
    }

    /// Returns a warning if this broker knows of lines within a time range that are stored twice.
    fn doubled_lines(&self, _time_ns: &std::ops::Range<i64>) -> Option<String> {
        None
    }

    /// Returns what this broker's own lines may lack, for the answers that it gives to the others.
    fn own_gap(&self) -> Option<String> {
        None
    }

    /// Sends the requests, calls `meanwhile` once, and returns one reply for each request.
    ///
    /// It waits until `timeout_ms` after the sending, or until the deadline fails. Replies that have arrived by
    /// then count.
    fn exchange(
        &self,
        requests: Vec<PeerMessage>,
        timeout_ms: u64,
        deadline: Deadline<'_>,
        meanwhile: &mut dyn FnMut(),
    ) -> Vec<PeerReply>;
}

/// A request for another broker's [`crate::LogEngine::answer_peer`].
#[derive(Debug)]
pub struct PeerMessage {
    /// The broker's id.
    pub broker: u64,
    /// The request.
    pub body: Vec<u8>,
}

/// What became of a [`PeerMessage`].
#[derive(Debug)]
pub struct PeerReply {
    /// The broker's id.
    pub broker: u64,
    /// Its answer, or a phrase that follows its name, such as "is not connected".
    pub body: Result<Vec<u8>, String>,
}

impl fmt::Debug for dyn LogPeers + '_ {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_list().entries(self.members()).finish()
    }
}
