//! The mirror's counters and progress, which the log's sender and the store's owner read.

use super::failure::TROUBLES;

/// What the mirror counts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct MirrorCounts {
    /// Segments that were written completely.
    pub segments: u64,
    /// Blocks that Redis acknowledged.
    pub blocks: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Rows that were added to the streams.
    pub rows: u64,
    /// Passes that failed, by [`super::RedisFailure`].
    pub failures: [u64; TROUBLES.len()],
    /// Redis has all raw segments up to this number.
    pub whole: u64,
    /// By the marks last read, Redis has every segment up to this number, including rollups and those from
    /// before it was attached. It is 0 while any is missing.
    pub complete_through: u64,
    /// Segments that are not whole in Redis.
    pub lag_segments: u64,
    /// From the first sample of the oldest of these until now.
    pub lag_ms: u64,
    /// Shards that a newer owner has written to.
    pub fenced_shards: u64,
    /// Segments that remain to be imported.
    pub import_left: u64,
    /// Segments that were imported since the start.
    pub import_done: u64,
    /// Whether the last pass succeeded.
    pub connected: bool,
    /// The store's owner sets this to start an import that was not wanted at first.
    pub import_wanted: bool,
}
