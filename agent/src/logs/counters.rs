//! The counters of one log input, which the agent reports as its own metrics.
//!
//! They publish no other data, so all accesses are `Relaxed`.

use super::source_status::SourceBoard;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// The counters and gauges of one input.
#[derive(Debug, Default)]
pub(crate) struct LogCounters {
    /// Entries that were queued, without gap markers. The sender counts them.
    pub(crate) entries: LogCounter,
    /// The bytes of their text. The sender counts them.
    pub(crate) bytes: LogCounter,
    /// Entries that were cut. The sender counts them.
    pub(crate) truncated: LogCounter,
    /// Gap markers. The sender counts them.
    pub(crate) gaps: LogCounter,
    /// Entries in batches that the broker refused. The uplink counts them.
    pub(crate) refused: LogCounter,
    /// Bytes that are known to be lost, for example of a file that was rotated away unread.
    pub(crate) lost_bytes: LogCounter,
    /// Records that are known to be lost, for example datagrams that overflowed.
    pub(crate) lost_records: LogCounter,
    /// NUL bytes that were skipped.
    pub(crate) skipped_bytes: LogCounter,
    /// Entries whose own timestamp was implausible.
    pub(crate) implausible_times: LogCounter,
    /// Failed reads, malformed frames and refused connections.
    pub(crate) errors: LogCounter,
    /// Gauge: files that are followed, or open connections.
    pub(crate) sources: LogCounter,
    /// Gauge: sources that are not read because they are unreadable, binary, hung or over a limit.
    pub(crate) skipped_sources: LogCounter,
    /// Gauge: bytes that were written but not read yet.
    pub(crate) unread_bytes: LogCounter,
    pub(crate) board: SourceBoard,
}

/// One counter or gauge.
#[derive(Debug, Default)]
pub(crate) struct LogCounter(AtomicU64);

impl LogCounters {
    /// Counts an error, and keeps its text for `strobe logs sources`.
    pub(crate) fn add_error(&self, why: impl std::fmt::Display) {
        self.errors.add(1);
        self.board.set_last_error(why.to_string());
    }
}

impl LogCounter {
    pub(crate) fn add(&self, count: u64) {
        self.0.fetch_add(count, Relaxed);
    }

    pub(crate) fn set(&self, value: u64) {
        self.0.store(value, Relaxed);
    }

    pub(crate) fn value(&self) -> u64 {
        self.0.load(Relaxed)
    }
}
