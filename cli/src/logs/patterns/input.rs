//! Reads the lines of a file or a pipe: plain or gzip, UTF-8 or UTF-16, with LF or CRLF.

use flate2::bufread::MultiGzDecoder;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::Path;

pub(super) struct LineInput {
    reader: Box<dyn BufRead>,
    line: Vec<u8>,
}

/// An input whose first bytes are known and still unread.
struct PeekedInput {
    head: Vec<u8>,
    reader: Box<dyn BufRead>,
}

impl LineInput {
    /// Opens a file, or standard input for `-`. The format is known by the content, not by the name.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let mut input = match path.as_os_str() == "-" {
            true => PeekedInput::new(io::stdin())?,
            false => PeekedInput::new(File::open(path)?)?,
        };
        if input.head.starts_with(b"\x1f\x8b") {
            input = PeekedInput::new(MultiGzDecoder::new(input.reader))?;
        }

        match input.head[..] {
            [0x28, 0xb5, 0x2f, 0xfd, ..] => return Err(compressed_with("zstd")),
            [0xfd, b'7', b'z', b'X', b'Z', ..] => return Err(compressed_with("xz")),
            [b'B', b'Z', b'h', _, b'1', b'A'] => return Err(compressed_with("bzip2")),
            _ => {}
        }
        let reader = BufReader::with_capacity(64 << 10, crate::text_stream::decode(input.reader));
        Ok(Self { reader: Box::new(reader), line: Vec::new() })
    }

    /// Returns the next line without its end. Of a very long line, only the beginning is kept.
    pub(super) fn next_line(&mut self) -> io::Result<Option<&[u8]>> {
        self.line.clear();
        let len =
            self.reader.by_ref().take(LINE_BYTES_MAX as u64).read_until(b'\n', &mut self.line)?;
        if len == LINE_BYTES_MAX && !self.line.ends_with(b"\n") {
            self.reader.skip_until(b'\n')?;
        }

        let text = self.line.strip_suffix(b"\n").unwrap_or(&self.line);
        Ok((!self.line.is_empty()).then(|| text.strip_suffix(b"\r").unwrap_or(text)))
    }
}

impl PeekedInput {
    fn new(mut reader: impl Read + 'static) -> io::Result<Self> {
        // A pipe may deliver fewer bytes at a time.
        let mut head = Vec::new();
        reader.by_ref().take(6).read_to_end(&mut head)?;
        let reader = BufReader::with_capacity(64 << 10, Cursor::new(head.clone()).chain(reader));
        Ok(Self { head, reader: Box::new(reader) })
    }
}

fn compressed_with(program: &str) -> io::Error {
    io::Error::other(format!(
        "it is compressed with {program}; run `{program} -dc FILE | strobe logs patterns -`"
    ))
}

/// As much as the agent keeps of a line.
const LINE_BYTES_MAX: usize = 256 << 10;
