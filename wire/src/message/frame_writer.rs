//! Turns the frames of one stream into its messages.

use super::{
    ControlMessage, PREFIX_BYTES, TAG_BATCH, TAG_DELTA, TAG_FRAME, encode, packed_schema, prefix,
};
use crate::frame::batch::BatchEncoder;
use crate::frame::delta::{DeltaEncoder, DeltaLimits};
use bytes::Bytes;

/// The sending end of one stream. The default sends whole frames and plain schemas, which every version reads.
#[derive(Debug, Default)]
pub struct FrameWriter {
    deltas: Option<DeltaEncoder>,
    /// Whether the peer also reads batches.
    packs_schemas: bool,
    batch: Option<Box<BatchEncoder>>,
}

impl FrameWriter {
    /// For `strobe-agent/4`.
    pub(crate) fn with_deltas() -> Self {
        Self {
            deltas: Some(DeltaEncoder::new(DeltaLimits::STREAM)),
            packs_schemas: false,
            batch: None,
        }
    }

    /// For `strobe-agent/5`.
    pub(crate) fn with_packed_schemas() -> Self {
        Self {
            deltas: Some(DeltaEncoder::new(DeltaLimits::WIDE_STREAM)),
            packs_schemas: true,
            batch: None,
        }
    }

    /// Returns a schema's message, packed or plain, in a form that the peer reads.
    #[must_use]
    pub fn schema_message(&self, message: Bytes) -> Bytes {
        if self.packs_schemas {
            return message;
        }
        packed_schema::unpack(&message).map_or(message, |it| encode(&ControlMessage::Schema(it)))
    }

    /// Appends an empty batch, which tells the peer that frames will be held back. Returns `false` if it reads none.
    #[must_use]
    pub fn announce_batches(&mut self, out: &mut Vec<u8>) -> bool {
        if self.packs_schemas {
            append_batch(self.batch.get_or_insert_default(), out);
        }
        self.packs_schemas
    }

    /// Like [`Self::put`], but adds a row to the open batch where that is possible. Call [`Self::end_batch`] before
    /// anything else is appended to `out`, and before it is sent.
    pub fn put_batched(&mut self, frame: &[u8], out: &mut Vec<u8>) {
        let mut message = Vec::new();
        self.put(frame, &mut message);

        let batch = self.batch.get_or_insert_default();
        let item = match message.split_first_chunk::<PREFIX_BYTES>() {
            Some(([.., TAG_DELTA], item)) => Some(item),
            _ => None,
        };
        if item.and_then(|item| batch.push(frame, item)).is_none() {
            self.end_batch(out);
            out.extend(message);
        } else if batch.is_full() {
            self.end_batch(out);
        }
    }

    /// Appends the open batch, if there is one.
    pub fn end_batch(&mut self, out: &mut Vec<u8>) {
        if let Some(batch) = self.batch.as_mut().filter(|batch| !batch.is_empty()) {
            append_batch(batch, out);
        }
    }

    /// Appends a frame's message. Every message must be sent, in order.
    pub fn put(&mut self, frame: &[u8], out: &mut Vec<u8>) {
        let start = out.len();
        out.extend([0; PREFIX_BYTES]);
        let tag = if self.deltas.as_mut().and_then(|deltas| deltas.encode(frame, out)).is_some() {
            TAG_DELTA
        } else {
            out.extend_from_slice(frame);
            TAG_FRAME
        };
        let (head, body) = out[start..].split_at_mut(PREFIX_BYTES);
        head.copy_from_slice(&prefix(body.len(), tag));
    }
}

fn append_batch(batch: &mut BatchEncoder, out: &mut Vec<u8>) {
    let body = batch.finish();
    out.extend(prefix(body.len(), TAG_BATCH));
    out.extend(body);
}
