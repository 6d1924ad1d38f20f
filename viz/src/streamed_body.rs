//! The body of a response that is written as fast as its client reads, and so is never in memory as a whole. No I/O.

use crate::write_buffer::WriteBuffer;
use flate2::Compression;
use flate2::write::GzEncoder;
use std::io::Write as _;
use strobe_broker::dashboard::PackedAnswer;

/// A body of which some is still to be written.
pub(crate) struct StreamedBody {
    answer: PackedAnswer,
    gzip: Option<GzEncoder<Vec<u8>>>,
    /// If not, the body ends with the connection.
    pub(crate) is_chunked: bool,
}

impl StreamedBody {
    pub(crate) fn new(answer: PackedAnswer, is_gzipped: bool) -> Self {
        let gzip = is_gzipped.then(|| GzEncoder::new(Vec::new(), Compression::fast()));
        Self { answer, gzip, is_chunked: false }
    }

    /// Returns its memory if it counts like that of any other response, and otherwise 0.
    pub(crate) fn ordinary_bytes(&self) -> usize {
        self.answer.held_bytes() - self.large_bytes()
    }

    /// Returns its memory if it is so large that its slow reader could hold up all other responses, and otherwise 0.
    pub(crate) fn large_bytes(&self) -> usize {
        Some(self.answer.held_bytes()).filter(|bytes| *bytes > ORDINARY_BYTES_MAX).unwrap_or(0)
    }

    /// Appends the next piece. Returns whether the body has ended.
    pub(crate) fn write_piece(&mut self, out: &mut WriteBuffer) -> bool {
        let mut piece = self.answer.unpack(PIECE_BYTES);
        let has_ended = piece.is_empty();
        if let Some(gzip) = &mut self.gzip {
            let written = if has_ended { gzip.try_finish() } else { gzip.write_all(&piece) };
            written.expect("a Vec takes all");
            piece = std::mem::take(gzip.get_mut());
        }

        if !self.is_chunked {
            out.append(piece);
            return has_ended;
        }

        // An empty chunk would end the body, and gzip may have held everything back.
        if !piece.is_empty() {
            let size = format!("{:x}\r\n", piece.len());
            out.append([size.as_bytes(), &piece, b"\r\n"].concat());
        }
        if has_ended {
            out.tail().extend_from_slice(b"0\r\n\r\n");
        }
        has_ended
    }
}

/// The event loop makes a piece in well below a millisecond, and a few before it turns to other clients.
pub(crate) const PIECE_BYTES: usize = 32 << 10;
/// A million points. No more fit the 15 MiB of a response that is not streamed.
const ORDINARY_BYTES_MAX: usize = 8 << 20;
