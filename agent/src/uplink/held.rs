//! Frames that have left the ring before they were acknowledged.
//!
//! They are newer than those in the spool, and older than those in the ring. When the connection ends, they are spooled.

use crate::schemas::SchemaTableState;
use crate::spool::{HeldFrame, Spool};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use strobe_wire::frame::{FrameHeader, FrameKind};
use strobe_wire::ids::SchemaId;

#[derive(Debug, Default)]
pub(super) struct HeldFrames {
    frames: VecDeque<HeldFrame>,
    bytes: usize,
    /// How many of the oldest this connection has taken.
    taken: usize,
    /// Those of the held rows. The table may forget them once their rows have left the ring.
    schemas: BTreeMap<SchemaId, Bytes>,
}

impl HeldFrames {
    pub(super) fn is_full(&self) -> bool {
        HELD_BYTES_MAX <= self.bytes
    }

    /// Copies a frame. Frames must come in order.
    pub(super) fn push(&mut self, header: FrameHeader, bytes: &[u8], table: &SchemaTableState) {
        if matches!(header.kind, FrameKind::Row | FrameKind::Burst)
            && let Some(message) = self.schema(header.schema, table)
        {
            self.schemas.insert(header.schema, message);
        }
        self.bytes += bytes.len();
        self.frames.push_back(HeldFrame { header, bytes: Bytes::copy_from_slice(bytes) });
    }

    /// Returns the oldest frame that this connection has not taken yet.
    pub(super) fn take(&mut self) -> Option<HeldFrame> {
        let frame = self.frames.get(self.taken)?.clone();
        self.taken += 1;
        Some(frame)
    }

    /// Notes that the frames up to `seq` were sent while they were still in the ring.
    pub(super) fn mark_taken(&mut self, seq: u64) {
        let count = self.frames.partition_point(|frame| frame.header.seq.0 <= seq);
        self.taken = self.taken.max(count);
    }

    pub(super) fn rewind(&mut self) {
        self.taken = 0;
    }

    pub(super) fn schema(&self, id: SchemaId, table: &SchemaTableState) -> Option<Bytes> {
        self.schemas.get(&id).cloned().or_else(|| table.message(id))
    }

    pub(super) fn acknowledge(&mut self, seq: u64) {
        while let Some(frame) = self.frames.pop_front_if(|frame| frame.header.seq.0 <= seq) {
            self.bytes -= frame.bytes.len();
            self.taken = self.taken.saturating_sub(1);
        }
        if self.frames.is_empty() || self.schemas.len() > SCHEMAS_MAX {
            self.schemas.retain(|id, _| self.frames.iter().any(|frame| frame.header.schema == *id));
        }
    }

    pub(super) fn move_to(&mut self, spool: &mut Spool) {
        let Self { frames, schemas, .. } = std::mem::take(self);
        for frame in frames {
            spool.put_with(&frame.bytes, &|id| schemas.get(&id).cloned());
        }
    }
}

/// A batch is sent early at half of this, which a host with about 2,000 series reaches in a minute.
pub(super) const HELD_BYTES_MAX: usize = 2 << 20;
/// With more, those that no held row needs are dropped.
const SCHEMAS_MAX: usize = 512;
