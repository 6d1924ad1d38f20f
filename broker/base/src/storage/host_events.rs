//! Facts about hosts that operators should know and that their series do not show: a host was renamed
//! because of a namesake, its clock is wrong, or why it is gone.
//!
//! Events are kept in memory only, and are recorded again when the host reconnects. Each host has at most
//! the newest event of each kind.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use strobe_wire::ids::HostId;

/// The events of all hosts that came to this broker.
#[derive(Debug, Default)]
pub struct HostEvents {
    hosts: Mutex<BTreeMap<HostId, Vec<HostEvent>>>,
}

/// Something that has happened to a host.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct HostEvent {
    /// One word: its kind.
    pub name: String,
    /// Its wall time.
    pub at_ms: i64,
    /// A sentence for people.
    pub text: String,
}

impl HostEvent {
    /// Creates the event of a host that was given another `instance` than it reports.
    pub fn namesake(instance: &str, at_ms: i64) -> Self {
        let text = format!(
            "another host has the same name: this host's series have instance={instance:?}"
        );
        Self { name: "namesake".to_owned(), at_ms, text }
    }

    /// Creates the event that says why a host's last connection ended.
    pub fn departure(text: &str, at_ms: i64) -> Self {
        Self { name: DEPARTURE.to_owned(), at_ms, text: text.to_owned() }
    }

    /// Whether it tells why a host is gone.
    pub fn is_departure(&self) -> bool {
        self.name == DEPARTURE
    }
}

/// The kind of event that only a host that is gone has.
pub const DEPARTURE: &str = "departure";
/// The event of an agent that has stopped cleanly.
pub const STOPPED: &str = "its agent was stopped";

impl HostEvents {
    /// Records an event in place of the last one of its kind, unless that has the same text.
    pub fn tell(&self, host: HostId, event: HostEvent) {
        let mut hosts = self.lock();
        let known = hosts.entry(host).or_default();
        if known.iter().any(|old| (&old.name, &old.text) == (&event.name, &event.text)) {
            return;
        }

        // Departures are not logged: a network failure would produce a line for every host.
        if !event.is_departure() {
            log::warn!("host {host}: {}", event.text);
        }

        known.retain(|old| old.name != event.name);
        known.push(event);
    }

    /// Removes a host's event of this kind, because it no longer applies.
    pub fn end(&self, host: HostId, name: &str) {
        if let Some(known) = self.lock().get_mut(&host) {
            known.retain(|old| old.name != name);
        }
    }

    /// Returns whether the host's agent has stopped cleanly.
    pub fn was_stopped(&self, host: HostId) -> bool {
        self.lock().get(&host).is_some_and(|all| all.iter().any(|it| it.text == STOPPED))
    }

    /// Returns the current events of all hosts.
    #[must_use]
    pub fn all(&self) -> BTreeMap<HostId, Vec<HostEvent>> {
        self.lock().clone()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<HostId, Vec<HostEvent>>> {
        self.hosts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
