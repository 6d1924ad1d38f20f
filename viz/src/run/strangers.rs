//! Keeps connections and memory for those who have signed in, by closing the connections of those who have not.
//!
//! An open listener has no strangers, so nothing is closed there.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::net::IpAddr;

use super::EventLoop;
use crate::client::ClientConnection;
use crate::counters::VizCounters;

struct StrangerSlot<'a> {
    slot: usize,
    client: &'a ClientConnection,
}

impl EventLoop {
    /// Closes one stranger's connection, if there is one, to make room for a new client.
    pub(super) fn free_connection(&mut self) {
        // Everybody is a stranger at first. Taking the oldest connection of the busiest source lets a newcomer
        // finish signing in while another source floods.
        let mut counts: HashMap<IpAddr, usize> = HashMap::new();
        for stranger in self.strangers() {
            *counts.entry(stranger.client.source()).or_default() += 1;
        }

        let chosen = self.strangers().max_by_key(|StrangerSlot { client, .. }| {
            (counts.get(&client.source()), Reverse(client.number))
        });
        if let Some(StrangerSlot { slot, .. }) = chosen {
            self.evict(slot);
        }
    }

    /// Closes the strangers who leave the most unread, until all of them together are within their share.
    pub(super) fn limit_strangers_memory(&mut self) {
        // Otherwise, asking for the dashboard's files and never reading them would stop all responses.
        let share = self.config.memory_bytes_max / STRANGERS_MEMORY_DIVISOR;
        let unsent = |stranger: &StrangerSlot<'_>| stranger.client.unsent();

        while share < self.held.buffered
            && share < self.strangers().map(|stranger| unsent(&stranger)).sum()
        {
            let Some(StrangerSlot { slot, .. }) = self.strangers().max_by_key(unsent) else {
                return;
            };
            self.evict(slot);
        }
    }

    fn strangers(&self) -> impl Iterator<Item = StrangerSlot<'_>> {
        self.clients.iter().enumerate().filter_map(|(slot, client)| {
            Some(StrangerSlot {
                slot,
                client: client.as_ref().filter(|client| client.is_stranger)?,
            })
        })
    }

    fn evict(&mut self, slot: usize) {
        VizCounters::increment(&self.counters.strangers_closed);
        self.close(slot);
    }
}

/// Strangers may use a quarter of the memory budget.
const STRANGERS_MEMORY_DIVISOR: usize = 4;
