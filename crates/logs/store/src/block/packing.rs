//! How a known number of unsigned integers becomes bytes.

#![deny(clippy::indexing_slicing)]

use strobe_wire::logs::varint;

use super::section::{SectionReader, SectionWriter};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum IntegerPacking {
    /// Varints among the section's inline values, for short sequences.
    Inline = 0,
    /// A frame of varints, in which zstd finds repetitions.
    Varints = 1,
    /// The raw low bits of all integers, then a frame with a bucket for each. For measurements, whose low bits are
    /// noise. Buckets 0 to 15 are those integers; above, there are 4 buckets for each power of 2.
    Buckets = 2,
}

impl IntegerPacking {
    pub(super) fn from_code(code: u8) -> Option<Self> {
        [Self::Inline, Self::Varints, Self::Buckets].get(usize::from(code)).copied()
    }

    pub(super) fn write(self, writer: &mut SectionWriter, values: &[u64], level: i32) {
        match self {
            Self::Inline => values.iter().for_each(|&value| varint::put(&mut writer.inline, value)),
            Self::Varints => writer.put_frame(&varints(values), level),
            Self::Buckets => {
                varint::put_bytes(&mut writer.tail, &low_bits(values));
                writer.put_frame(&buckets(values), level);
            }
        }
    }

    /// Appends `count` integers to `out`.
    pub(super) fn read(
        self,
        reader: &mut SectionReader<'_>,
        count: usize,
        out: &mut Vec<u64>,
    ) -> Option<()> {
        out.reserve(count);
        match self {
            Self::Inline => read_varints(&mut reader.inline, count, out),
            Self::Varints => read_varints(&mut reader.take_frame(count * 10)?, count, out),
            Self::Buckets => {
                let bits = varint::take_bytes(&mut reader.tail)?;
                let buckets = reader.take_frame(count).filter(|frame| frame.len() == count)?;
                read_buckets(buckets, bits, out);
                Some(())
            }
        }
    }

    pub(super) fn skip(self, reader: &mut SectionReader<'_>, count: usize) -> Option<()> {
        match self {
            Self::Inline => (0..count).try_for_each(|_| varint::take(&mut reader.inline).map(drop)),
            Self::Varints => reader.skip_frame(),
            Self::Buckets => varint::take_bytes(&mut reader.tail).and_then(|_| reader.skip_frame()),
        }
    }

    /// Returns about how many bytes the integers take, by compressing them.
    pub(super) fn trial_size(self, writer: &mut SectionWriter, values: &[u64]) -> usize {
        if let Some(sample) = values.get(..TRIAL_COUNT).filter(|_| values.len() > 2 * TRIAL_COUNT) {
            return self.trial_size(writer, sample) * (values.len() / 64) / (TRIAL_COUNT / 64);
        }
        if self != Self::Buckets {
            return writer.trial_size(&varints(values));
        }
        let buckets = buckets(values);
        let bits: usize = buckets.iter().map(|&bucket| usize::from(low_bit_count(bucket))).sum();
        writer.trial_size(&buckets) + bits / 8
    }
}

/// Returns about how many bytes integers take as buckets, without regard to their order.
pub(super) fn estimate_size(values: impl Iterator<Item = u64>) -> usize {
    let mut counts = [0_usize; 256];
    for value in values {
        if let Some(count) = counts.get_mut(usize::from(bucket(value))) {
            *count += 1;
        }
    }

    let total = log2_sixteenths(counts.iter().sum());
    let used = (0..=u8::MAX).zip(counts).filter(|&(_, count)| count > 0);
    let sixteenths = used.map(|(bucket, count)| {
        // The first use of a bucket costs about a byte.
        128 + count * (total - log2_sixteenths(count) + 16 * usize::from(low_bit_count(bucket)))
    });
    sixteenths.sum::<usize>() / 128
}

/// So many values stand for a longer sequence.
const TRIAL_COUNT: usize = 2048;

/// Interpolates linearly between powers of 2. Integers make the choice of encoding the same on every machine.
fn log2_sixteenths(value: usize) -> usize {
    let exponent = value.checked_ilog2().unwrap_or(0) as usize;
    16 * exponent + ((value << 4 >> exponent) & 15)
}

fn varints(values: &[u64]) -> Vec<u8> {
    if values.iter().fold(0, |bits, value| bits | value) < 0x80 {
        return values.iter().map(|value| value.to_le_bytes()[0]).collect();
    }
    let mut bytes = Vec::with_capacity(values.len() * 2);
    values.iter().for_each(|&value| varint::put(&mut bytes, value));
    bytes
}

fn read_varints(input: &mut &[u8], count: usize, out: &mut Vec<u64>) -> Option<()> {
    if let Some(bytes) = input.get(..count).filter(|bytes| bytes.is_ascii()) {
        out.extend(bytes.iter().map(|&byte| u64::from(byte)));
        *input = input.get(count..)?;
        return Some(());
    }
    let start = out.len();
    out.resize(start + count, 0);
    let mut rest = *input;
    for value in out.get_mut(start..)? {
        // Lengths of 1 and 2 bytes alternate unpredictably, so they share a path without a branch.
        *value = match *rest {
            [first, second, ..] if first & second < 0x80 => {
                let more = first >> 7;
                rest = rest.get(1 + usize::from(more)..)?;
                u64::from(first & 0x7f) | u64::from(second * more) << 7
            }
            _ => varint::take(&mut rest)?,
        };
    }
    *input = rest;
    Some(())
}

fn buckets(values: &[u64]) -> Vec<u8> {
    values.iter().map(|&value| bucket(value)).collect()
}

#[inline]
fn bucket(value: u64) -> u8 {
    if value < 16 {
        return value.to_le_bytes()[0];
    }
    let exponent = u64::from(value.ilog2());
    (exponent * 4 + (value >> (exponent - 2) & 3)).to_le_bytes()[0]
}

#[inline]
fn low_bit_count(bucket: u8) -> u8 {
    if bucket < 16 { 0 } else { bucket / 4 - 2 }
}

fn low_bits(values: &[u64]) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut pending = 0_u128;
    let mut pending_count = 0;
    for &value in values {
        let count = low_bit_count(bucket(value));
        pending |= u128::from(value & ((1 << count) - 1)) << pending_count;
        pending_count += count;
        if pending_count >= 64 {
            bytes.extend(pending.to_le_bytes().iter().take(8));
            pending >>= 64;
            pending_count -= 64;
        }
    }
    bytes.extend(pending.to_le_bytes().iter().take(usize::from(pending_count.div_ceil(8))));
    bytes
}

/// Bits beyond the end of `bits` are 0.
fn read_buckets(buckets: &[u8], bits: &[u8], out: &mut Vec<u64>) {
    let mut position = 0;
    out.extend(buckets.iter().map(|&bucket| {
        if bucket < 16 {
            return u64::from(bucket);
        }
        let rest = bits.get(position / 8..).unwrap_or_default();
        let window = rest
            .first_chunk()
            .copied()
            .unwrap_or_else(|| std::array::from_fn(|index| rest.get(index).copied().unwrap_or(0)));
        let count = low_bit_count(bucket);
        let low = (u128::from_le_bytes(window) >> (position % 8)) & ((1 << count) - 1);
        position += usize::from(count);
        u64::from(4 | bucket & 3) << count | u64::try_from(low).unwrap_or(0)
    }));
}
