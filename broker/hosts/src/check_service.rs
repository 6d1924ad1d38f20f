//! The way to the thread that discovers and checks machines, and what that thread has published.

use super::checks::{CheckOutcome, LookoutCounts};
use super::probes::{ProbeJob, ProbeResult};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex};
use strobe_broker_base::system::threads::lock;
use strobe_discovery::FoundMachine;

/// Sends messages to the check loop, and holds its latest counts.
#[derive(Debug)]
pub struct CheckService {
    messages: Sender<CheckMessage>,
    counts: Mutex<LookoutCounts>,
    /// Where the agents of checked machines without an address have last connected from, by name.
    pub(super) agent_addresses: Mutex<BTreeMap<String, IpAddr>>,
}

/// A message to the check loop.
#[derive(Debug)]
pub enum CheckMessage {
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
    /// The search for the series of a former leader or process has a result.
    SearchDone,
    /// An operator wants discovery to run now.
    DiscoverNow,
    /// The broker is stopping.
    Stop,
}

impl CheckService {
    /// Creates the service for the loop that receives `messages`.
    pub fn new(messages: Sender<CheckMessage>) -> Self {
        Self { messages, counts: Mutex::default(), agent_addresses: Mutex::default() }
    }

    /// Sends a message. Returns whether the loop is still there to receive it.
    pub fn send(&self, message: CheckMessage) -> bool {
        self.messages.send(message).is_ok()
    }

    /// Returns the address of a machine's agent, if DNS does not know the machine's name. Blocks on the resolver.
    pub(crate) fn address_in_place_of(&self, name: &str) -> Option<IpAddr> {
        // DNS comes first: an agent behind NAT has the address of its router.
        let address = lock(&self.agent_addresses).get(name).copied()?;
        strobe_wire::lookup::addresses(&format!("{name}:0")).is_err().then_some(address)
    }

    /// Returns the counts that the loop has last published.
    pub fn counts(&self) -> LookoutCounts {
        *lock(&self.counts)
    }

    pub(crate) fn publish_counts(&self, counts: LookoutCounts) {
        *lock(&self.counts) = counts;
    }
}
