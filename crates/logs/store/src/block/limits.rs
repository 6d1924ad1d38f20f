//! The sizes of blocks. The maximums are part of the format: readers refuse more.

use strobe_wire::logs::{ENTRY_METADATA_BYTES_MAX, ENTRY_TEXT_BYTES_MAX, LogEntry};

#[inline]
pub(super) fn is_within_limits(entry: &LogEntry<'_>) -> bool {
    entry.text.len() <= ENTRY_TEXT_BYTES_MAX && entry.metadata.0.len() <= ENTRY_METADATA_BYTES_MAX
}

/// The size at which the store should end a compact block.
pub(crate) const BLOCK_RAW_BYTES: usize = 4 << 20;
/// The size that no block may exceed. It bounds the memory that reading a damaged block takes.
pub(crate) const BLOCK_RAW_BYTES_MAX: usize = 32 << 20;

/// What an entry or a chunk adds to the raw size, besides text and metadata.
pub(super) const ENTRY_OVERHEAD_BYTES: usize = 16;
/// The number of entries, or of chunks.
pub(super) const ENTRIES_MAX: usize = BLOCK_RAW_BYTES_MAX / ENTRY_OVERHEAD_BYTES;
/// The number of variables in all entries of a compact block. A block with more is written as a plain one.
pub(super) const VARIABLES_MAX: usize = 2 << 20;
/// The number of integers in one section. Entries need 5 each; a variable needs up to 4, and 2 in its template.
pub(super) const SECTION_INTEGERS_MAX: usize = 16 << 20;
