//! The bytes of a log file by offset, whether it is plain or compressed.

#![deny(clippy::indexing_slicing)]

use super::file_system::OpenLogFile;
use super::names::Compression;
use flate2::read::MultiGzDecoder;
use lzma_rust2::XzReader;
use std::fmt;
use std::io::{self, BufReader, Read};

/// An open log file.
#[derive(Debug)]
pub(super) struct LogContent {
    pub(super) file: OpenLogFile,
    pub(super) is_compressed: bool,
    compression: Compression,
    inflater: Option<Box<Inflater>>,
}

struct Inflater {
    decoder: Box<dyn Read + Send>,
    /// The number of bytes that it has returned.
    offset: u64,
    is_damaged: bool,
}

#[derive(Debug)]
struct FileCursor {
    file: OpenLogFile,
    offset: u64,
}

impl LogContent {
    pub(super) fn new(file: OpenLogFile, compression: Compression) -> Self {
        Self { file, is_compressed: compression != Compression::None, compression, inflater: None }
    }

    /// Reads `length` bytes, or fewer at the end. A damaged archive ends where the damage begins.
    pub(super) fn read(&mut self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        if !self.is_compressed {
            return self.file.read(offset, length);
        }

        // The inflater is put back only on success, because a failed read leaves it in an unknown state.
        let inflater = self.inflater.take().filter(|inflater| inflater.offset <= offset);
        let mut inflater = match inflater {
            Some(inflater) => inflater,
            None => Box::new(Inflater::new(self.file.clone(), self.compression)?),
        };
        while inflater.offset < offset {
            let skipped = usize::try_from(offset - inflater.offset).unwrap_or(usize::MAX);
            if inflater.inflate(skipped.min(SKIP_BYTES))?.is_empty() {
                self.inflater = Some(inflater);
                return Ok(Vec::new());
            }
        }
        let bytes = inflater.inflate(length)?;
        self.inflater = Some(inflater);
        Ok(bytes)
    }

    /// Returns how much of an archive has been decompressed.
    pub(super) fn inflated_bytes(&self) -> u64 {
        self.inflater.as_ref().map_or(0, |inflater| inflater.offset)
    }

    /// Returns whether a read has met the end of an incomplete or corrupt archive.
    pub(super) fn is_damaged(&self) -> bool {
        self.inflater.as_ref().is_some_and(|inflater| inflater.is_damaged)
    }

    /// Returns whether an archive says that it has this length.
    pub(super) fn has_inflated_length(&self, length: u64) -> io::Result<bool> {
        let stated = self.stated_length(self.file.stat()?.stamp.size)?;
        Ok(stated.is_some_and(|stated| u64::from(stated) == length & u64::from(u32::MAX)))
    }

    /// Returns the length, modulo 2³², that a gzip file of this size has in its trailer (RFC 1952, 2.3.1).
    pub(super) fn stated_length(&self, size: u64) -> io::Result<Option<u32>> {
        if self.compression != Compression::Gzip {
            return Ok(None);
        }
        let trailer = self.file.read(size.saturating_sub(4), 4)?;
        Ok(trailer.first_chunk().copied().map(u32::from_le_bytes))
    }

    /// Returns where the content of a file ends, given that it is not before `known`. A program that preallocates its
    /// log leaves NULs at the end, which it overwrites later. Of an archive, only the beginning counts.
    pub(super) fn written_end(&mut self, known: u64, size: u64) -> io::Result<u64> {
        if self.is_compressed {
            self.read(INFLATED_PREFIX_BYTES, 0)?;
            return Ok(self.inflated_bytes());
        }

        // Four in a row, because UTF-16 has single NULs, also at its end.
        let is_blank_before = |end: u64| {
            let bytes = self.file.read(end.saturating_sub(4), 4)?;
            Ok::<_, io::Error>(bytes == [0; 4])
        };
        if size <= known || !is_blank_before(size)? {
            return Ok(size);
        }
        let mut written = (known + 3).max(self.file.leading_hole() + 3).min(size);
        let mut blank = size;
        while written + 1 < blank {
            let middle = written.midpoint(blank);
            *(if is_blank_before(middle)? { &mut blank } else { &mut written }) = middle;
        }

        // The search cannot tell a hole from the end. If it has found nothing, the data may be just before the NULs.
        let end = blank.saturating_sub(4).max(known);
        let start = size.saturating_sub(SKIP_BYTES as u64).max(end);
        let last = self.file.read(start, usize::try_from(size - start).unwrap_or(0))?;
        Ok(last.iter().rposition(|&byte| byte != 0).map_or(end, |at| start + at as u64 + 1))
    }
}

impl Inflater {
    fn new(file: OpenLogFile, compression: Compression) -> io::Result<Self> {
        let input = FileCursor { file, offset: 0 };
        let decoder: Box<dyn Read + Send> = match compression {
            Compression::Xz => {
                Box::new(XzReader::new_mem_limit(BufReader::new(input), true, XZ_MEMORY_KIB_MAX))
            }
            Compression::Zstd => Box::new(zstd::Decoder::new(input)?),
            _ => Box::new(MultiGzDecoder::new(input)),
        };
        Ok(Self { decoder, offset: 0, is_damaged: false })
    }

    fn inflate(&mut self, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(length);
        if !self.is_damaged
            && let Err(error) = self.decoder.by_ref().take(length as u64).read_to_end(&mut bytes)
        {
            // Any error that is not the kernel's is the decoder's.
            if error.raw_os_error().is_some() {
                return Err(error);
            }
            self.is_damaged = true;
        }
        self.offset += bytes.len() as u64;
        Ok(bytes)
    }
}

impl fmt::Debug for Inflater {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Inflater").field("offset", &self.offset).finish_non_exhaustive()
    }
}

impl Read for FileCursor {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(self.offset, buffer.len())?.as_slice().read(buffer)?;
        self.offset += count as u64;
        Ok(count)
    }
}

/// What `xz -9` needs.
const XZ_MEMORY_KIB_MAX: u32 = 66 << 10;
const SKIP_BYTES: usize = 32 << 10;
/// More than any header that two files have in common.
const INFLATED_PREFIX_BYTES: u64 = 1 << 20;
