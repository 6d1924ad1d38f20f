//! A record as the application's thread writes it into the ring. The layout never leaves the process.
//!
//! ```text
//! record: time (i64 LE) | level and marks | item | item | …
//! item:   length of the name (u8) | length of the value (u32 LE) | name | value
//! ```
//!
//! The item without a name is the message. What does not fit is cut, and the record is marked as truncated.

use crate::clock;
use crate::level::Level;
use std::fmt::{self, Write};

/// Builds a record on the stack. Only one of more than [`INLINE_BYTES`] allocates.
pub(crate) struct RecordBuffer {
    inline: [u8; INLINE_BYTES],
    spilled: Vec<u8>,
    length: usize,
    bytes_max: usize,
    /// Where the value that is being written has to end.
    value_end: usize,
    pub(crate) level: Level,
}

/// A record that was read back.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordView<'a> {
    pub(crate) time_ns: i64,
    /// The level and the marks, as in a batch.
    pub(crate) flags: u8,
    items: &'a [u8],
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RecordItem<'a> {
    pub(crate) name: &'a [u8],
    pub(crate) value: &'a [u8],
}

impl RecordBuffer {
    /// Begins a record with the current time. `bytes_max` is at least twice [`INLINE_BYTES`].
    #[inline]
    pub(crate) fn new(level: Level, bytes_max: usize) -> Self {
        let mut inline = [0; INLINE_BYTES];
        inline[..FLAGS_AT].copy_from_slice(&clock::wall_ns().to_le_bytes());
        inline[FLAGS_AT] = level as u8;
        Self { inline, spilled: Vec::new(), length: FLAGS_AT + 1, bytes_max, value_end: 0, level }
    }

    #[inline]
    pub(crate) fn add_bytes(&mut self, name: &[u8], value: &[u8]) {
        self.add(name, |buffer| buffer.append_value(value));
    }

    /// Adds an item. If a `Display` fails, what it has written stays.
    #[inline]
    pub(crate) fn add_formatted(&mut self, name: &[u8], value: fmt::Arguments<'_>) {
        self.add(name, |buffer| _ = buffer.write_fmt(value));
    }

    pub(crate) fn set_mark(&mut self, mark: u8) {
        self.bytes_mut()[FLAGS_AT] |= mark;
    }

    #[inline]
    pub(crate) fn bytes(&self) -> &[u8] {
        self.inline.get(..self.length).unwrap_or(&self.spilled)
    }

    #[inline]
    fn add(&mut self, name: &[u8], write_value: impl FnOnce(&mut Self)) {
        let name = name.get(..NAME_BYTES_MAX).unwrap_or(name);
        let item_start = self.length;
        let value_start = item_start + ITEM_HEADER_BYTES + name.len();

        // Neither the message nor the fields can crowd out the other.
        let [value_bytes_max, end_max] = match name {
            [] => [MESSAGE_BYTES_MAX.min(self.bytes_max / 4 * 3), self.bytes_max],
            _ => [VALUE_BYTES_MAX, self.bytes_max / 8 * 7],
        };
        if value_start >= end_max {
            return self.set_mark(TRUNCATED);
        }
        self.value_end = end_max.min(value_start + value_bytes_max);

        self.append(&[name.len().to_le_bytes()[0], 0, 0, 0, 0]);
        self.append(name);
        write_value(self);
        let length = (self.length - value_start).to_le_bytes();
        self.bytes_mut()[item_start + 1..item_start + ITEM_HEADER_BYTES]
            .copy_from_slice(&length[..4]);
    }

    #[inline]
    fn append_value(&mut self, bytes: &[u8]) {
        match self.length + bytes.len() <= self.value_end {
            true => self.append(bytes),
            false => self.append_beginning(bytes),
        }
    }

    #[cold]
    fn append_beginning(&mut self, bytes: &[u8]) {
        let room = self.value_end - self.length;
        let is_character_start = |at: &usize| bytes[*at] & 0xc0 != 0x80;
        let cut = (room.saturating_sub(3)..=room).rfind(is_character_start).unwrap_or(room);
        self.append(&bytes[..cut]);
        self.value_end = self.length;
        self.set_mark(TRUNCATED);
    }

    #[inline]
    fn append(&mut self, bytes: &[u8]) {
        let end = self.length + bytes.len();
        match self.inline.get_mut(self.length..end) {
            Some(place) => place.copy_from_slice(bytes),
            None => self.spill(bytes),
        }
        self.length = end;
    }

    #[cold]
    fn spill(&mut self, bytes: &[u8]) {
        self.spilled.extend_from_slice(self.inline.get(..self.length).unwrap_or_default());
        self.spilled.extend_from_slice(bytes);
    }

    #[inline]
    fn bytes_mut(&mut self) -> &mut [u8] {
        self.inline.get_mut(..self.length).unwrap_or(&mut self.spilled)
    }
}

impl Write for RecordBuffer {
    #[inline]
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.append_value(text.as_bytes());
        Ok(())
    }
}

impl<'a> RecordView<'a> {
    /// Reads what [`RecordBuffer::bytes`] returned.
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        let (&time, rest) = bytes.split_first_chunk().expect("a record begins with its time");
        Self { time_ns: i64::from_le_bytes(time), flags: rest[0], items: &rest[1..] }
    }

    pub(crate) fn level(&self) -> Level {
        Level::ALL[usize::from(self.flags & 7) - 1]
    }

    pub(crate) fn items(&self) -> impl Iterator<Item = RecordItem<'a>> + use<'a> {
        let mut rest = self.items;
        std::iter::from_fn(move || {
            let name_length = usize::from(*rest.split_off_first()?);
            let value_length = u32::from_le_bytes(rest.split_off(..4)?.try_into().ok()?) as usize;
            Some(RecordItem {
                name: rest.split_off(..name_length)?,
                value: rest.split_off(..value_length)?,
            })
        })
    }
}

/// The name of the item that is the message.
pub(crate) const MESSAGE: &[u8] = b"";
pub(crate) const TRUNCATED: u8 = 1 << 3;
pub(crate) const GAP: u8 = 1 << 4;

pub(crate) const MESSAGE_BYTES_MAX: usize = 256 << 10;
pub(crate) const RECORD_BYTES_MAX: usize = 384 << 10;
pub(crate) const NAME_BYTES_MAX: usize = 64;
const VALUE_BYTES_MAX: usize = 16 << 10;
const INLINE_BYTES: usize = 1024;
const FLAGS_AT: usize = 8;
const ITEM_HEADER_BYTES: usize = 5;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn items_come_back_whole_or_are_cut_at_a_character_and_marked(
            items in prop::collection::vec(("[a-z]{0,3}", "[aé€😀]{0,4}", 0_usize..200), 0..8),
        ) {
            let items = Vec::from_iter(items.iter().map(|(name, text, times)| (name, text.repeat(*times))));
            let mut buffer = RecordBuffer::new(Level::Warn, 4096);
            for (name, value) in &items {
                buffer.add_formatted(name.as_bytes(), format_args!("{value}"));
            }

            let record = RecordView::new(buffer.bytes());
            let found = Vec::from_iter(record.items());
            let given = items.iter().map(|(name, value)| RecordItem { name: name.as_bytes(), value: value.as_bytes() });
            prop_assert!(buffer.bytes().len() <= 4096);
            prop_assert_eq!(record.level(), Level::Warn);
            prop_assert_eq!(record.flags & TRUNCATED == 0, found == Vec::from_iter(given));
            prop_assert!(found.iter().all(|item| str::from_utf8(item.value).is_ok()));
        }
    }
}
