//! How a known number of unsigned integers becomes bytes.

#![deny(clippy::indexing_slicing)]

use strobe_wire::logs::varint;

use super::numbers::{WINDOW_BYTES, byte_mask};
use super::section::{SectionReader, SectionWriter, log2_sixteenths};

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

/// The start of a sequence.
#[derive(Clone, Copy, Debug)]
pub(super) struct SequencePrefix {
    /// The length of the whole.
    pub count: usize,
    pub wanted: usize,
}

impl SequencePrefix {
    pub(super) fn whole(count: usize) -> Self {
        Self { count, wanted: count }
    }
}

impl IntegerPacking {
    pub(super) fn from_code(code: u8) -> Option<Self> {
        [Self::Inline, Self::Varints, Self::Buckets].get(usize::from(code)).copied()
    }

    pub(super) fn write(self, writer: &mut SectionWriter, values: &[u64], level: i32) {
        match self {
            Self::Inline => values.iter().for_each(|&value| varint::put(&mut writer.inline, value)),
            Self::Varints => writer.put_integer_frame(&varints(values), level),
            Self::Buckets => {
                varint::put_bytes(&mut writer.tail, &low_bits(values));
                writer.put_integer_frame(&buckets(values), level);
            }
        }
    }

    /// Appends the wanted integers to `out`, and passes over the others.
    pub(super) fn read(
        self,
        reader: &mut SectionReader<'_>,
        prefix: SequencePrefix,
        out: &mut Vec<u64>,
    ) -> Option<()> {
        let SequencePrefix { count, wanted } = prefix;
        out.reserve(wanted);
        match self {
            Self::Inline => {
                read_varints(&mut reader.inline, wanted, out)?;
                self.skip(reader, count - wanted)
            }
            Self::Varints => read_varints(&mut reader.take_frame(count * 10)?, wanted, out),
            Self::Buckets => {
                let bits = varint::take_bytes(&mut reader.tail)?;
                let buckets = reader.take_frame(count).filter(|frame| frame.len() == count)?;
                read_buckets(buckets.get(..wanted)?, bits, out);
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
    let mut values = out.get_mut(start..)?;
    while !values.is_empty() {
        let is_short = input.iter().take(3).any(|&byte| byte < 0x80);
        let mut taken = if is_short { read_short_varints(input, values) } else { 0 };
        if taken == 0 {
            *values.first_mut()? = varint::take(input)?;
            taken = 1;
        }
        values = values.get_mut(taken..)?;
    }
    Some(())
}

/// Reads the varints of up to 3 bytes at the start of one window, and returns how many.
///
/// Their lengths alternate unpredictably. With a mask of all their ends, no read has to wait for the one before it.
#[inline]
fn read_short_varints(input: &mut &[u8], values: &mut [u64]) -> usize {
    let Some(window) = input.first_chunk::<{ WINDOW_BYTES + 3 }>() else { return 0 };
    let mut ends = byte_mask(window, |byte| byte < 0x80);
    let mut start = 0;
    let mut taken = 0;
    for value in values {
        let length = ends.trailing_zeros() as usize + 1 - start;
        let bytes = window.get(start..).and_then(<[u8]>::first_chunk);
        let Some(bytes) = bytes.filter(|_| ends != 0 && length <= 3) else { break };

        let word = u32::from_le_bytes(*bytes) & ((1 << (8 * length)) - 1);
        *value = (word & 0x7f | word >> 1 & 0x3f80 | word >> 2 & 0x1f_c000).into();
        ends &= ends - 1;
        start += length;
        taken += 1;
    }
    *input = input.get(start..).unwrap_or_default();
    taken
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
const fn low_bit_count(bucket: u8) -> u8 {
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
    let start = out.len();
    out.resize(start + buckets.len(), 0);
    let mut position = 0;
    for (value, &bucket) in out.split_at_mut(start).1.iter_mut().zip(buckets) {
        let BucketBits { high, low_mask, low_count } =
            BUCKET_BITS.get(usize::from(bucket)).copied().unwrap_or_default();
        let low = match bits.get(position / 8..position / 8 + 8).and_then(<[u8]>::first_chunk) {
            Some(window) if low_count <= 56 => u64::from_le_bytes(*window) >> (position % 8),
            _ => bits_at(bits, position),
        };
        *value = high | low & low_mask;
        position += usize::from(low_count);
    }
}

#[cold]
fn bits_at(bits: &[u8], position: usize) -> u64 {
    let rest = bits.get(position / 8..).unwrap_or_default();
    let window = rest
        .first_chunk()
        .copied()
        .unwrap_or_else(|| std::array::from_fn(|index| rest.get(index).copied().unwrap_or(0)));
    u64::try_from(u128::from_le_bytes(window) >> (position % 8) & u128::from(u64::MAX)).unwrap_or(0)
}

/// What a bucket says of its integers.
#[derive(Clone, Copy, Default)]
struct BucketBits {
    high: u64,
    low_mask: u64,
    low_count: u8,
}

/// Small and large integers alternate unpredictably, so a table is faster than a branch.
#[expect(clippy::indexing_slicing, reason = "checked at compile time")]
static BUCKET_BITS: [BucketBits; 256] = {
    let mut table = [BucketBits { high: 0, low_mask: 0, low_count: 0 }; 256];
    let mut bucket = u8::MAX;
    while bucket > 0 {
        let low_count = low_bit_count(bucket);
        let high = if bucket < 16 { bucket } else { 4 | bucket & 3 } as u64;
        table[bucket as usize] =
            BucketBits { high: high << low_count, low_mask: (1 << low_count) - 1, low_count };
        bucket -= 1;
    }
    table
};
