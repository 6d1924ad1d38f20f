//! Encodes a row's frame as its difference from the previous one of the same host and schema.
//!
//! ```text
//! whole: slot × 2 + 1 | the frame
//! delta: slot × 2     | the frame's CRC | for each 8 words: a byte with a bit for each changed one, and their changes
//! ```
//!
//! A word is 8 bytes, from the sequence number on; the last may be shorter. Slots and changes are varints, the latter
//! in zigzag. Each slot holds the last frame that named it. The encoder alone decides which slots to use.
//!
//! Decoding restores the exact bytes and checks nothing. After a lost item, [`super::open`] refuses the frames of its
//! slot by their CRC, up to the next whole one.

#![deny(clippy::indexing_slicing)]

use super::{FrameKind, parse_header};
use crate::ids::{HostId, SchemaId};
use crate::limits::{FRAME_BYTES_MAX, FRAME_HEADER_BYTES};
use crate::logs::varint;
use foldhash::HashMap;
use std::ops::Range;

/// What both ends may remember. The first two are part of the format.
#[derive(Clone, Copy, Debug)]
pub struct DeltaLimits {
    slots: usize,
    bytes: usize,
    /// How many deltas may follow a whole frame.
    deltas: u32,
}

/// Encodes the frames of one stream or file, in order.
#[derive(Debug)]
pub struct DeltaEncoder {
    limits: DeltaLimits,
    numbers: HashMap<SectionKey, usize>,
    slots: Vec<EncoderSlot>,
    bytes: usize,
    /// Where the search for an idle slot goes on.
    next_candidate: usize,
    /// Its slot `n` is written as `first_slot + n * slot_step`.
    first_slot: usize,
    slot_step: usize,
}

/// Decodes what one [`DeltaEncoder`] wrote, in order.
#[derive(Debug)]
pub struct DeltaDecoder {
    limits: DeltaLimits,
    frames: Vec<Box<[u8]>>,
    bytes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct SectionKey {
    host: HostId,
    schema: SchemaId,
}

#[derive(Debug)]
struct EncoderSlot {
    key: SectionKey,
    frame: Box<[u8]>,
    wall_ns: i64,
    deltas: u32,
}

impl DeltaLimits {
    /// For one agent's QUIC stream, which loses nothing. A host with 1,000 containers has 400 sections, of 1.2 MB together.
    pub const STREAM: Self = Self { slots: 4096, bytes: 4 << 20, deltas: u32::MAX };
    /// For a file of the WAL or the spool. A damaged record costs at most 60 rows of one section.
    pub const FILE: Self = Self { slots: 1 << 20, bytes: 256 << 20, deltas: 59 };
}

impl DeltaEncoder {
    /// Returns an encoder that remembers nothing yet.
    #[must_use]
    pub fn new(limits: DeltaLimits) -> Self {
        Self {
            limits,
            numbers: HashMap::default(),
            slots: Vec::new(),
            bytes: 0,
            next_candidate: 0,
            first_slot: 0,
            slot_step: 1,
        }
    }

    /// Makes a new encoder the one at `index` among `count` that write to one file, each for its own hosts.
    #[must_use]
    pub fn for_share(self, index: usize, count: usize) -> Self {
        assert!(index < count);
        let DeltaLimits { slots, bytes, deltas } = self.limits;
        let limits = DeltaLimits { slots: slots / count, bytes: bytes / count, deltas };
        Self { limits, first_slot: index, slot_step: count, ..self }
    }

    /// Appends an item for a sealed frame. After `None` the frame has to be sent as it is: it is no row, or there is
    /// no room to remember it.
    #[must_use]
    pub fn encode(&mut self, frame: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let header = parse_header(frame.first_chunk()?).ok()?;
        if header.kind != FrameKind::Row || frame.len() > FRAME_BYTES_MAX {
            return None;
        }
        let number =
            self.slot_of(SectionKey { host: header.host, schema: header.schema }, header.wall_ns)?;
        let slot = self.slots.get_mut(number)?;
        slot.wall_ns = header.wall_ns;
        let number = self.first_slot + number * self.slot_step;

        let is_alike = slot.frame.len() == frame.len()
            && FIXED.into_iter().all(|part| slot.frame.get(part.clone()) == frame.get(part));
        if is_alike && slot.deltas < self.limits.deltas {
            slot.deltas += 1;
            varint::put(out, 2 * number as u64);
            out.extend_from_slice(frame.get(CRC)?);
            put_changes(slot.frame.get(WORDS_START..)?, frame.get(WORDS_START..)?, out);
            slot.frame.copy_from_slice(frame);
            return Some(());
        }

        self.bytes = Some(self.bytes - slot.frame.len() + frame.len())
            .filter(|bytes| *bytes <= self.limits.bytes)?;
        if is_alike {
            slot.frame.copy_from_slice(frame);
        } else {
            slot.frame = frame.into();
        }
        slot.deltas = 0;
        varint::put(out, 2 * number as u64 + 1);
        out.extend_from_slice(frame);
        Some(())
    }

    fn slot_of(&mut self, key: SectionKey, wall_ns: i64) -> Option<usize> {
        if let Some(&number) = self.numbers.get(&key) {
            return Some(number);
        }

        // A section gets a new schema whenever its processes or devices change, and the old one is never used again.
        for _ in 0..self.slots.len().min(CANDIDATES) {
            self.next_candidate = (self.next_candidate + 1) % self.slots.len();
            let slot = self.slots.get_mut(self.next_candidate)?;
            if wall_ns.abs_diff(slot.wall_ns) > IDLE_NS {
                self.numbers.remove(&std::mem::replace(&mut slot.key, key));
                slot.deltas = u32::MAX;
                return Some(*self.numbers.entry(key).or_insert(self.next_candidate));
            }
        }

        let number = Some(self.slots.len()).filter(|number| *number < self.limits.slots)?;
        self.slots.push(EncoderSlot { key, frame: Box::default(), wall_ns, deltas: 0 });
        Some(*self.numbers.entry(key).or_insert(number))
    }
}

impl DeltaDecoder {
    /// Returns a decoder that remembers nothing yet.
    #[must_use]
    pub fn new(limits: DeltaLimits) -> Self {
        Self { limits, frames: Vec::new(), bytes: 0 }
    }

    /// Returns the frame, or `None` if the item is malformed, over a limit, or names an empty slot.
    pub fn decode(&mut self, mut item: &[u8]) -> Option<&[u8]> {
        let code = usize::try_from(varint::take(&mut item)?).ok()?;
        let number = Some(code / 2).filter(|number| *number < self.limits.slots)?;
        if code % 2 == 0 {
            let frame = self.frames.get_mut(number)?;
            frame.get_mut(CRC)?.copy_from_slice(item.split_off(..CRC.len())?);
            apply_changes(frame.get_mut(WORDS_START..)?, item)?;
            return Some(frame);
        }

        if !(FRAME_HEADER_BYTES..=FRAME_BYTES_MAX).contains(&item.len()) {
            return None;
        }
        self.frames.resize_with(self.frames.len().max(number + 1), Box::default);
        let frame = self.frames.get_mut(number)?;
        self.bytes = Some(self.bytes - frame.len() + item.len())
            .filter(|bytes| *bytes <= self.limits.bytes)?;
        *frame = item.into();
        Some(frame)
    }
}

fn put_changes(old: &[u8], new: &[u8], out: &mut Vec<u8>) {
    let (old_groups, old_rest) = old.as_chunks();
    let (new_groups, new_rest) = new.as_chunks();
    for (old, new) in old_groups.iter().zip(new_groups) {
        put_group(old, new, out);
    }
    if !new_rest.is_empty() {
        put_group(&padded(old_rest), &padded(new_rest), out);
    }
}

fn put_group(old: &[u8; GROUP_BYTES], new: &[u8; GROUP_BYTES], out: &mut Vec<u8>) {
    // Which words have changed cannot be predicted, so they are found without a branch.
    let mut changes = [0; 8];
    let mut changed = 0_u8;
    let words = old.as_chunks().0.iter().zip(new.as_chunks().0);
    for (index, (change, (old, new))) in changes.iter_mut().zip(words).enumerate() {
        *change = i64::from_le_bytes(*new).wrapping_sub(i64::from_le_bytes(*old));
        changed |= u8::from(*change != 0) << index;
    }

    out.push(changed);
    while let Some(&change) = changes.get(changed.trailing_zeros() as usize) {
        varint::put_signed(out, change);
        changed &= changed - 1;
    }
}

fn apply_changes(words: &mut [u8], mut changes: &[u8]) -> Option<()> {
    for group in words.chunks_mut(GROUP_BYTES) {
        let (whole, short) = group.as_chunks_mut();
        let mut changed = *changes.split_off_first()?;
        while changed != 0 {
            let index = changed.trailing_zeros() as usize;
            let change = varint::take_signed(&mut changes)?;
            let add = |word: [u8; 8]| i64::from_le_bytes(word).wrapping_add(change).to_le_bytes();
            if let Some(word) = whole.get_mut(index) {
                *word = add(*word);
            } else if index == whole.len() && !short.is_empty() {
                let word = add(padded(short));
                short.copy_from_slice(word.get(..short.len())?);
            } else {
                return None;
            }
            changed &= changed - 1;
        }
    }
    changes.is_empty().then_some(())
}

fn padded<const N: usize>(bytes: &[u8]) -> [u8; N] {
    let mut whole = [0; N];
    whole.iter_mut().zip(bytes).for_each(|(to, from)| *to = *from);
    whole
}

/// The parts of a header that a delta cannot change: kind and length, and host and boot.
const FIXED: [Range<usize>; 2] = [0..CRC.start, CRC.end..WORDS_START];
pub(super) const CRC: Range<usize> = 12..16;
const WORDS_START: usize = 48;
pub(super) const GROUP_BYTES: usize = 64;
const CANDIDATES: usize = 4;
/// A section that is sampled once a minute keeps its slot.
const IDLE_NS: u64 = 65_000_000_000;

#[cfg(test)]
mod tests;
