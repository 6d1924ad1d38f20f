//! Rewrites the size lines of a chunked body in their plainest form. ureq rejects long extensions and bare line feeds.

use std::io;

#[derive(Debug, Default)]
pub(super) struct ChunkFilter {
    /// The size line that has not ended yet.
    line: Vec<u8>,
    /// How much passes unchanged before the next size line.
    data_bytes: usize,
}

impl ChunkFilter {
    /// Takes the next bytes of the body, and appends what ureq gets of them.
    pub(super) fn push(&mut self, mut input: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
        loop {
            let (data, rest) = input.split_at(self.data_bytes.min(input.len()));
            out.extend_from_slice(data);
            self.data_bytes -= data.len();

            let Some(piece) = rest.split_inclusive(|byte| *byte == b'\n').next() else {
                return Ok(());
            };
            input = &rest[piece.len()..];
            self.line.extend_from_slice(piece);
            if piece.ends_with(b"\n") || self.line.len() > LINE_BYTES_MAX {
                let size = parse_size(&self.line)
                    .ok_or_else(|| io::Error::other("the body has a malformed chunk"))?;
                out.extend(format!("{size:x}\r\n").bytes());
                self.line.clear();
                // Only trailers follow the last chunk.
                self.data_bytes =
                    if size == 0 { usize::MAX } else { size.saturating_add("\r\n".len()) };
            }
        }
    }
}

fn parse_size(line: &[u8]) -> Option<usize> {
    if line.len() > LINE_BYTES_MAX {
        return None;
    }
    let whole_line = [line.trim_ascii_end(), b"\r\n"].concat();
    let httparse::Status::Complete((_, size)) = httparse::parse_chunk_size(&whole_line).ok()?
    else {
        return None;
    };
    usize::try_from(size).ok().filter(|_| line.first().is_some_and(u8::is_ascii_hexdigit))
}

/// As in Go.
const LINE_BYTES_MAX: usize = 4096;
