//! Turns the frames of one stream into its messages.

use super::{ControlMessage, PREFIX_BYTES, TAG_DELTA, TAG_FRAME, encode, packed_schema, prefix};
use crate::frame::delta::{DeltaEncoder, DeltaLimits};
use bytes::Bytes;

/// The sending end of one stream. The default sends whole frames and plain schemas, which every version reads.
#[derive(Debug, Default)]
pub struct FrameWriter {
    deltas: Option<DeltaEncoder>,
    packs_schemas: bool,
}

impl FrameWriter {
    /// For `strobe-agent/4`.
    pub(crate) fn with_deltas() -> Self {
        Self { deltas: Some(DeltaEncoder::new(DeltaLimits::STREAM)), packs_schemas: false }
    }

    /// For `strobe-agent/5`.
    pub(crate) fn with_packed_schemas() -> Self {
        Self { deltas: Some(DeltaEncoder::new(DeltaLimits::WIDE_STREAM)), packs_schemas: true }
    }

    /// Returns a schema's message, packed or plain, in a form that the peer reads.
    #[must_use]
    pub fn schema_message(&self, message: Bytes) -> Bytes {
        if self.packs_schemas {
            return message;
        }
        packed_schema::unpack(&message).map_or(message, |it| encode(&ControlMessage::Schema(it)))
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
