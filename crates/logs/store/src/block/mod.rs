//! Blocks: byte strings that hold a sequence of entries, grouped in chunks.
//!
//! ```text
//! format (1 byte) | section | section | …        section: length | frame of small values | further frames
//! ```
//!
//! [`BlockBuilder`] collects entries and writes one of two formats, [`plain`] or [`compact`]. [`BlockDecoder`] reads
//! both, and returns every byte of an entry as it was pushed. The formats are released: a change to how bytes are
//! *read* needs a new format byte, and the old readers stay. How the writer chooses among encodings may change freely.
//!
//! Compaction also makes [`filters`], which its segment stores apart from the block.
//!
//! A block has no checksum; the file around it does. Whatever the bytes are, reading does not panic, and its time and
//! memory are bounded by the constants in [`limits`].

mod builder;
mod compact;
mod decoder;
mod entries;
pub(crate) mod filters;
mod fuzz;
mod integers;
mod limits;
pub(crate) mod needles;
mod numbered_names;
mod numbers;
mod packing;
mod plain;
mod query;
pub(crate) mod search_keys;
mod section;
mod string_list;
#[cfg(test)]
mod tests;
mod words;

pub(crate) use builder::{BlockBuilder, BlockEncoding, FilteredBlock};
pub(crate) use compact::StringInterner;
pub(crate) use decoder::{BlockDecoder, BlockError, CompactBlock};
pub use fuzz::fuzz_block;
pub(crate) use limits::BLOCK_RAW_BYTES;
pub use query::EntryContent;
pub(crate) use query::{BlockEntry, BlockQuery, ClassQuery};
