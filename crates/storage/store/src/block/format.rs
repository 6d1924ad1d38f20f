//! What the encoder and the decoder of blocks agree on. [`super`] shows the layout.

/// Whose samples a block holds, and at which resolution.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BlockMeta {
    pub(crate) source: u128,
    pub(crate) schema: u64,
    /// 0: raw samples.
    pub(crate) step_ms: u32,
}

/// The content of a region, or one column's share of it.
#[derive(Debug, Default)]
pub(crate) struct RegionContent {
    /// The part that is stored compressed by zstd, here uncompressed.
    pub(crate) bytes: Vec<u8>,
    /// Rice codes, which are stored as they are.
    pub(crate) bits: Vec<u8>,
}

/// Columns compressed together: what one read of a series has to decompress.
pub(crate) const GROUP_COLUMNS: usize = 16;
pub(crate) const MAGIC: [u8; 4] = *b"HB1\x02";
pub(crate) const HEADER_BYTES: usize = 64;
pub(crate) const DIRECTORY_ENTRY_BYTES: usize = 8;
/// Rows of one block: 10 min at 100 Hz, and room for late ones.
pub(crate) const ROWS_MAX: usize = 1 << 18;
