//! Delivers one request and waits for its reply. A request is a batch of consecutive runs of one source.

mod agent;
#[cfg(feature = "broker")]
pub(crate) mod broker;

use crate::encoder::{BATCH_VERSION, REQUEST_BYTES_MAX, RunExtent};
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

#[derive(Clone, Debug)]
pub(crate) enum Destination {
    Agent(PathBuf),
    #[cfg(feature = "broker")]
    Broker(broker::BrokerClient),
}

#[derive(Debug)]
pub(crate) struct PendingRequest {
    pub(crate) body: Vec<u8>,
    /// `None` while it is empty.
    pub(crate) extent: Option<RunExtent>,
}

/// The result of an attempt. The texts say what went wrong, and where.
#[derive(Debug)]
pub(crate) enum DeliveryReply {
    /// All records are on a broker's disk.
    Stored,
    /// They can never be stored.
    Refused(String),
    /// The destination has answered that they should be sent again.
    Deferred(String),
    /// There was no answer.
    Unreachable(String),
}

impl Destination {
    /// Blocks until there is a reply. It gives up some time after `is_closing` becomes true.
    pub(crate) fn deliver(&mut self, body: &[u8], is_closing: &AtomicBool) -> DeliveryReply {
        match self {
            Self::Agent(path) => agent::deliver(path, body, is_closing),
            #[cfg(feature = "broker")]
            Self::Broker(client) => client.deliver(body),
        }
    }

    /// Returns the time from one small request to the next. An HTTP request occupies a thread of the broker.
    pub(crate) fn pace(&self) -> Duration {
        match self {
            Self::Agent(_) => Duration::ZERO,
            #[cfg(feature = "broker")]
            Self::Broker(_) => Duration::from_millis(100),
        }
    }
}

impl PendingRequest {
    pub(crate) fn new() -> Self {
        Self { body: vec![BATCH_VERSION], extent: None }
    }

    /// Adds a run if it fits, and continues the previous one.
    pub(crate) fn try_add(&mut self, added: RunExtent, run: &[u8]) -> bool {
        let is_next =
            |so_far: RunExtent| so_far.source == added.source && so_far.end == added.start;
        if !self.extent.is_none_or(is_next) || self.body.len() + run.len() > REQUEST_BYTES_MAX {
            return false;
        }
        self.extent = Some(RunExtent { start: self.extent.unwrap_or(added).start, ..added });
        self.body.extend_from_slice(run);
        true
    }
}
