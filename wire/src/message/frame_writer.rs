//! Turns the frames of one stream into its messages.

use super::{PREFIX_BYTES, TAG_BATCH, TAG_DELTA, TAG_FRAME, prefix};
use crate::frame::batch::BatchEncoder;
use crate::frame::delta::{DeltaEncoder, DeltaLimits};

/// The sending end of one stream.
#[derive(Debug)]
pub struct FrameWriter {
    deltas: DeltaEncoder,
    batch: Option<Box<BatchEncoder>>,
}

impl Default for FrameWriter {
    fn default() -> Self {
        Self { deltas: DeltaEncoder::new(DeltaLimits::STREAM), batch: None }
    }
}

impl FrameWriter {
    /// Appends an empty batch, which tells the peer that frames will be held back.
    pub fn announce_batches(&mut self, out: &mut Vec<u8>) {
        append_batch(self.batch.get_or_insert_default(), out);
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
        let tag = if self.deltas.encode(frame, out).is_some() {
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
