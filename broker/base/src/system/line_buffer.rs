//! Cuts a stream of bytes into whole lines, in bounded memory.

/// The beginning of a line whose end has not come.
#[derive(Default)]
pub struct LineBuffer {
    partial: Vec<u8>,
    is_skipping: bool,
}

impl LineBuffer {
    /// Appends the lines that `bytes` complete to `out`. A line that is too long becomes one that no protocol accepts.
    pub fn push(&mut self, bytes: &[u8], out: &mut Vec<u8>) {
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            if !self.is_skipping {
                self.partial.extend_from_slice(piece);
            }
            if self.partial.len() > LINE_BYTES_MAX {
                out.extend_from_slice(b"(a line of more than 64 KiB)\n");
                *self = Self { partial: Vec::new(), is_skipping: true };
            }
            if piece.ends_with(b"\n") {
                out.append(&mut self.partial);
                self.is_skipping = false;
            }
        }
    }

    /// Ends the stream. A last line without its end may have a truncated number, so it is made malformed too.
    pub fn finish(mut self, out: &mut Vec<u8>) {
        self.partial.retain(|byte| *byte != b'\r');
        if !self.partial.trim_ascii().is_empty() {
            out.extend([b"(no final newline) ", self.partial.trim_ascii(), b"\n"].concat());
        }
    }
}

const LINE_BYTES_MAX: usize = 64 << 10;
