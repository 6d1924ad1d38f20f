//! Recognises a file by its content, also after it has grown, been copied or been compressed.
//!
//! ```text
//! ├─ head: 4 KiB ─┤ … ├─ tail: 1 KiB ─┤ end      (the file may have grown since)
//! ```
//!
//! The tail tells files with identical headers apart, and shows that a file was truncated even if it has grown past
//! its old size again. Checksums of shorter heads recognise a copy that was made before the file reached `end`.

#![deny(clippy::indexing_slicing)]

use super::content::LogContent;
use super::file_system::FileStamp;
use std::io;
use strobe_wire::logs::varint;

/// Checksums of a file's first `end` bytes. The default is that of an empty file, and matches any file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Fingerprint {
    pub(super) end: u64,
    tail: u32,
    /// Of the first 8, 16, … 4,096 bytes, or as many as there are.
    heads: [u32; HEAD_COUNT],
}

/// How a file compares with a fingerprint.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ContentMatch {
    /// It begins with the same bytes.
    Same,
    /// It ends before the fingerprint's end, and agrees as far as can be told.
    Shorter,
    Different,
}

impl Fingerprint {
    /// Returns the fingerprint of the first `end` bytes, or `None` if there are fewer, or they changed meanwhile.
    pub(super) fn take(content: &mut LogContent, end: u64) -> io::Result<Option<Self>> {
        let head = content.read(0, length_up_to(end, HEAD_BYTES))?;
        let tail = read_tail(content, end)?;

        // A file that is truncated and written again between the two reads would give a fingerprint that matches nothing.
        let is_whole = head.len() == length_up_to(end, HEAD_BYTES)
            && (content.is_compressed || content.read(0, head.len())? == head);
        Ok(tail.filter(|_| is_whole).map(|tail| Self { end, tail, heads: head_checksums(&head) }))
    }

    /// As [`Self::take`], for a file that had no content before, and had this stamp a moment ago.
    pub(super) fn take_first(
        content: &mut LogContent,
        end: u64,
        stamp: FileStamp,
    ) -> io::Result<Option<Self>> {
        let taken = Self::take(content, end)?;

        // New content with an older stamp of the same size would look as if it had been written twice.
        // A preallocated file, which ends before its size, may be written all the time without growing.
        let current = content.file.stat()?.stamp;
        let is_replaced = current != stamp && current.size == stamp.size && end == stamp.size;
        Ok(taken.filter(|_| !is_replaced))
    }

    pub(super) fn compare(&self, content: &mut LogContent) -> io::Result<ContentMatch> {
        let wanted = length_up_to(self.end, HEAD_BYTES);
        let head = content.read(0, wanted)?;
        let is_whole = head.len() == wanted;
        let mut pairs = head_checksums(&head).into_iter().zip(self.heads).enumerate();
        let is_covered = |index: usize| is_whole || head_length(index) <= head.len();
        if pairs.any(|(index, (found, known))| is_covered(index) && found != known) {
            return Ok(ContentMatch::Different);
        }

        // The other files wait while an archive is decompressed up to the tail.
        if is_whole && content.is_compressed && self.end > INFLATED_BYTES_MAX {
            return Ok(ContentMatch::Same);
        }
        Ok(match read_tail(content, self.end)? {
            Some(tail) if tail == self.tail => ContentMatch::Same,
            Some(_) => ContentMatch::Different,
            None => ContentMatch::Shorter,
        })
    }

    /// A cheaper test, for a file that was the same a moment ago.
    pub(super) fn has_same_tail(&self, content: &mut LogContent) -> io::Result<bool> {
        Ok(read_tail(content, self.end)? == Some(self.tail))
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        varint::put(out, self.end);
        for checksum in self.heads.iter().chain([&self.tail]) {
            out.extend(checksum.to_le_bytes());
        }
    }

    pub(super) fn decode(input: &mut &[u8]) -> Option<Self> {
        let end = varint::take(input).filter(|&end| i64::try_from(end).is_ok())?;
        let mut decoded = Self { end, ..Self::default() };
        for checksum in decoded.heads.iter_mut().chain([&mut decoded.tail]) {
            *checksum = u32::from_le_bytes(input.split_off(..4)?.try_into().ok()?);
        }
        Some(decoded)
    }
}

pub(super) fn checksum(bytes: &[u8]) -> u32 {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum()
}

fn read_tail(content: &mut LogContent, end: u64) -> io::Result<Option<u32>> {
    let length = length_up_to(end, TAIL_BYTES);
    let tail = content.read(end - length as u64, length)?;
    Ok((tail.len() == length).then(|| checksum(&tail)))
}

fn head_checksums(head: &[u8]) -> [u32; HEAD_COUNT] {
    let mut crc = flate2::Crc::new();
    let mut start = 0;
    std::array::from_fn(|index| {
        let end = head_length(index).min(head.len());
        crc.update(head.get(std::mem::replace(&mut start, end)..end).unwrap_or_default());
        crc.sum()
    })
}

const fn head_length(index: usize) -> usize {
    8 << index
}

fn length_up_to(end: u64, limit: usize) -> usize {
    usize::try_from(end).map_or(limit, |end| end.min(limit))
}

const HEAD_COUNT: usize = 10;
const HEAD_BYTES: usize = head_length(HEAD_COUNT - 1);
const TAIL_BYTES: usize = 1024;
const INFLATED_BYTES_MAX: u64 = 16 << 20;
