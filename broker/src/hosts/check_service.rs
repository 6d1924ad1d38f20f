//! The way to the thread that discovers and checks machines, and what that thread has published.

use super::checks::{CheckOutcome, LookoutCounts};
use super::probes::{ProbeJob, ProbeResult};
use crate::system::threads::lock;
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex};
use strobe_discovery::FoundMachine;

/// Sends messages to the check loop, and holds its latest counts.
#[derive(Debug)]
pub(crate) struct CheckService {
    messages: Sender<CheckMessage>,
    counts: Mutex<LookoutCounts>,
}

/// A message to the check loop.
#[derive(Debug)]
pub(crate) enum CheckMessage {
    /// A worker has finished a check. With a status, the check has seen only that redirect.
    Checked(CheckOutcome, Option<u16>),
    /// A probe has ended.
    Probed(Arc<ProbeJob>, Box<ProbeResult>),
    /// The named method of discovery has found these machines.
    Found(&'static str, Vec<FoundMachine>),
    /// Every method of discovery has been tried.
    DiscoveryDone,
    /// The agreed list of machines has changed.
    TargetsChanged,
    /// An operator wants discovery to run now.
    DiscoverNow,
    /// The broker is stopping.
    Stop,
}

impl CheckService {
    pub(crate) fn new(messages: Sender<CheckMessage>) -> Self {
        Self { messages, counts: Mutex::default() }
    }

    /// Sends a message. Returns whether the loop is still there to receive it.
    pub(crate) fn send(&self, message: CheckMessage) -> bool {
        self.messages.send(message).is_ok()
    }

    pub(crate) fn counts(&self) -> LookoutCounts {
        *lock(&self.counts)
    }

    pub(crate) fn publish_counts(&self, counts: LookoutCounts) {
        *lock(&self.counts) = counts;
    }
}
