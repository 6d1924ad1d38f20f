//! Replays the spool beside the live frames, on a stream of lower priority, paced by acknowledgements.
//!
//! ```text
//!  Welcome ── open a stream: Replay ── schemas, frames ── Ack ── released ── … ── empty: finished
//!                 ^                        |  the broker gives the stream up
//!                 +---- PAUSE -------------+  TRIES without an acknowledgement: the first frame goes
//! ```

use super::sent_schemas::mark_schema_sent;
use crate::schemas::SchemaTableState;
use crate::spool::{self, Spool, SpoolMark, SpooledItem};
use bytes::Bytes;
use std::collections::{HashSet, VecDeque};
use std::time::{Duration, Instant};
use strobe_wire::frame;
use strobe_wire::ids::{BootId, SchemaId};
use strobe_wire::link::{ConnId, QuicLink, ReceiveProgress, StreamId};
use strobe_wire::message::{ControlMessage, FrameWriter, IncomingMessage, MessageReader, encode};

/// The state of the replay stream.
#[derive(Debug, Default)]
pub(super) struct SpoolReplay {
    stream: Option<StreamId>,
    reader: MessageReader,
    frames: FrameWriter,
    chunks: VecDeque<Bytes>,
    sent: VecDeque<ReplayedFrame>,
    sent_bytes: usize,
    schemas: HashSet<SchemaId>,
    /// Acknowledgements whose frames are not released from the spool yet.
    acks: VecDeque<(BootId, u64)>,
    /// When to try again after the broker has ended the stream.
    paused: Option<Instant>,
    failures: u32,
    /// The rows without a schema that the uplink has not counted yet.
    pub(super) unsendable: u64,
}

#[derive(Clone, Copy, Debug)]
struct ReplayedFrame {
    mark: SpoolMark,
    bytes: usize,
}

impl SpoolReplay {
    /// Resets everything that belongs to the stream. The pause and the count of failures remain.
    pub(super) fn reset(&mut self) {
        let (paused, failures) = (self.paused, self.failures);
        *self = Self { paused, failures, ..Self::default() };
    }

    pub(super) fn is_on(&self, stream: StreamId) -> bool {
        self.stream == Some(stream)
    }

    /// Returns whether no replay is in progress.
    pub(super) fn is_idle(&self) -> bool {
        self.stream.is_none()
    }

    /// Reads acknowledgements.
    pub(super) fn read(&mut self, now: Instant, link: &mut QuicLink, conn: ConnId) {
        let Some(stream) = self.stream else { return };
        loop {
            let received = link.recv(conn, stream, &mut self.reader);
            while let Ok(Some(incoming)) = self.reader.pull() {
                if let IncomingMessage::Control(message) = incoming
                    && let ControlMessage::Ack { boot, seq } = *message
                {
                    // The spool is not at hand while events are handled, so `release` applies this later.
                    self.acks.push_back((BootId(boot), seq));
                }
            }

            match received {
                Ok(ReceiveProgress::More) => {}
                Ok(ReceiveProgress::Blocked) => return,
                Ok(ReceiveProgress::Finished) | Err(_) => return self.give_up(now, link, conn),
            }
        }
    }

    /// Resets the stream and pauses. The connection stays, so that live frames are not affected.
    fn give_up(&mut self, now: Instant, link: &mut QuicLink, conn: ConnId) {
        if let Some(stream) = self.stream {
            link.reset(conn, stream);
        }
        self.reset();
        self.failures += 1;
        self.paused = Some(now + PAUSE);
    }

    /// Releases acknowledged frames. Returns the highest acknowledged number of this boot, or 0.
    pub(super) fn release(&mut self, spool: &mut Spool, boot_here: BootId) -> u64 {
        let mut through = 0;
        while let Some((boot, seq)) = self.acks.pop_front() {
            // The stream is ordered, so an acknowledgement also covers the frames of earlier boots before
            // it.
            let covers = |sent: &ReplayedFrame| sent.mark.boot == boot && sent.mark.seq <= seq;
            let Some(last) = self.sent.iter().rposition(covers) else { continue };
            for sent in self.sent.drain(..=last) {
                self.sent_bytes = self.sent_bytes.saturating_sub(sent.bytes);
                spool.release(sent.mark);
            }
            if boot == boot_here {
                through = through.max(seq);
            }
            self.failures = 0;
        }
        through
    }

    /// Opens, feeds or finishes the stream, depending on what is left in the spool.
    pub(super) fn send(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        conn: ConnId,
        spool: &mut Spool,
        table: &SchemaTableState,
    ) {
        if spool.is_empty() {
            if let Some(stream) = self.stream.take() {
                link.finish(conn, stream);
                self.reset();
            }
            return;
        }

        if self.paused.is_some_and(|until| now < until) {
            return;
        }
        let stream = match self.stream {
            Some(stream) => stream,
            None => {
                let Some(stream) = link.open(conn) else { return };

                // A backlog must not delay live frames.
                link.yield_to_others(conn, stream);

                // What an earlier stream sent without acknowledgement is sent again.
                spool.rewind();

                // One frame that the broker always refuses must not block all the rest.
                if TRIES <= self.failures {
                    drop_first_frame(spool);
                    self.failures = 0;
                }
                self.chunks.push_back(encode(&ControlMessage::Replay));
                self.frames = FrameWriter::default();
                *self.stream.insert(stream)
            }
        };

        loop {
            self.fill(spool, table);
            if self.chunks.is_empty() {
                return;
            }
            match link.send(conn, stream, self.chunks.make_contiguous()) {
                Ok(0) => return,
                Ok(_) => self.chunks.retain(|chunk| !chunk.is_empty()),
                Err(_) => return self.give_up(now, link, conn),
            }
        }
    }

    fn fill(&mut self, spool: &mut Spool, table: &SchemaTableState) {
        // The bound ties the pace to the broker's acknowledgements, and limits what is held in memory.
        while self.sent_bytes < IN_FLIGHT_BYTES_MAX {
            let Some(next) = spool.next() else { return };
            let (schema, mut bytes, mark) = match next {
                SpooledItem::Schema(id, message) => {
                    // Every file has two copies of its schemas, and the broker needs only one.
                    if mark_schema_sent(&mut self.schemas, id) {
                        self.chunks.push_back(message);
                    }
                    continue;
                }
                SpooledItem::Frame { schema, bytes, mark } => (schema, bytes, mark),
            };

            if let Some(id) = schema
                && !self.schemas.contains(&id)
            {
                // The row is in memory, or the schema's record before it on disk is damaged.
                if let Some(message) = spool.schema(id).or_else(|| table.message(id)) {
                    self.chunks.push_back(message);
                    mark_schema_sent(&mut self.schemas, id);
                } else if let Ok(row) = frame::open(&bytes) {
                    // A loss frame takes its place, so that the gap has a reason.
                    self.unsendable += 1;
                    bytes = spool::no_schema(&row.header);
                }
            }

            let mut message = Vec::new();
            self.frames.put(&bytes, &mut message);

            // The broker holds a frame whole until it is stored, however short its delta was.
            let charged_bytes = message.len().max(bytes.len() / EXPANSION_MAX);
            self.sent.push_back(ReplayedFrame { mark, bytes: charged_bytes });
            self.sent_bytes += charged_bytes;
            self.chunks.push_back(message.into());
        }
    }
}

/// Drops the spool's first frame, which the broker has refused repeatedly.
fn drop_first_frame(spool: &mut Spool) {
    while let Some(next) = spool.next() {
        if let SpooledItem::Frame { mark, .. } = next {
            log::warn!("the broker rejected spooled frame {} of boot {}", mark.seq, mark.boot);
            return spool.release(mark);
        }
    }
}

/// What 10 Mbit/s carry during a round trip and a broker's commit, together 100 ms.
const IN_FLIGHT_BYTES_MAX: usize = 128 << 10;
const EXPANSION_MAX: usize = 8;
const PAUSE: Duration = Duration::from_secs(10);
const TRIES: u32 = 3;
