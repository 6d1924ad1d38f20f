//! Compresses the [`super::delta`] items of many rows into one message, for an agent on a metered link.
//!
//! ```text
//! batch: check u32 | arithmetic code: for each row: 1, its slot, its changes | 0 | zeros
//! ```
//!
//! Each word's change is predicted as none, as its own last change, or as that of the same word in the row before, which
//! has the same times. The models learn from every row, and last as long as the stream.
//!
//! The rows' own checksums are left out, and computed again. The check covers all of them, and a batch yields no row
//! unless it holds. The zeros bound how much a batch can expand.

#![deny(clippy::indexing_slicing)]

use super::arithmetic::{BitCoder, BitDecoder, BitEncoder, Probability, code_bits};
use super::delta::{CRC, DeltaDecoder, GROUP_BYTES};
use crate::limits::FRAME_BYTES_MAX;
use crate::logs::varint;
use bytes::Bytes;
use std::collections::VecDeque;

/// Builds the batches of one stream.
#[derive(Debug, Default)]
pub(crate) struct BatchEncoder {
    model: StreamModel,
    coder: BitEncoder,
    check: u32,
    /// Of the rows in the open batch.
    frame_bytes: usize,
}

/// Reads what one [`BatchEncoder`] wrote, in order.
#[derive(Debug, Default)]
pub(crate) struct BatchDecoder(StreamModel);

/// What both ends have learned.
#[derive(Debug, Default)]
struct StreamModel {
    slots: Vec<SlotModel>,
    word_count: usize,
    last_slot: usize,
    /// The first changes of the row before.
    last_header: [i64; HEADER_WORDS],
    flags: RowFlags,
    /// For the bit length of a word's last error: a binary tree of the lengths of its next one.
    lengths: Vec<[Probability; 64]>,
}

#[derive(Debug)]
struct RowFlags {
    has_more: Probability,
    is_expected_slot: Probability,
    is_new_length: Probability,
    has_smaller_unit: Probability,
}

#[derive(Debug, Default)]
struct SlotModel {
    /// The slot that followed it last time.
    successor: usize,
    words: Vec<WordModel>,
}

#[derive(Clone, Copy, Debug)]
struct WordModel {
    last_change: i64,
    is_wrong: Probability,
    /// How many bits each prediction has recently been off by.
    costs: [u8; 3],
    /// How many low bits have been 0 in all its errors, as for sizes in pages.
    unit_bits: u8,
    last_length: u8,
}

impl BatchEncoder {
    /// Adds the row that `item` stands for. Returns `None`, and changes nothing, if the item has to be sent by itself.
    pub(crate) fn push(&mut self, frame: &[u8], mut item: &[u8]) -> Option<()> {
        let code = usize::try_from(varint::take(&mut item)?).ok()?;
        let slot = (code % 2 == 0).then_some(code / 2)?;
        let crc = item.split_off(..CRC.len())?.first_chunk()?;

        let mut changes = Vec::new();
        while let Some(&changed) = item.split_off_first() {
            for place in 0..GROUP_WORDS {
                let is_changed = changed >> place & 1 == 1;
                changes.push(if is_changed { varint::take_signed(&mut item)? } else { 0 });
            }
        }
        if self.model.word_count + changes.len() > WORDS_MAX {
            return None;
        }

        self.model.flags.has_more.code(&mut self.coder, true);
        self.model.code_row(&mut self.coder, slot, &mut changes).expect("the limits are checked");
        self.check = extend_check(self.check, *crc);
        self.frame_bytes += frame.len();
        Some(())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.frame_bytes == 0
    }

    /// Returns whether the batch has to end before another row.
    pub(crate) fn is_full(&self) -> bool {
        self.frame_bytes + FRAME_BYTES_MAX > BATCH_FRAME_BYTES_MAX
    }

    /// Ends the batch, and returns it.
    pub(crate) fn finish(&mut self) -> Vec<u8> {
        self.model.flags.has_more.code(&mut self.coder, false);
        let mut body = std::mem::take(&mut self.check).to_le_bytes().to_vec();
        body.extend(std::mem::take(&mut self.coder).finish());

        let bytes_min = std::mem::take(&mut self.frame_bytes).div_ceil(EXPANSION_MAX);
        body.resize(body.len().max(bytes_min), 0);
        body
    }
}

impl BatchDecoder {
    /// Returns the frames of a batch, or `None` if it is malformed.
    pub(crate) fn decode(
        &mut self,
        body: &[u8],
        deltas: &mut DeltaDecoder,
    ) -> Option<VecDeque<Bytes>> {
        let (wanted_check, code) = body.split_first_chunk()?;
        let mut coder = BitDecoder::new(code);
        let mut bytes_left = BATCH_FRAME_BYTES_MAX.min(body.len().saturating_mul(EXPANSION_MAX));
        let mut frames = VecDeque::new();
        let mut changes = Vec::new();
        let mut check = 0;

        while self.0.flags.has_more.code(&mut coder, false) {
            let slot = self.0.code_row(&mut coder, 0, &mut changes)?;
            let mut frame = deltas.decode(&delta_item(slot, &changes))?.to_vec();
            bytes_left = bytes_left.checked_sub(frame.len())?;

            let crc = super::crc(&frame).to_le_bytes();
            frame.get_mut(CRC)?.copy_from_slice(&crc);
            check = extend_check(check, crc);
            frames.push_back(frame.into());
        }
        (check.to_le_bytes() == *wanted_check).then_some(frames)
    }
}

impl StreamModel {
    /// Codes a row's slot and changes. A decoder's arguments are overwritten. Returns `None` beyond a limit.
    fn code_row(
        &mut self,
        coder: &mut dyn BitCoder,
        slot: usize,
        changes: &mut Vec<i64>,
    ) -> Option<usize> {
        let expected = self.slots.get(self.last_slot).map_or(0, |last| last.successor);
        let slot = match self.flags.is_expected_slot.code(coder, slot == expected) {
            true => expected,
            false => usize::try_from(code_bits(coder, slot as u64, SLOT_BITS)).ok()?,
        };
        self.slots.resize_with(self.slots.len().max(slot + 1), SlotModel::default);
        self.slots.get_mut(std::mem::replace(&mut self.last_slot, slot))?.successor = slot;

        let words = &mut self.slots.get_mut(slot)?.words;
        if self.flags.is_new_length.code(coder, changes.len() != words.len()) {
            let count = usize::try_from(code_bits(coder, changes.len() as u64, COUNT_BITS)).ok()?;
            self.word_count =
                Some(self.word_count - words.len() + count).filter(|all| *all <= WORDS_MAX)?;
            *words = vec![WordModel::NEW; count];
        }
        changes.resize(words.len(), 0);

        self.lengths.resize(u64::BITS as usize, [Probability::EVEN; 64]);
        for (index, (word, change)) in words.iter_mut().zip(changes).enumerate() {
            let above = self.last_header.get_mut(index);
            let predictions = [0, word.last_change, above.as_deref().copied().unwrap_or(0)];
            let predicted = word.best_of(predictions);

            let error = change.wrapping_sub(predicted);
            *change = predicted;
            if word.is_wrong.code(coder, error != 0) {
                let lengths = self.lengths.get_mut(usize::from(word.last_length))?;
                let error =
                    word.code_error(coder, error, &mut self.flags.has_smaller_unit, lengths)?;
                *change = predicted.wrapping_add(error);
            }
            word.learn(*change, predictions);
            above.into_iter().for_each(|above| *above = *change);
        }
        Some(slot)
    }
}

impl WordModel {
    const NEW: Self = Self {
        last_change: 0,
        is_wrong: Probability::EVEN,
        costs: [0; 3],
        unit_bits: 63,
        last_length: 0,
    };

    fn best_of(&self, predictions: [i64; 3]) -> i64 {
        let rated = self.costs.into_iter().zip(predictions);
        rated.min_by_key(|(cost, _)| *cost).map_or(0, |(_, prediction)| prediction)
    }

    /// Codes an error that is not 0: its unit, its length, the bits below its highest, and its sign.
    fn code_error(
        &mut self,
        coder: &mut dyn BitCoder,
        error: i64,
        has_smaller_unit: &mut Probability,
        lengths: &mut [Probability; 64],
    ) -> Option<i64> {
        let zeros = error.trailing_zeros();
        if self.unit_bits > 0 && has_smaller_unit.code(coder, zeros < self.unit_bits.into()) {
            self.unit_bits = u8::try_from(code_bits(coder, zeros.into(), LENGTH_BITS)).ok()?;
        }

        let size = error.unsigned_abs() >> self.unit_bits;
        let length = size.checked_ilog2().unwrap_or(0);
        let mut node = 1;
        for place in (0..LENGTH_BITS).rev() {
            let bit = lengths.get_mut(node)?.code(coder, length >> place & 1 == 1);
            node = 2 * node + usize::from(bit);
        }
        self.last_length = u8::try_from(node - lengths.len()).ok()?;

        let size = 1 << self.last_length | code_bits(coder, size, self.last_length.into());
        let size = (size << self.unit_bits).cast_signed();
        Some(if coder.code(Probability::EVEN, error < 0) { size.wrapping_neg() } else { size })
    }

    fn learn(&mut self, change: i64, predictions: [i64; 3]) {
        // A cost forgets an eighth at each row, so it stays below 8 times the 31 bits that count at most.
        for (cost, prediction) in self.costs.iter_mut().zip(predictions) {
            let error = change.wrapping_sub(prediction).unsigned_abs();
            let [bits, ..] = (u64::BITS - error.leading_zeros()).min(31).to_le_bytes();
            *cost = *cost - cost.div_ceil(8) + bits;
        }
        self.last_change = change;
    }
}

impl Default for RowFlags {
    fn default() -> Self {
        let [has_more, is_expected_slot, is_new_length, has_smaller_unit] = [Probability::EVEN; 4];
        Self { has_more, is_expected_slot, is_new_length, has_smaller_unit }
    }
}

/// Builds a delta item, without its checksum.
fn delta_item(slot: usize, changes: &[i64]) -> Vec<u8> {
    let mut item = Vec::new();
    varint::put(&mut item, 2 * slot as u64);
    item.resize(item.len() + CRC.len(), 0);
    for group in changes.chunks(GROUP_WORDS) {
        item.push(group.iter().rfold(0, |changed, change| changed << 1 | u8::from(*change != 0)));
        for change in group.iter().filter(|change| **change != 0) {
            varint::put_signed(&mut item, *change);
        }
    }
    item
}

fn extend_check(check: u32, crc: [u8; 4]) -> u32 {
    check.rotate_left(1).wrapping_add(u32::from_le_bytes(crc))
}

const GROUP_WORDS: usize = GROUP_BYTES / 8;
/// The sequence number and the two times.
const HEADER_WORDS: usize = 3;
/// Enough for the slots of a stream.
const SLOT_BITS: u32 = 12;
const COUNT_BITS: u32 = 10;
const LENGTH_BITS: u32 = 6;
/// The models of one stream take at most 1 MiB.
const WORDS_MAX: usize = 1 << 16;
const BATCH_FRAME_BYTES_MAX: usize = 256 << 10;
/// An idle host's rows are about 100 times as long as their batch.
const EXPANSION_MAX: usize = 256;
const _: () = assert!(FRAME_BYTES_MAX / 8 < 1 << COUNT_BITS);

#[cfg(test)]
mod tests {
    use crate::frame::{FrameHeader, FrameKind, RowPayload, seal_row};
    use crate::ids::{BootId, HostId, SchemaId, Seq};
    use crate::limits::FRAME_BYTES_MAX;
    use crate::message::{FrameWriter, MessageError, MessageReader, UndecodedMessage};
    use proptest::prelude::*;

    fn row(seq: u64, section: u64, values: &[u64]) -> Vec<u8> {
        let header = FrameHeader {
            kind: FrameKind::Row,
            host: HostId(1),
            boot: BootId(2),
            seq: Seq(seq + 1),
            wall_ns: (seq / 3).cast_signed() * 1_000_000_000,
            boottime_ns: seq / 3 * 1_000_000_000,
            schema: SchemaId(section + 1),
        };
        let valid = vec![0xff; values.len().div_ceil(8)];
        let mut bytes = vec![0; FRAME_BYTES_MAX];
        let payload = RowPayload { values, valid: &valid, scores: &[] };
        let length = seal_row(&mut bytes, &header, &payload).unwrap();
        bytes.truncate(length);
        bytes
    }

    fn encode(frames: &[Vec<u8>], batch_rows: usize) -> Vec<u8> {
        let mut writer = FrameWriter::default();
        let mut out = Vec::new();
        for batch in frames.chunks(batch_rows) {
            batch.iter().for_each(|frame| writer.put_batched(frame, &mut out));
            writer.end_batch(&mut out);
        }
        out
    }

    /// Returns the frames up to the first error.
    fn decode(bytes: &[u8]) -> (Vec<Vec<u8>>, Option<MessageError>) {
        let mut reader = MessageReader::default();
        reader.push(bytes);
        let mut frames = Vec::new();
        loop {
            match reader.pull_undecoded() {
                Ok(Some(UndecodedMessage::Frame(frame))) => frames.push(frame.to_vec()),
                end => return (frames, end.err()),
            }
        }
    }

    fn frames() -> impl Strategy<Value = Vec<Vec<u8>>> {
        let odd = prop::sample::select(vec![1, u64::MAX, 1 << 63, (1 << 63) - 1]);
        let change = prop_oneof![5 => Just(0), 3 => (0..99_u64).prop_map(|pages| pages << 12), 1 => odd, 1 => any::<u64>()];
        let rows =
            prop::collection::vec((0..3_u64, prop::collection::vec(change, 24), 0..20_u8), 1..90);
        rows.prop_map(|rows| {
            let mut values = [0_u64; 24];
            let frames = rows.into_iter().zip(0..).map(|((section, changes, dice), seq)| {
                values
                    .iter_mut()
                    .zip(changes)
                    .for_each(|(value, change)| *value = value.wrapping_add(change));
                row(seq, section, values.split_at(if dice == 0 { 8 } else { 24 }).0)
            });
            frames.collect()
        })
    }

    #[test]
    fn steady_counters_take_little_room_in_any_number() {
        let counters = |seq: u64| Vec::from_iter((0..400).map(|column| seq / 3 * column));
        let frames = Vec::from_iter((0..3000).map(|seq| row(seq, seq % 3, &counters(seq))));
        let bytes = encode(&frames, usize::MAX);
        assert!(bytes.len() < frames.concat().len() / 150, "{}", bytes.len());
        assert_eq!(decode(&bytes), (frames, None));
    }

    #[test]
    fn rows_beyond_the_models_memory_go_by_themselves() {
        let frames = Vec::from_iter((0..600).map(|seq| row(seq, seq % 200, &[seq; 400])));
        assert_eq!(decode(&encode(&frames, 100)), (frames, None));
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: prop::test_runner::RngSeed::Fixed(71),
            ..ProptestConfig::default()
        })]

        #[test]
        fn every_frame_comes_back(frames in frames(), batch_rows in 1..50_usize) {
            prop_assert_eq!(decode(&encode(&frames, batch_rows)), (frames, None));
        }

        #[test]
        fn damage_yields_no_other_valid_frame(frames in frames(), place: prop::sample::Index, flip in 1..=255_u8) {
            let mut bytes = encode(&frames, 20);
            *place.get_mut(&mut bytes) ^= flip;
            for frame in decode(&bytes).0 {
                prop_assert!(frames.contains(&frame) || crate::frame::open(&frame).is_err());
            }
        }
    }
}
