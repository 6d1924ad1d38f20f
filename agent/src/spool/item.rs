//! What a spool hands out to be sent, and the marks by which it is released.

use bytes::Bytes;
use strobe_journal::JournalPosition;
use strobe_wire::frame::{FrameHeader, FrameKind};
use strobe_wire::ids::{BootId, SchemaId};

/// Something from the spool that is to be sent.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SpooledItem {
    /// A schema, before the first row that uses it.
    Schema(SchemaId, Bytes),
    /// A frame.
    Frame {
        /// Its schema, if it has one.
        schema: Option<SchemaId>,
        /// The sealed frame.
        bytes: Bytes,
        /// What to pass to [`Spool::release`](super::Spool::release).
        mark: SpoolMark,
    },
}

/// Identifies a frame that [`Spool::next`](super::Spool::next) returned.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SpoolMark {
    /// Its boot.
    pub boot: BootId,
    /// Its number.
    pub seq: u64,
    pub(super) place: SpoolLocation,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SpoolLocation {
    DiskLosses,
    Disk(JournalPosition),
    MemoryLosses,
    Memory,
}

pub(super) fn schema_of(header: &FrameHeader) -> Option<SchemaId> {
    matches!(header.kind, FrameKind::Row | FrameKind::Burst).then_some(header.schema)
}
