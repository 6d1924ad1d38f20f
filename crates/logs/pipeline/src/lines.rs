//! Splits bytes into lines of bounded length.
//!
//! A line ends at a newline or at a hole, and loses one final carriage return. A hole is a run of NULs at the start of a
//! line, or of at least 8 within one; shorter runs are part of the text. A long line is passed on as soon as it is
//! known to be too long, and its rest is skipped.

use strobe_wire::logs::ENTRY_TEXT_BYTES_MAX;

#[derive(Debug, Default)]
pub(crate) struct LineSplitter {
    /// The file offset of the unfinished line, or of the next byte while skipping.
    pub(crate) start: u64,
    pub(crate) is_skipping: bool,
    pub(crate) skipped_nul_bytes: u64,
    /// The unfinished line. A line that arrives in one piece is not copied here.
    line: Vec<u8>,
    /// NULs after it, which may yet turn out to be a hole.
    nuls: usize,
    flushed: usize,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct RawLine<'a> {
    pub(crate) text: &'a [u8],
    pub(crate) file_offset: u64,
    /// How much of the text was emitted before the line was finished.
    pub(crate) flushed: usize,
    pub(crate) is_truncated: bool,
}

impl LineSplitter {
    pub(crate) fn new(start: u64, is_skipping: bool) -> Self {
        Self { start, is_skipping, ..Self::default() }
    }

    /// Splits bytes that end at the file offset `end`.
    pub(crate) fn push(
        &mut self,
        mut bytes: &[u8],
        end: u64,
        mut on_line: impl FnMut(RawLine<'_>),
    ) {
        while let Some(&first) = bytes.first() {
            if self.is_skipping {
                let newline = memchr::memchr(b'\n', bytes);
                self.is_skipping = newline.is_none();
                bytes = newline.and_then(|at| bytes.get(at + 1..)).unwrap_or_default();
            } else if first == 0 {
                let run = count_nuls(bytes);
                bytes = bytes.get(run..).unwrap_or_default();
                self.nuls += run;
                if !self.line.is_empty() {
                    if self.nuls < HOLE_BYTES_MIN {
                        continue;
                    }
                    self.end_line(&[], &mut on_line);
                }
                self.skipped_nul_bytes += std::mem::take(&mut self.nuls) as u64;
            } else {
                let length = memchr::memchr2(b'\n', 0, bytes).unwrap_or(bytes.len());
                let (piece, rest) = bytes.split_at(length);
                if self.nuls > 0 {
                    self.line.resize(self.line.len() + std::mem::take(&mut self.nuls), 0);
                }

                if let Some(after) = rest.strip_prefix(b"\n") {
                    bytes = after;
                    self.end_line(piece, &mut on_line);
                } else {
                    bytes = rest;
                    self.append(piece);
                    if self.line.len() < LINE_BYTES_MAX {
                        continue;
                    }
                    self.end_line(&[], &mut on_line);
                    self.is_skipping = true;
                }
            }
            self.start = end - bytes.len() as u64;
        }
    }

    /// Returns the unfinished line if part of it has not been flushed, and notes that all of it now has.
    pub(crate) fn flush(&mut self) -> Option<RawLine<'_>> {
        if !self.has_unflushed() {
            return None;
        }
        let line = RawLine::new(&self.line, self.start, self.flushed);
        self.flushed = line.text.len();
        Some(line)
    }

    pub(crate) fn has_unflushed(&self) -> bool {
        RawLine::new(&self.line, self.start, self.flushed).text.len() > self.flushed
    }

    /// Notes that the first bytes of the next line have been emitted.
    pub(crate) fn set_flushed(&mut self, bytes: usize) {
        self.flushed = bytes;
    }

    fn append(&mut self, piece: &[u8]) {
        let room = LINE_BYTES_MAX.saturating_sub(self.line.len());
        self.line.extend_from_slice(piece.get(..room).unwrap_or(piece));
    }

    fn end_line(&mut self, last_piece: &[u8], on_line: &mut impl FnMut(RawLine<'_>)) {
        let flushed = std::mem::take(&mut self.flushed);
        if self.line.is_empty() {
            return on_line(RawLine::new(last_piece, self.start, flushed));
        }
        self.append(last_piece);
        // The buffer is needed once a read at most, and an idle file should hold no memory.
        on_line(RawLine::new(&std::mem::take(&mut self.line), self.start, flushed));
    }
}

impl<'a> RawLine<'a> {
    fn new(bytes: &'a [u8], file_offset: u64, flushed: usize) -> Self {
        let whole = bytes.strip_suffix(b"\r").unwrap_or(bytes);
        let text = whole.get(..ENTRY_TEXT_BYTES_MAX).unwrap_or(whole);
        Self { text, file_offset, flushed, is_truncated: text.len() < whole.len() }
    }
}

fn count_nuls(bytes: &[u8]) -> usize {
    // A hole can be gigabytes long, so it is compared in blocks.
    let blocks = bytes.chunks_exact(64).take_while(|block| **block == [0; 64]).count();
    blocks * 64 + bytes.iter().skip(blocks * 64).take_while(|&&byte| byte == 0).count()
}

const HOLE_BYTES_MIN: usize = 8;
/// A line of this length is too long even if its last byte is a carriage return.
const LINE_BYTES_MAX: usize = ENTRY_TEXT_BYTES_MAX + 2;
