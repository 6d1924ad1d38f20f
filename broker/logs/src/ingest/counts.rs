//! What log ingest counts, besides the store's own figures.

use std::sync::atomic::{AtomicU64, Ordering};

/// Something that happened to entries or batches on their way in.
#[derive(Clone, Copy, Debug)]
pub enum LogIngestEvent {
    /// An agent's entry had an implausible timestamp, and got its arrival time.
    Restamped,
    /// An agent's entry was older than its stream's retention.
    TooOld,
    /// A label of an entry was stored as metadata.
    Demoted,
    /// A pushed entry was rejected.
    Rejected,
    /// A batch or request was malformed.
    Malformed,
    /// A batch or request has to be sent again.
    Deferred,
}

/// The totals since the start. They are only counts, so all orderings are `Relaxed`.
#[derive(Debug, Default)]
pub struct LogIngestCounts([AtomicU64; 6]);

impl LogIngestCounts {
    /// Returns the total before the addition.
    pub(crate) fn add(&self, event: LogIngestEvent, count: u64) -> u64 {
        self.0[event as usize].fetch_add(count, Ordering::Relaxed)
    }

    /// Returns how often an event has happened since the start.
    pub fn total(&self, event: LogIngestEvent) -> u64 {
        self.0[event as usize].load(Ordering::Relaxed)
    }
}
