//! The addresses of the other brokers. A name is resolved again whenever its broker cannot be reached.
//!
//! A name server may not answer for longer than an election takes, so each lookup has a thread. There is at most one
//! for each broker, and the previous addresses stay in use until a lookup succeeds.

use super::ShardMap;
use crate::system::threads::spawn;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::mpsc::{Receiver, TryRecvError, sync_channel};
use std::time::{Duration, Instant};
use strobe_wire::lookup;

/// The names and addresses of the other brokers, by id.
#[derive(Debug, Default)]
pub(super) struct PeerNames(BTreeMap<u64, PeerName>);

#[derive(Debug)]
struct PeerName {
    /// `HOST:PORT`.
    name: String,
    addresses: Vec<SocketAddr>,
    /// Whether the name is an IP address, which needs no lookup.
    is_literal: bool,
    was_unreachable: bool,
    lookup: Option<Receiver<Vec<SocketAddr>>>,
    looked_up_at: Option<Instant>,
}

impl PeerNames {
    /// Replaces the list of brokers. Those whose name is unchanged keep their addresses.
    pub(super) fn set(&mut self, map: &ShardMap) {
        let mut known = std::mem::take(&mut self.0);
        for (id, name) in map.addresses.iter().filter(|(id, _)| *id != map.me) {
            let kept = known.remove(id).filter(|peer| peer.name == *name);
            self.0.insert(*id, kept.unwrap_or_else(|| PeerName::new(name)));
        }
    }

    pub(super) fn addresses(&self) -> impl Iterator<Item = (u64, SocketAddr)> {
        self.0.iter().flat_map(|(id, peer)| peer.addresses.iter().map(|address| (*id, *address)))
    }

    pub(super) fn on_unreachable(&mut self, id: u64) {
        self.0.entry(id).and_modify(|peer| peer.was_unreachable = true);
    }

    /// Starts the lookups that are due, and takes the finished ones. Returns whether an address has changed.
    pub(super) fn poll(&mut self, now: Instant) -> bool {
        let mut has_changed = false;
        for peer in self.0.values_mut().filter(|peer| !peer.is_literal) {
            has_changed |= peer.finish_lookup();
            peer.start_lookup(now);
        }
        has_changed
    }
}

impl PeerName {
    fn new(name: &str) -> Self {
        let literal = name.parse::<SocketAddr>().ok();
        Self {
            name: name.to_owned(),
            addresses: literal.into_iter().collect(),
            is_literal: literal.is_some(),
            was_unreachable: false,
            lookup: None,
            looked_up_at: None,
        }
    }

    fn start_lookup(&mut self, now: Instant) {
        let is_needed = self.was_unreachable || self.addresses.is_empty();
        let is_too_soon = self.looked_up_at.is_some_and(|last| now < last + LOOKUP_PAUSE);
        if !is_needed || is_too_soon || self.lookup.is_some() {
            return;
        }
        self.was_unreachable = false;
        self.looked_up_at = Some(now);

        let (sender, result) = sync_channel(1);
        let name = self.name.clone();
        let thread = spawn("strobe-resolve", move || match lookup::addresses(&name) {
            Ok(addresses) => drop(sender.send(addresses)),
            Err(why) => log::debug!("cannot resolve a broker's name: {why}"),
        });
        self.lookup = thread.is_ok().then_some(result);
    }

    fn finish_lookup(&mut self) -> bool {
        let Some(lookup) = self.lookup.take() else { return false };
        match lookup.try_recv() {
            Ok(found) => return std::mem::replace(&mut self.addresses, found) != self.addresses,
            Err(TryRecvError::Empty) => self.lookup = Some(lookup),
            Err(TryRecvError::Disconnected) => {}
        }
        false
    }
}

const LOOKUP_PAUSE: Duration = Duration::from_secs(2);
