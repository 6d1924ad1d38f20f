//! Byte strings in one buffer, each followed by a newline.
//!
//! ```text
//! integers: the newlines inside each string | frame: the buffer
//! ```
//!
//! A terminator compresses better than a length, since it is part of the match that ends a repeated line.

#![deny(clippy::indexing_slicing)]

use super::integers::{self, EncodingEffort};
use super::limits::SECTION_INTEGERS_MAX;
use super::section::{SectionReader, SectionWriter};

#[derive(Debug)]
pub(super) struct StringList {
    bytes: Vec<u8>,
    /// Where each string begins, and where the next one will.
    starts: Vec<usize>,
    newlines: Vec<u64>,
}

impl Default for StringList {
    fn default() -> Self {
        Self { bytes: Vec::new(), starts: vec![0], newlines: Vec::new() }
    }
}

impl StringList {
    pub(super) fn len(&self) -> usize {
        self.starts.len() - 1
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    #[inline]
    pub(super) fn get(&self, index: usize) -> Option<&[u8]> {
        let &[start, next] = self.starts.get(index..)?.first_chunk()?;
        self.bytes.get(start..next - 1)
    }

    /// Appends a string to `out`.
    #[inline]
    pub(super) fn append_to(&self, index: usize, out: &mut Vec<u8>) -> Option<()> {
        let &[start, next] = self.starts.get(index..)?.first_chunk()?;
        let length = next - 1 - start;

        // A copy of fixed size needs no call, and most strings are short.
        match self.bytes.get(start..)?.first_chunk::<48>() {
            Some(window) if length <= window.len() => {
                let end = out.len() + length;
                out.extend_from_slice(window);
                out.truncate(end);
            }
            _ => out.extend_from_slice(self.bytes.get(start..next - 1)?),
        }
        Some(())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &[u8]> {
        (0..self.len()).filter_map(|index| self.get(index))
    }

    /// Returns where a string begins in [`Self::bytes`], or their length if there is no such string.
    pub(super) fn start(&self, index: usize) -> usize {
        self.starts.get(index).copied().unwrap_or(self.bytes.len())
    }

    /// Returns the index of the string that has this place of [`Self::bytes`].
    pub(super) fn index_at(&self, place: usize) -> usize {
        self.starts.partition_point(|&start| start <= place) - 1
    }

    #[inline]
    pub(super) fn push(&mut self, string: &[u8]) {
        self.push_with(|bytes| bytes.extend_from_slice(string));
    }

    /// Adds the string that `append` appends to the buffer.
    #[inline]
    pub(super) fn push_with(&mut self, append: impl FnOnce(&mut Vec<u8>)) {
        append(&mut self.bytes);
        self.bytes.push(b'\n');
        self.starts.push(self.bytes.len());
    }

    pub(super) fn truncate(&mut self, count: usize) {
        self.bytes.truncate(self.start(count));
        self.starts.truncate(count + 1);
    }

    pub(super) fn clear(&mut self) {
        self.bytes.clear();
        self.starts.truncate(1);
    }

    /// Writes all but the frame, whose level and limit are the caller's choice.
    pub(super) fn write_boundaries(&self, writer: &mut SectionWriter) {
        let count_newlines = |bytes: &[u8]| memchr::memchr_iter(b'\n', bytes).count() as u64;
        let newlines: Vec<u64> = if count_newlines(&self.bytes) == self.len() as u64 {
            vec![0; self.len()]
        } else {
            self.iter().map(count_newlines).collect()
        };
        integers::write(writer, &newlines, EncodingEffort::Fast);
    }

    /// Replaces the list with a stored one.
    pub(super) fn read(&mut self, reader: &mut SectionReader<'_>) -> Option<()> {
        self.clear();
        self.newlines.clear();
        integers::read(reader, SECTION_INTEGERS_MAX / 2, &mut self.newlines)?;
        reader.take_frame_into(&mut self.bytes)?;

        let mut ends = memchr::memchr_iter(b'\n', &self.bytes);
        for &inner in &self.newlines {
            self.starts.push(ends.nth(usize::try_from(inner).ok()?)? + 1);
        }
        (self.start(self.len()) == self.bytes.len()).then_some(())
    }
}
