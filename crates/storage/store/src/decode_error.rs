//! Why stored or received bytes cannot be decoded.

use std::io;

/// What is wrong with a block, a page of another broker, or a record of the WAL. The caller adds where it is.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    /// The bytes cannot be read or decompressed.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// They end too soon.
    #[error("truncated")]
    Truncated,
    /// They contradict their format.
    #[error("{0}")]
    Malformed(&'static str),
    /// A text is not UTF-8.
    #[error(transparent)]
    Text(#[from] std::string::FromUtf8Error),
    /// A count or a length does not fit into memory.
    #[error(transparent)]
    Length(#[from] std::num::TryFromIntError),
    /// The JSON in a page is malformed.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    /// The checksum of a block's header does not match.
    #[error("header CRC32C mismatch")]
    HeaderChecksum,
    /// The checksum of this part of a block does not match.
    #[error("part {0}: CRC32C mismatch")]
    PartChecksum(usize),
    /// This part of a block has another size than its header says.
    #[error("part {0}: invalid size")]
    PartSize(usize),
    /// A later version has written this column.
    #[error("column codec {codec}.{scale} is not supported by this version")]
    UnknownCodec {
        /// The codec's number.
        codec: u8,
        /// Its variant.
        scale: u8,
    },
    /// A page has a version that this broker does not read.
    #[error("its page has format version {found}, but this broker supports {oldest} to {newest}")]
    PageVersion {
        /// The page's.
        found: u8,
        /// The oldest that is read.
        oldest: u8,
        /// The newest.
        newest: u8,
    },
    /// The pages of one selection are more than this many bytes together.
    #[error("received more than {} MiB from other brokers", .0 >> 20)]
    PagesTooLarge(usize),
    /// This many samples refer to names in a record that is lost.
    #[error("the names of {0} samples are missing")]
    NamesMissing(u64),
    /// A block is intact, but not the one that was asked for.
    #[error("it belongs to another host or section")]
    WrongBlock,
}
