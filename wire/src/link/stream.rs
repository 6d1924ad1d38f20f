//! Opening, writing, reading and ending the streams of a connection.

use super::endpoint::QuicLink;
use super::event::{CODE_RESET, ReceiveProgress, StreamError};
use super::slot::{ConnId, ConnectionSlot};
use crate::message::MessageReader;
use bytes::Bytes;
use quinn_proto::{Dir, FinishError, ReadError, ReadableError, StreamId, VarInt, WriteError};

impl QuicLink {
    /// Opens a bidirectional stream, which the peer learns of with the first `send`. Returns `None` if the
    /// peer allows no more streams for now, or the connection is closed.
    pub fn open(&mut self, conn: ConnId) -> Option<StreamId> {
        self.slot(conn)?.quic.streams().open(Dir::Bi)
    }

    /// Lowers the stream's priority: it sends only when the connection's other streams have nothing to
    /// send.
    pub fn yield_to_others(&mut self, conn: ConnId, stream: StreamId) {
        if let Some(slot) = self.slot(conn) {
            // This fails only for a closed stream, whose priority does not matter.
            let _ = slot.quic.send_stream(stream).set_priority(-1);
        }
    }

    /// Writes as much of `chunks` as the stream accepts, and returns the number of bytes.
    ///
    /// Written chunks are left empty, and a partly written one is advanced. If anything remains, wait for
    /// [`super::LinkEvent::Writable`].
    ///
    /// # Errors
    /// The stream or its connection is over.
    pub fn send(
        &mut self,
        conn: ConnId,
        stream: StreamId,
        chunks: &mut [Bytes],
    ) -> Result<usize, StreamError> {
        let slot = self.slot(conn).ok_or(StreamError::Gone)?;
        let mut to = slot.quic.send_stream(stream);
        let mut taken = 0;

        // A partial write is not enough to stop at: only a writer that saw `Blocked` gets `Writable`.
        loop {
            match to.write_chunks(chunks) {
                Ok(written) => taken += written.bytes,
                // While the connection's window is full, a stopped stream is reported as `Blocked` too.
                Err(WriteError::Blocked) if matches!(to.stopped(), Ok(Some(_))) => {
                    return Err(StreamError::Closed);
                }
                Err(WriteError::Blocked) => break,
                Err(WriteError::Stopped(_) | WriteError::ClosedStream) => {
                    return Err(StreamError::Closed);
                }
            }
            if chunks.iter().all(Bytes::is_empty) {
                break;
            }
        }

        // Nothing leaves before the next transmit, so that is when the acknowledgement deadline starts.
        slot.ack_deadline.has_unsent_data = true;
        self.enqueue(conn.index);
        Ok(taken)
    }

    /// Moves up to [`RECV_BYTES`] of received data into `reader`. After the end of the stream, every call
    /// returns `Finished`.
    ///
    /// # Errors
    /// The stream was reset, or its connection is over.
    pub fn recv(
        &mut self,
        conn: ConnId,
        stream: StreamId,
        reader: &mut MessageReader,
    ) -> Result<ReceiveProgress, StreamError> {
        let slot = self.slot(conn).ok_or(StreamError::Gone)?;
        let mut has_credit = false;
        let outcome = slot.recv(stream, reader, &mut has_credit);
        if has_credit {
            self.enqueue(conn.index);
        }
        outcome
    }

    /// Raises the stream's priority above that of the connection's other streams.
    pub fn prefer(&mut self, conn: ConnId, stream: StreamId) {
        if let Some(slot) = self.slot(conn) {
            // This fails only for a closed stream, whose priority does not matter.
            let _ = slot.quic.send_stream(stream).set_priority(PREFERRED);
        }
    }

    /// Ends the sending side of the stream. What was written is still delivered.
    pub fn finish(&mut self, conn: ConnId, stream: StreamId) {
        if let Some(slot) = self.slot(conn) {
            // This fails only if the stream has ended already.
            let _ = slot.quic.send_stream(stream).finish();
            self.enqueue(conn.index);
        }
    }

    /// Releases a stream that its owner is done with. If it was finished, its data is still delivered;
    /// everything else is abandoned in both directions.
    ///
    /// A stream that is forgotten without this counts against the peer's limit for ever.
    pub fn release(&mut self, conn: ConnId, stream: StreamId) {
        let Some(slot) = self.slot(conn) else { return };
        let mut to = slot.quic.send_stream(stream);

        // `finish` serves as a test here: `ClosedStream` means that the owner has ended the stream itself.
        if !matches!(to.finish(), Err(FinishError::ClosedStream)) {
            // It cannot fail: the stream was open a moment ago.
            let _ = to.reset(VarInt::from_u32(CODE_RESET));
        }

        // This fails if everything was read, and then there is nothing to stop.
        let _ = slot.quic.recv_stream(stream).stop(VarInt::from_u32(CODE_RESET));
        self.enqueue(conn.index);
    }

    /// Abandons the stream in both directions, dropping what was not delivered.
    pub fn reset(&mut self, conn: ConnId, stream: StreamId) {
        if let Some(slot) = self.slot(conn) {
            // Both fail only when that direction is over already.
            let _ = slot.quic.send_stream(stream).reset(VarInt::from_u32(CODE_RESET));
            let _ = slot.quic.recv_stream(stream).stop(VarInt::from_u32(CODE_RESET));
            self.enqueue(conn.index);
        }
    }
}

impl ConnectionSlot {
    /// Does the work of [`QuicLink::recv`]. It sets `has_credit` if the connection then has to transmit.
    pub(super) fn recv(
        &mut self,
        stream: StreamId,
        reader: &mut MessageReader,
        has_credit: &mut bool,
    ) -> Result<ReceiveProgress, StreamError> {
        let mut from = self.quic.recv_stream(stream);
        let mut chunks = match from.read(true) {
            Ok(chunks) => chunks,
            // `Readable` may be raised once per datagram, so it can come after the end has been read.
            Err(ReadableError::ClosedStream) => return Ok(ReceiveProgress::Finished),
            Err(ReadableError::IllegalOrderedRead) => return Err(StreamError::Closed),
        };

        // The budget keeps one fast sender from taking the whole turn of the loop.
        let mut room = RECV_BYTES;
        let outcome = loop {
            // Data that is left unread raises no new `Readable`, so the caller is told to come back.
            if room == 0 {
                break Ok(ReceiveProgress::More);
            }
            match chunks.next(room) {
                Ok(Some(chunk)) => {
                    room = room.saturating_sub(chunk.bytes.len());
                    reader.push(&chunk.bytes);
                }
                Ok(None) => break Ok(ReceiveProgress::Finished),
                Err(ReadError::Blocked) => break Ok(ReceiveProgress::Blocked),
                Err(ReadError::Reset(_)) => break Err(StreamError::Closed),
            }
        };

        // Reading frees flow-control credit, which the peer may be waiting for.
        *has_credit |= chunks.finalize().should_transmit();
        outcome
    }
}

/// Bytes that one [`QuicLink::recv`] moves at most.
pub const RECV_BYTES: usize = 64 << 10;

/// The priority of a preferred stream; the default is 0.
const PREFERRED: i32 = 1;
