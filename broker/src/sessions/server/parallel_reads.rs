//! Lets helper threads read agents' live streams, restore their frames and check them.
//!
//! A helper borrows a connection and its stream's reader. It takes only the frames at the front of the stream. The
//! loop then accepts those as usual, and reads whatever else the stream has: a control message, a backlog or its end.

use super::SessionServer;
use crate::sessions::stream::{StreamAddress, StreamRole};
use std::time::Instant;
use strobe_wire::frame::{FrameError, SharedFrame};
use strobe_wire::helper_threads::HelperThreads;
use strobe_wire::link::{LentConnection, ReceiveProgress};
use strobe_wire::message::{MessageError, MessageReader};

/// The streams that one thread reads.
#[derive(Default)]
struct ReadPart {
    streams: Vec<LentStream>,
    /// In the order of `streams`.
    frames: Vec<Result<SharedFrame, FrameError>>,
}

struct LentStream {
    address: StreamAddress,
    connection: LentConnection,
    reader: MessageReader,
    frame_count: usize,
    /// `Ok(true)` if the stream has nothing more for now.
    is_drained: Result<bool, MessageError>,
}

impl SessionServer {
    /// Reads what it can of the readable streams, and leaves the others in their queue.
    pub(super) fn read_with_helpers(&mut self, helpers: &HelperThreads, now: Instant, now_ms: i64) {
        let mut unseen = self.connections.readable_count();
        loop {
            let count = unseen.min(ROUND_STREAMS_MAX);
            let part_count = helpers.part_count(count, PART_STREAMS_MIN);
            if part_count == 1 || self.pipeline.is_full() {
                return;
            }
            unseen -= count;

            let mut parts = Vec::from_iter((0..part_count).map(|_| ReadPart::default()));
            for place in 0..count {
                let Some(address) = self.connections.next_readable() else { break };
                match self.lend_stream(address) {
                    Some(stream) => parts[place % part_count].streams.push(stream),
                    None => self.connections.mark_readable(address),
                }
            }

            parts.retain(|part| !part.streams.is_empty());
            for part in helpers.run(parts, ReadPart::read) {
                let mut frames = part.frames.into_iter();
                for stream in part.streams {
                    let own = frames.by_ref().take(stream.frame_count);
                    self.accept_frames(stream, own, now, now_ms);
                }
            }
        }
    }

    /// Returns `None` unless the stream is an agent's live one, and may be read now.
    fn lend_stream(&mut self, address: StreamAddress) -> Option<LentStream> {
        if self.pending_acks.blocks(&self.connections, address)
            || self.router.is_leaving(&self.connections, address)
        {
            return None;
        }
        let stream = self.connections.stream_mut(address).ok()?;

        // A helper may leave frames in the reader, and under backpressure those must not pile up.
        if !matches!(stream.role, StreamRole::Agent(_)) || !stream.reader.is_empty() {
            return None;
        }

        // A connection is lent only once, so accepting its frames can close no other stream that is lent.
        let connection = self.link.lend(address.conn)?;
        let reader = std::mem::take(&mut stream.reader);
        Some(LentStream { address, connection, reader, frame_count: 0, is_drained: Ok(false) })
    }

    /// Takes a stream back, and uses up `frames` even if one of them is refused.
    fn accept_frames(
        &mut self,
        lent: LentStream,
        frames: impl Iterator<Item = Result<SharedFrame, FrameError>>,
        now: Instant,
        now_ms: i64,
    ) {
        let LentStream { address, connection, reader, is_drained, .. } = lent;
        self.link.take_back(connection);
        let Ok(stream) = self.connections.stream_mut(address) else {
            return frames.for_each(drop);
        };
        stream.reader = reader;

        let mut accepted = Ok(());
        for frame in frames {
            accepted = accepted
                .and_then(|()| self.agents.on_frame(&mut self.pipeline, stream, frame, now_ms));
        }
        match accepted.and_then(|()| Ok(is_drained?)) {
            Ok(true) => {}
            Ok(false) => self.connections.mark_readable(address),
            Err(why) => self.on_bad_message(address, &why.to_string(), now),
        }
    }
}

impl ReadPart {
    fn read(&mut self) {
        for stream in &mut self.streams {
            let first = self.frames.len();
            stream.is_drained = stream.read(&mut self.frames);
            stream.frame_count = self.frames.len() - first;
        }
    }
}

impl LentStream {
    fn read(
        &mut self,
        frames: &mut Vec<Result<SharedFrame, FrameError>>,
    ) -> Result<bool, MessageError> {
        let received = self.connection.recv(self.address.stream, &mut self.reader);
        for _ in 0..STREAM_FRAMES_MAX {
            let Some(frame) = self.reader.pull_frame()? else { break };
            frames.push(SharedFrame::open(frame));
        }
        Ok(self.reader.is_empty() && matches!(received, Ok(ReceiveProgress::Blocked)))
    }
}

/// Waking a helper costs as much as a few streams.
const PART_STREAMS_MIN: usize = 6;
/// Backpressure is checked between rounds, so their product is what may be read beyond it.
const ROUND_STREAMS_MAX: usize = 128;
const STREAM_FRAMES_MAX: usize = 64;
