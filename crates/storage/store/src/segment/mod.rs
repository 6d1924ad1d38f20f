//! A segment: an immutable file of many blocks, with what is needed to read them alone.
//!
//! ```text
//! chunk:   "SGC1", kind u32, length u32, CRC32C of kind, length and payload u32, payload
//! file:    sources and schemas before the blocks that use them, blocks (a rollup may be followed by its
//!          sample times), the footer
//! trailer: offset of the footer u64, CRC32C of it u32, "SGE1"
//! ```
//!
//! It is written under another name, synced and renamed, and then the directory is synced: a crash leaves
//! it whole or absent. If the footer is damaged, the chunks are scanned; intact blocks are kept and the
//! rest is reported.

pub(crate) mod check;
pub(crate) mod evicted;
mod format;
pub(crate) mod handover;
mod hard_links;
pub(crate) mod marks;
mod mirrored;
pub(crate) mod missing;
pub(crate) mod missing_list;
mod portable;
mod reader;
pub(crate) mod repeats;
pub(crate) mod sample_times;
pub(crate) mod schema_catalog;
pub(crate) mod schema_codec;
pub(crate) mod step_times;
pub(crate) mod stored_block;
pub(crate) mod stray_markers;
mod writer;

pub(crate) use format::{FooterEntry, RESTORED_CUT_MS, SegmentFooter, serialize};
pub(crate) use reader::{OpenSegment, Segment, SegmentWithFooter};
pub(crate) use writer::SegmentWriter;
