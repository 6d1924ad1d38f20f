//! A segment in the form in which it is sent to another store.
//!
//! ```text
//! sent: everything before the footer, decrypted | a footer of its own | trailer
//! ```
//!
//! A footer says which WAL files its segment covers. Another store would apply that to its own WAL and skip
//! rows that it has not sealed. So the footer that is sent covers no WAL file.

use super::format::{
    CHUNK_HEADER_BYTES, CHUNK_MAGIC, FOOTER, PACKED, SegmentFooter, TRAILER_BYTES, TRAILER_MAGIC,
    read_footer, serialize, try_footer,
};
use super::reader::Segment;
use crate::StoreError;
use crate::block::encode::LEVEL_LISTS;
use crate::encryption::pages::PagedFile;
use crate::error::io_error;
use std::path::PathBuf;

/// An open segment whose bytes can be sent.
#[derive(Debug)]
pub(crate) struct PortableSegment {
    path: PathBuf,
    file: PagedFile,
    /// How many bytes of the file are sent unchanged.
    body_bytes: u64,
    /// The footer and the trailer.
    tail: Vec<u8>,
}

impl PortableSegment {
    pub(crate) fn open(segment: &Segment) -> Result<Self, StoreError> {
        let path = segment.path.clone();
        let file = PagedFile::open(&path).map_err(io_error("open", &path))?;
        let length = file.bytes();

        // If the footer is damaged the whole file is sent, so that the receiver finds the same blocks.
        let body_bytes = match try_footer(&file, length) {
            Some(_) => footer_offset(&file, length).unwrap_or(length),
            None => length,
        };
        let footer = read_footer(&file, &path, length, &mut Vec::new())?;
        let tail = tail(&SegmentFooter { cut_ms: i64::MIN, wal_through: 0, ..footer }, body_bytes);
        let tail = tail.map_err(io_error("compress the footer of", &path))?;
        Ok(Self { path, file, body_bytes, tail })
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.body_bytes + self.tail.len() as u64
    }

    /// At most `length` bytes from `offset` on; fewer at the end.
    pub(crate) fn read(&self, offset: u64, length: usize) -> Result<Vec<u8>, StoreError> {
        let left = usize::try_from(self.bytes().saturating_sub(offset)).unwrap_or(usize::MAX);
        let length = length.min(left);
        let of_body = usize::try_from(self.body_bytes.saturating_sub(offset)).unwrap_or(usize::MAX);
        let mut piece = vec![0; length.min(of_body)];
        self.file.salvage_at(&mut piece, offset).map_err(io_error("read", &self.path))?;

        // A piece can straddle the end of the file's part. The rest of it comes from the new footer.
        let begun = offset.saturating_sub(self.body_bytes);
        let begun = usize::try_from(begun).unwrap_or(usize::MAX);
        let rest = length - piece.len();
        piece.extend(self.tail.iter().skip(begun).take(rest));
        Ok(piece)
    }

    /// CRC32C of all that is sent.
    pub(crate) fn checksum(&self) -> Result<u32, StoreError> {
        let (mut sum, mut at) = (0, 0);
        while at < self.bytes() {
            let piece = self.read(at, READ_BYTES)?;
            sum = crc32c::crc32c_append(sum, &piece);
            at += piece.len() as u64;
        }
        Ok(sum)
    }
}

pub(super) fn footer_offset(file: &PagedFile, length: u64) -> Option<u64> {
    let mut at = [0; 8];
    file.read_exact_at(&mut at, length.checked_sub(TRAILER_BYTES as u64)?).ok()?;
    Some(u64::from_le_bytes(at))
}

/// Encodes a footer at offset `at` and the trailer, exactly as [`super::SegmentWriter`] does.
fn tail(footer: &SegmentFooter, at: u64) -> std::io::Result<Vec<u8>> {
    let plain = serialize(footer);
    let compressed = zstd::bulk::compress(&plain, LEVEL_LISTS)?;
    let raw = u32::try_from(plain.len()).unwrap_or(u32::MAX);
    let payload = [&raw.to_le_bytes()[..], &compressed].concat();
    let length = u32::try_from(payload.len()).unwrap_or(u32::MAX);
    let head = [(FOOTER | PACKED).to_le_bytes(), length.to_le_bytes()].concat();
    let sum = crc32c::crc32c_append(crc32c::crc32c(&head), &payload).to_le_bytes();
    let at = at.to_le_bytes();

    let mut tail = Vec::with_capacity(CHUNK_HEADER_BYTES + payload.len() + TRAILER_BYTES);
    for part in [&CHUNK_MAGIC[..], &head, &sum, &payload] {
        tail.extend_from_slice(part);
    }
    for part in [&at[..], &crc32c::crc32c(&at).to_le_bytes(), &TRAILER_MAGIC] {
        tail.extend_from_slice(part);
    }
    Ok(tail)
}

const READ_BYTES: usize = 1 << 20;
