//! Writes the replacement of a closed file, for [`crate::Journal::rewrite`].

use crate::disk::OutputFile;
use crate::error::{JournalError, io_error};
use crate::record::{HEADER_BYTES, MAGIC, put_record};
use crate::scan::{ScanBounds, scan};
use std::fs::File;
use std::io::Write;
use std::path::Path;

/// The replacement file while it is being written.
#[derive(Debug)]
pub struct FileRewrite {
    output: OutputFile,
    buffer: Vec<u8>,
    buffer_bytes: usize,
    bytes: u64,
    written: std::io::Result<()>,
}

impl FileRewrite {
    /// Appends a record. It must not be empty, nor larger than the journal's [`ScanBounds`] allow.
    pub fn put(&mut self, parts: &[&[u8]]) {
        let length: usize = parts.iter().map(|part| part.len()).sum();
        put_record(&mut self.buffer, u32::try_from(length).unwrap_or(u32::MAX), parts);
        self.bytes += (HEADER_BYTES + length) as u64;
        if self.buffer_bytes <= self.buffer.len() {
            self.flush();
        }
    }

    /// Writes out the buffer. The first error is kept, and fails the whole rewrite at its end.
    fn flush(&mut self) {
        if self.written.is_ok() {
            self.written = self.output.write_all(&self.buffer);
        }
        self.buffer.clear();
    }
}

/// Passes the records of `path` through `visit` into the file `new`. Returns the size of `new`.
pub(crate) fn write_replacement(
    path: &Path,
    new: &Path,
    bounds: ScanBounds,
    visit: &mut dyn FnMut(Option<&[u8]>, &mut FileRewrite),
) -> Result<u64, JournalError> {
    let file = File::open(path).map_err(io_error("open", path))?;
    let output = OutputFile::create(new).map_err(io_error("make", new))?;
    let (buffer, bytes) = (MAGIC.to_vec(), MAGIC.len() as u64);
    let mut rewrite =
        FileRewrite { output, buffer, buffer_bytes: bounds.read_bytes, bytes, written: Ok(()) };

    scan(&file, path, bounds, &mut Vec::new(), &mut |record| visit(Some(record), &mut rewrite))?;
    visit(None, &mut rewrite);

    // Sync before the caller renames, or a crash could replace good records with an incomplete file.
    rewrite.flush();
    rewrite.written.and_then(|()| rewrite.output.sync_data()).map_err(io_error("write", new))?;
    Ok(rewrite.bytes)
}
