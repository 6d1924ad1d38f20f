//! What the store counts about itself.

use strobe_formats::remote_write::RefusalReason;

/// What the store counts about itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct StoreCounts {
    /// Samples made visible since start.
    pub samples: u64,
    /// Commits since start.
    pub commits: u64,
    /// Blocks sealed since start.
    pub blocks_sealed: u64,
    /// Segment files removed by age.
    pub segments_expired: u64,
    /// Segment files removed by the size cap.
    pub segments_capped: u64,
    /// Blocks that could not be read because a checksum differed.
    pub blocks_corrupt: u64,
    /// Bytes of all segment files.
    pub segment_bytes: u64,
    /// Bytes of the WAL.
    pub wal_bytes: u64,
    /// Bytes of unsealed rows in memory.
    pub head_bytes: u64,
    /// Samples of remote-write that were not stored.
    pub samples_refused: u64,
    /// Refused samples by reason, in the order of [`RefusalReason::ALL`].
    pub writes_refused: [u64; RefusalReason::ALL.len()],
    /// Column groups that were found in the block cache.
    pub groups_found: u64,
    /// Column groups that had to be read and decompressed.
    pub groups_read: u64,
}

/// How many segments a store has, and which is the newest.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentSummary {
    /// The highest segment number, or 0 without segments.
    pub newest: u64,
    /// The number of segments, rollups included.
    pub count: usize,
}
