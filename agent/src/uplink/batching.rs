//! Sends the frames of many ticks together, and compressed, for `agent.send_interval`.
//!
//! ```text
//! ring ──▶ held ──┬─ compressed at once ── sent when due ── acknowledged: dropped
//!                 └─ the connection ends: spooled
//! ```
//!
//! The ring has room for only seconds, so frames leave it before they are acknowledged. When they reach
//! [`HELD_BYTES_MAX`], the ring fills as with a slow broker.

use super::held::HELD_BYTES_MAX;
use super::sent_schemas::mark_schema_sent;
use super::{UnackedFrame, Uplink, UplinkState};
use crate::ring::RingReader;
use crate::schemas::SchemaTableState;
use crate::spool::{self, HeldFrame};
use std::time::{Duration, Instant};
use strobe_wire::frame::FrameKind;

/// The batch that is being made, and when it is sent.
#[derive(Debug, Default)]
pub(super) struct FrameBatches {
    /// `None` if every frame is sent at once.
    interval: Option<Duration>,
    /// When the next batch is sent. `None` unless this connection has batches.
    due: Option<Instant>,
    is_stopping: bool,
    /// The messages that wait for the next batch.
    encoded: Vec<u8>,
    /// The last frame in them, and how long the frames are.
    unsent_seq: Option<u64>,
    unsent_bytes: usize,
}

impl FrameBatches {
    pub(super) fn is_active(&self) -> bool {
        self.due.is_some()
    }

    pub(super) fn forget_connection(&mut self) {
        self.due = None;
        self.encoded = Vec::new();
        self.unsent_seq = None;
        self.unsent_bytes = 0;
    }
}

impl Uplink {
    /// Makes future connections send only so often. The agent needs a spool for that.
    pub(crate) fn set_send_interval(&mut self, interval: Option<Duration>) {
        self.batches.interval = interval;
    }

    /// Sends what is held, and all that follows, at once.
    pub(crate) fn stop_holding(&mut self) {
        self.batches.is_stopping = true;
    }

    /// Has frames sent or spooled at once, for as long as somebody waits for them.
    pub(crate) fn set_awaited(&mut self, is_awaited: bool) {
        self.is_awaited = is_awaited;
    }

    /// Begins the batches of a session, if they are wanted.
    pub(super) fn begin_batches(&mut self, now: Instant) {
        if self.batches.interval.is_none() {
            return;
        }
        self.frames.announce_batches(&mut self.batches.encoded);
        self.batches.due = Some(now);
    }

    /// Takes all frames from the ring, and queues them if that is due.
    pub(super) fn fill_batch(
        &mut self,
        now: Instant,
        ring: &mut RingReader,
        table: &SchemaTableState,
    ) {
        let mut is_urgent = self.batches.is_stopping || self.is_awaited;
        ring.settle();
        self.hold_unread(ring, table);

        // The broker has stored these, but their acknowledgement was lost with the last connection.
        self.held.acknowledge(self.stored_seq);
        while let Some(frame) = self.held.take() {
            // Somebody may be waiting for a burst.
            is_urgent |= frame.header.kind == FrameKind::Burst;
            self.add_to_batch(&frame, table);
        }

        let batches = &mut self.batches;
        let is_due = batches.due.is_some_and(|due| due <= now + TICK_JITTER);
        if (is_due || is_urgent || batches.unsent_bytes >= HELD_BYTES_MAX / 2)
            && let Some(seq) = batches.unsent_seq.take()
        {
            self.frames.end_batch(&mut batches.encoded);
            self.chunks.push_back(std::mem::take(&mut batches.encoded).into());
            batches.unsent_bytes = 0;
            batches.due = batches.interval.map(|interval| now + interval);
            self.await_acknowledgement(UnackedFrame { seq, ticket: None, at: now });
        }
    }

    fn add_to_batch(&mut self, frame: &HeldFrame, table: &SchemaTableState) {
        let (HeldFrame { header, bytes }, batches) = (frame, &mut self.batches);
        batches.unsent_seq = Some(header.seq.0);
        batches.unsent_bytes += bytes.len();

        if matches!(header.kind, FrameKind::Row | FrameKind::Burst) {
            let id = header.schema;
            let Some(message) = self.held.schema(id, table) else {
                // A loss frame takes its place, because the broker never acknowledges frames after a gap.
                self.status.unsendable += 1;
                return self.frames.put_batched(&spool::no_schema(header), &mut batches.encoded);
            };
            if mark_schema_sent(&mut self.schemas_sent, id) {
                self.frames.end_batch(&mut batches.encoded);
                batches.encoded.extend_from_slice(&message);
            }
        }
        self.frames.put_batched(bytes, &mut batches.encoded);
        self.status.frames_sent += 1;
    }

    pub(super) fn await_acknowledgement(&mut self, sent: UnackedFrame) {
        // The wait for an acknowledgement begins with something to acknowledge.
        if self.unacknowledged.is_empty()
            && let UplinkState::Streaming { progress, .. } = &mut self.state
        {
            *progress = sent.at;
        }
        self.unacknowledged.push_back(sent);
    }
}

/// A tick that comes so much before a batch is due sends it.
const TICK_JITTER: Duration = Duration::from_millis(50);
