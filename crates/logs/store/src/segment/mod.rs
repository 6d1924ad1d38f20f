//! Segments: immutable files of blocks, with an index of their chunks.
//!
//! ```text
//! "SLS1" | blocks and pages of their filters | packed index | its length, u32 LE
//! ```
//!
//! The index has each block's length and CRC32C. Only a segment's summary stays in memory. Its index is read through
//! a bounded cache, and its file is open only during a read.

#![deny(clippy::indexing_slicing)]

pub(crate) mod cache;
mod chunk_codec;
pub(crate) mod filter_pages;
pub(crate) mod index;
pub(crate) mod pages;
pub(crate) mod reader;
pub(crate) mod writer;

pub(crate) const MAGIC: [u8; 4] = *b"SLS1";

/// Returns the encryption context that ties a block or an index to its place.
fn place_context(number: u64, offset: u64) -> [u8; 16] {
    (u128::from(number) << 64 | u128::from(offset)).to_le_bytes()
}
