//! Cuts a stream into messages, and expands those that came in a short form.

use super::{
    ControlMessage, IncomingMessage, MessageError, PREFIX_BYTES, TAG_BATCH, TAG_CONTROL, TAG_DELTA,
    TAG_FRAME, TAG_PACKED_SCHEMA, UndecodedMessage, decode, encode, packed_schema,
};
use crate::frame::batch::BatchDecoder;
use crate::frame::delta::{DeltaDecoder, DeltaLimits};
use crate::limits::MESSAGE_BYTES_MAX;
use bytes::{Buf, Bytes, BytesMut};
use std::collections::VecDeque;
use std::fmt;

/// Reassembles messages from a stream's bytes, however they are split.
///
/// After each [`Self::push`], call [`Self::pull`] until it returns `None`. At most one incomplete message
/// then stays buffered.
pub struct MessageReader {
    buffer: BytesMut,
    message_bytes_max: usize,
    deltas: DeltaDecoder,
    decoded: FrameBuffer,
    /// Whether `buffer` has had only a few bytes of deltas since it was allocated.
    is_buffer_reusable: bool,
    /// `None` until the stream has had a batch.
    batches: Option<Box<BatchReader>>,
}

/// The allocation that the frames of one tick share, and then those of the next.
#[derive(Default)]
struct FrameBuffer {
    rest: BytesMut,
    /// Including what has been handed out.
    capacity: usize,
    /// Handed out since no frame was in use.
    used_bytes: usize,
}

struct TaggedBody {
    tag: u8,
    body: Bytes,
}

#[derive(Default)]
struct BatchReader {
    decoder: BatchDecoder,
    /// What is left of the last batch.
    frames: VecDeque<Bytes>,
}

// The buffered bytes may hold a key or the secret of a token.
impl fmt::Debug for MessageReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MessageReader")
            .field("message_bytes_max", &self.message_bytes_max)
            .finish_non_exhaustive()
    }
}

impl Default for MessageReader {
    fn default() -> Self {
        Self::up_to(MESSAGE_BYTES_MAX)
    }
}

impl MessageReader {
    /// Creates a reader with its own limit on message size, instead of [`MESSAGE_BYTES_MAX`].
    #[must_use]
    pub fn up_to(message_bytes_max: usize) -> Self {
        Self {
            buffer: BytesMut::new(),
            message_bytes_max,
            deltas: DeltaDecoder::new(DeltaLimits::STREAM),
            decoded: FrameBuffer::default(),
            is_buffer_reusable: true,
            batches: None,
        }
    }

    /// Returns whether the sender collects its frames into batches, and so may be silent for a minute.
    #[must_use]
    pub fn has_batches(&self) -> bool {
        self.batches.is_some()
    }

    /// Appends bytes received from the stream.
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
        self.is_buffer_reusable &= self.buffer.len() <= KEPT_INPUT_BYTES_MAX;
    }

    /// Returns the next complete message, or `None` until more bytes arrive.
    ///
    /// # Errors
    /// The stream is malformed and cannot be read any further.
    pub fn pull(&mut self) -> Result<Option<IncomingMessage>, MessageError> {
        let Some(TaggedBody { tag, body }) = self.take_message()? else { return Ok(None) };
        Ok(Some(match self.open_message(tag, body)? {
            UndecodedMessage::Frame(frame) => IncomingMessage::Frame(frame),
            UndecodedMessage::Control(body) => IncomingMessage::Control(Box::new(decode(&body)?)),
        }))
    }

    /// Like [`Self::pull`], for a caller that may know a control message by its bytes. Only this reads batches, which
    /// keeps their decoder out of the agent.
    ///
    /// # Errors
    /// The stream is malformed and cannot be read any further.
    pub fn pull_undecoded(&mut self) -> Result<Option<UndecodedMessage>, MessageError> {
        loop {
            if let Some(frame) = self.batches.as_mut().and_then(|batch| batch.frames.pop_front()) {
                return Ok(Some(UndecodedMessage::Frame(frame)));
            }
            let Some(TaggedBody { tag, body }) = self.take_message()? else { return Ok(None) };

            if tag != TAG_BATCH {
                return self.open_message(tag, body).map(Some);
            }
            let BatchReader { decoder, frames } = &mut **self.batches.get_or_insert_default();
            *frames = decoder.decode(&body, &mut self.deltas).ok_or(MessageError::Body)?;
        }
    }

    /// Returns the next message if it is complete and a single frame, and otherwise leaves it for [`Self::pull_undecoded`].
    ///
    /// # Errors
    /// As [`Self::pull`].
    pub fn pull_frame(&mut self) -> Result<Option<Bytes>, MessageError> {
        let is_frame = matches!(self.buffer.get(PREFIX_BYTES - 1), Some(&(TAG_FRAME | TAG_DELTA)));
        if !is_frame || self.has_batched_frames() {
            return Ok(None);
        }
        Ok(self.take_message()?.map(|message| message.body))
    }

    /// Returns whether it holds no message, nor a part of one.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.buffer.is_empty() && !self.has_batched_frames()
    }

    fn has_batched_frames(&self) -> bool {
        self.batches.as_ref().is_some_and(|batch| !batch.frames.is_empty())
    }

    /// A delta is returned as the frame that it stands for.
    fn take_message(&mut self) -> Result<Option<TaggedBody>, MessageError> {
        let Some(head) = self.buffer.first_chunk::<PREFIX_BYTES>() else { return Ok(None) };
        let length = u32::from_le_bytes([head[0], head[1], head[2], head[3]]) as usize;
        let tag = head[4];

        // Refuse a bad length before waiting for the body, or a peer could have 4 GiB buffered here.
        if !(2..=self.message_bytes_max).contains(&length) {
            return Err(MessageError::Length(length));
        }

        // Nothing is consumed until the message is complete, so the next call parses the prefix again.
        if self.buffer.len() < 4 + length {
            return Ok(None);
        }

        // The length includes the tag.
        self.buffer.advance(PREFIX_BYTES);
        let message = if tag == TAG_DELTA {
            TaggedBody { tag: TAG_FRAME, body: self.expand(length - 1)? }
        } else {
            self.is_buffer_reusable = false;
            TaggedBody { tag, body: self.buffer.split_to(length - 1).freeze() }
        };

        if self.buffer.is_empty() && !self.is_buffer_reusable {
            // Otherwise each stream keeps the capacity of its largest message, a schema. That was 9 KB of a
            // connection's 37 (heap profile of 300 agents with 112 series).
            self.buffer = BytesMut::new();
            self.is_buffer_reusable = true;
        }
        Ok(Some(message))
    }

    fn open_message(&self, tag: u8, body: Bytes) -> Result<UndecodedMessage, MessageError> {
        match tag {
            TAG_FRAME => Ok(UndecodedMessage::Frame(body)),
            TAG_CONTROL => Ok(UndecodedMessage::Control(body)),
            TAG_PACKED_SCHEMA => {
                let schema = packed_schema::unpack_body(&body, self.message_bytes_max);
                let message = encode(&ControlMessage::Schema(schema.ok_or(MessageError::Body)?));
                Ok(UndecodedMessage::Control(message.slice(PREFIX_BYTES..)))
            }
            other => Err(MessageError::Tag(other)),
        }
    }

    fn expand(&mut self, item_bytes: usize) -> Result<Bytes, MessageError> {
        let frame = self.buffer.get(..item_bytes).and_then(|item| self.deltas.decode(item));
        self.buffer.advance(item_bytes);
        Ok(self.decoded.keep(frame.ok_or(MessageError::Body)?))
    }
}

impl FrameBuffer {
    fn keep(&mut self, frame: &[u8]) -> Bytes {
        // This succeeds once all earlier frames are dropped, which is usually so at the next tick.
        if self.rest.try_reclaim(self.capacity) {
            // After a backlog, the allocation is larger than a tick needs.
            if self.used_bytes < self.capacity / 2 {
                self.allocate(self.used_bytes);
            }
            self.used_bytes = 0;
        }

        self.used_bytes = self.used_bytes.saturating_add(frame.len());
        if self.rest.capacity() < frame.len() {
            self.allocate(self.used_bytes.min(KEPT_FRAME_BYTES_MAX).max(frame.len()));
        }
        self.rest.extend_from_slice(frame);
        self.rest.split().freeze()
    }

    fn allocate(&mut self, capacity: usize) {
        self.rest = BytesMut::with_capacity(capacity);
        self.capacity = capacity;
    }
}

/// Enough for the tick of a host with about 400 series, as deltas and as frames.
const KEPT_INPUT_BYTES_MAX: usize = 1 << 10;
const KEPT_FRAME_BYTES_MAX: usize = 4 << 10;
