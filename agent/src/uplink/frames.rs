//! Sends frames from the ring, and releases them when they are acknowledged.

use super::sent_schemas::mark_schema_sent;
use super::{UnackedFrame, Uplink, UplinkState};
use crate::ring::RingReader;
use crate::schemas::SchemaTableState;
use crate::spool;
use std::time::Instant;
use strobe_wire::frame::{self, FrameKind};
use strobe_wire::link::QuicLink;

impl Uplink {
    /// Sends what is in the ring, as far as QUIC takes it.
    pub fn pump(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        ring: &mut RingReader,
        table: &SchemaTableState,
    ) {
        let (UplinkState::Greeting { conn, stream, .. }
        | UplinkState::Streaming { conn, stream, .. }) = self.state
        else {
            // Even without a connection, the slots that were released must be freed.
            ring.settle();
            return;
        };

        loop {
            // Frames wait for `Welcome`, which says which of them the broker already has.
            match self.state {
                UplinkState::Streaming { .. } if self.batches.is_active() => {
                    self.fill_batch(now, ring, table);
                }
                UplinkState::Streaming { .. } => self.fill(now, ring, table),
                _ => ring.settle(),
            }
            if self.chunks.is_empty() {
                return;
            }

            // `send` empties the chunks that QUIC has taken.
            match link.send(conn, stream, self.chunks.make_contiguous()) {
                Ok(0) => return,
                Ok(_) => self.chunks.retain(|chunk| !chunk.is_empty()),
                Err(error) => {
                    return self.hang_up(now, link, ring, conn, &error.to_string());
                }
            }
        }
    }

    pub(super) fn acknowledge(&mut self, ring: &mut RingReader, seq: u64) {
        // Acknowledgements are cumulative, so one release covers all of them.
        let mut through = None;
        while let Some(sent) = self.unacknowledged.front().filter(|sent| sent.seq <= seq) {
            through = sent.ticket;
            self.unacknowledged.pop_front();
        }
        if let Some(ticket) = through {
            ring.release(ticket);
        }
        self.held.acknowledge(seq);
        self.status.acknowledged_seq = self.status.acknowledged_seq.max(seq);
    }

    /// Takes held frames and then those of the ring, and queues their messages as one chunk.
    fn fill(&mut self, now: Instant, ring: &mut RingReader, table: &SchemaTableState) {
        ring.settle();
        let mut chunk = Vec::new();
        while self.chunks.is_empty() && chunk.len() < CHUNK_BYTES {
            let held = self.held.take().map(|frame| (frame.bytes, None));
            let of_ring = || ring.next().map(|slot| (slot.bytes(), Some(slot.ticket())));
            let Some((bytes, ticket)) = held.or_else(of_ring) else { break };
            let header = frame::open(&bytes).map(|frame| frame.header);
            let Ok(header) = header else {
                self.status.unsendable += 1;

                // With number 0, its slot is released by whichever acknowledgement reaches it.
                self.unacknowledged.push_back(UnackedFrame { seq: 0, ticket, at: now });
                continue;
            };

            self.await_acknowledgement(UnackedFrame { seq: header.seq.0, ticket, at: now });

            // The broker stored this frame, but its acknowledgement was lost with the last connection.
            if header.seq.0 <= self.stored_seq {
                self.acknowledge(ring, self.stored_seq);
                continue;
            }

            let has_schema = matches!(header.kind, FrameKind::Row | FrameKind::Burst);
            if has_schema && !self.schemas_sent.contains(&header.schema) {
                let Some(message) = self.held.schema(header.schema, table) else {
                    // Send a loss frame instead, because the broker never acknowledges frames after a gap.
                    self.status.unsendable += 1;
                    self.frames.put(&spool::no_schema(&header), &mut chunk);
                    continue;
                };
                chunk.extend_from_slice(&message);
                mark_schema_sent(&mut self.schemas_sent, header.schema);
            }

            chunk.reserve(bytes.len());
            self.frames.put(&bytes, &mut chunk);
            self.status.frames_sent += 1;
        }
        self.chunks.extend((!chunk.is_empty()).then(|| chunk.into()));
    }
}

const CHUNK_BYTES: usize = 16 << 10;
