//! Turns the frames of one stream into its messages.

use super::{PREFIX_BYTES, TAG_DELTA, TAG_FRAME, prefix};
use crate::frame::delta::{DeltaEncoder, DeltaLimits};

/// The sending end of one stream. The default sends whole frames, which every version reads.
#[derive(Debug, Default)]
pub struct FrameWriter(Option<DeltaEncoder>);

impl FrameWriter {
    pub(crate) fn with_deltas() -> Self {
        Self(Some(DeltaEncoder::new(DeltaLimits::STREAM)))
    }

    /// Appends a frame's message. Every message must be sent, in order.
    pub fn put(&mut self, frame: &[u8], out: &mut Vec<u8>) {
        let start = out.len();
        out.extend([0; PREFIX_BYTES]);
        let tag = if self.0.as_mut().and_then(|deltas| deltas.encode(frame, out)).is_some() {
            TAG_DELTA
        } else {
            out.extend_from_slice(frame);
            TAG_FRAME
        };
        let (head, body) = out[start..].split_at_mut(PREFIX_BYTES);
        head.copy_from_slice(&prefix(body.len(), tag));
    }
}
