//! HB1: the samples of one source and one schema, columns in groups of 16.
//!
//! ```text
//!  0 magic "HB1\2"   4     40 rows             4     (the longest column's samples)
//!  4 flags           4     44 columns          4     1: every column has its own times
//!  8 source         16     48 first time, ms   8
//! 24 schema          8     56 last time, ms    8
//! 32 step, ms        4     64 directory: a region each: length u32, CRC32C u32
//! 36 regions         4
//!    then the CRC32C of all before, then the regions, one behind the other:
//!    0 times (delta of delta), 1 validity, 2.. groups
//! region: raw length << 1 | packed? varint, (packed length varint,) bytes (a zstd frame), bits
//! group:  of each column: bytes varint, bits varint; the columns' bytes. Their bits stand behind.
//! ```
//!
//! [`codec`] describes a column's bytes. A block depends on nothing but its rows. It has no sums or
//! extremes of columns: they would take a tenth of it, and no query uses them.

pub(crate) mod codec;
mod decode;
pub(crate) mod encode;
mod format;
mod gathered;
mod lifetimes;
mod predict;
mod rice;
mod rows;
#[cfg_attr(
    target_arch = "x86_64",
    expect(unsafe_code, reason = "a function for newer processors may be called only on those")
)]
mod wide;

pub(crate) use decode::{Block, BlockData, ColumnGroup, DecodedGroup, decompress};
pub(crate) use format::{BlockMeta, GROUP_COLUMNS, ROWS_MAX};
pub(crate) use gathered::GatheredSeries;
pub(crate) use lifetimes::ColumnLifetimes;
pub(crate) use predict::{unzigzag, zigzag};
pub(crate) use rows::{RowTable, Sample, TimedColumn, keep_first_of_each_time};

/// Something that is decoded from a block, and kept in a cache.
pub(crate) trait CachedBytes {
    /// Estimates its size in memory, with the cache's entry.
    fn bytes(&self) -> usize;
}
