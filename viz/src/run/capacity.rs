//! Shares out connections and their memory, so that many senders of logs and samples leave room for readers.

use super::EventLoop;
use crate::client::{ClientConnection, HeldBytes};
use crate::counters::VizCounters;
use hugepage_config::available;

impl EventLoop {
    /// Frees a connection at the limit, if one can be spared.
    pub(super) fn make_room(&mut self) {
        let reserved = self.config.connections_max.div_ceil(4).min(READER_CONNECTIONS);
        if self.close_a_sender(self.config.connections_max - reserved) {
            return;
        }
        let free = self.free_slots.len();
        self.free_connection();
        if self.free_slots.len() == free {
            self.close_a_sender(0);
        }
    }

    /// Closes a sender's connection if senders have more than `share`. Returns whether it has.
    fn close_a_sender(&mut self, share: usize) -> bool {
        let senders = || {
            self.clients.iter().enumerate().filter_map(|(slot, client)| {
                Some((slot, client.as_ref().filter(|it| it.is_sender)?))
            })
        };
        if senders().count() <= share {
            return false;
        }

        // An idle one loses nothing. Another sends its request again, so that must not have reached a worker.
        let unharmed = senders()
            .filter(|(slot, client)| client.unsent() == 0 && self.requests.caller(*slot).is_none());
        let Some((slot, _)) =
            unharmed.min_by_key(|(_, client)| (!client.http.is_idle(), client.last_read_ms))
        else {
            return false;
        };
        VizCounters::increment(&self.counters.over_limit);
        self.close(slot);
        true
    }

    /// Brings the totals up to date with one connection. Adding up all of them at each request would be too slow.
    pub(super) fn recount(&mut self, slot: usize) {
        let Some(Some(client)) = self.clients.get_mut(slot) else { return };
        let held = client.held_bytes();
        self.held.replace(std::mem::replace(&mut client.counted, held), held);
    }

    /// Whether a connection holds a large unfinished request head, while all of them together hold too much.
    pub(super) fn is_over_head_budget(&self, client: &ClientConnection) -> bool {
        self.held.unparsed > UNPARSED_BYTES_MAX && client.counted.unparsed > SMALL_HEAD_BYTES
    }
}

impl HeldBytes {
    pub(super) fn replace(&mut self, old: Self, new: Self) {
        self.buffered = self.buffered - old.buffered + new.buffered;
        self.unparsed = self.unparsed - old.unparsed + new.unparsed;
    }
}

/// Lowers a limit on connections to what the open files and the memory allow.
pub(super) fn possible_connections(wanted: usize) -> usize {
    let possible = available::connections().max(READER_CONNECTIONS);
    if possible < wanted {
        log::info!(
            "the limits on open files and memory allow {possible} HTTP connections, fewer than viz.connections_max"
        );
    }
    wanted.min(possible)
}

const READER_CONNECTIONS: usize = 512;
const UNPARSED_BYTES_MAX: usize = 64 << 20;
const SMALL_HEAD_BYTES: usize = 8 << 10;
