//! Adaptive Golomb-Rice codes, for noisy columns.
//!
//! A number is `n >> k` ones, a zero, and its low `k` bits; `k` follows the mean of the numbers before it.
//! zstd needs whole bytes and one table for all columns of a group; here 11 bits of noise take 11.5. A
//! number far above the mean is escaped: 20 ones, its length, and all its bits.

/// Appends codes to a byte vector, lowest bit first.
#[derive(Debug, Default)]
pub(crate) struct RiceWriter {
    out: Vec<u8>,
    buffer: u64,
    /// The number of bits in `buffer`, below 32 between calls.
    count: u32,
    mean: RunningMean,
}

/// Reads what a [`RiceWriter`] with the same `start` wrote.
#[derive(Debug)]
pub(crate) struct RiceReader<'a> {
    bytes: &'a [u8],
    /// In bits.
    at: usize,
    mean: RunningMean,
}

/// A running mean of the numbers.
#[derive(Clone, Copy, Debug, Default)]
struct RunningMean(u64);

impl RiceWriter {
    /// `start` estimates the bit length of the first numbers.
    pub(crate) fn new(start: u8) -> Self {
        Self { mean: RunningMean::start(start), ..Self::default() }
    }

    pub(crate) fn put(&mut self, number: u64) {
        // The parameter depends only on earlier numbers, so the reader can derive it too.
        let low = self.mean.low_bits();
        self.mean.update(number);
        let ones = number >> low;
        if ones < u64::from(ONES_MAX) {
            self.put_bits((1 << ones) - 1, u32::try_from(ones).unwrap_or(0) + 1);
            self.put_bits(number & ((1 << low) - 1), low);
            return;
        }

        // The unary part of an outlier would be huge, so it is escaped.
        let length = u64::BITS - number.leading_zeros();
        self.put_bits((1 << ONES_MAX) - 1, ONES_MAX);
        self.put_bits(u64::from(length - 1), LENGTH_BITS);
        self.put_bits(number & u64::from(u32::MAX), length.min(32));
        self.put_bits(number >> 32, length.saturating_sub(32));
    }

    pub(crate) fn finish(mut self) -> Vec<u8> {
        let bytes = self.buffer.to_le_bytes();
        self.out.extend(bytes.iter().take(self.count.div_ceil(8) as usize));
        self.out
    }

    /// Appends at most 32 bits.
    #[inline]
    fn put_bits(&mut self, bits: u64, count: u32) {
        self.buffer |= bits << self.count;
        self.count += count;
        if 32 <= self.count {
            let [a, b, c, d, ..] = self.buffer.to_le_bytes();
            self.out.extend_from_slice(&[a, b, c, d]);
            self.buffer >>= 32;
            self.count -= 32;
        }
    }
}

impl<'a> RiceReader<'a> {
    pub(crate) fn new(bytes: &'a [u8], start: u8) -> Self {
        Self { bytes, at: 0, mean: RunningMean::start(start) }
    }

    /// Returns the next number. Past the end it is arbitrary, so ask [`Self::is_cut_off`] after the last.
    #[expect(clippy::inline_always, reason = "see `wide.rs`")]
    #[inline(always)]
    pub(crate) fn take(&mut self) -> u64 {
        let (low, window) = (self.mean.low_bits(), self.peek());
        let ones = window.trailing_ones();
        let number = if ones < ONES_MAX {
            self.at += (ones + 1 + low) as usize;
            u64::from(ones) << low | window >> (ones + 1) & ((1 << low) - 1)
        } else {
            self.take_escaped()
        };

        self.mean.update(number);
        number
    }

    pub(crate) fn is_cut_off(&self) -> bool {
        self.bytes.len() * 8 < self.at
    }

    /// It is rare, but a call would keep the reader's state out of registers.
    #[expect(clippy::inline_always, reason = "see `wide.rs`")]
    #[inline(always)]
    fn take_escaped(&mut self) -> u64 {
        self.at += ONES_MAX as usize;
        let [length, ..] = self.peek().to_le_bytes();
        let length = u32::from(length & ((1 << LENGTH_BITS) - 1)) + 1;
        self.at += LENGTH_BITS as usize;

        // One peek guarantees only 57 bits, so the number is read in two halves.
        let mut number = 0;
        for (from, count) in [(0, length.min(32)), (32, length.saturating_sub(32))] {
            number |= (self.peek() & ((1 << count) - 1)) << from;
            self.at += count as usize;
        }
        number
    }

    /// Returns at least the next 57 bits, padded with zeros past the end.
    #[inline]
    fn peek(&self) -> u64 {
        let start = self.at / 8;
        let window = match self.bytes.get(start..start + 8).and_then(<[u8]>::first_chunk) {
            Some(eight) => u64::from_le_bytes(*eight),
            None => last_word(self.bytes.get(start..).unwrap_or(&[])),
        };
        window >> (self.at % 8)
    }
}

impl RunningMean {
    fn start(bits: u8) -> Self {
        Self((1 << bits.min(NUMBER_BITS)) << WEIGHT)
    }

    /// About log2 of seven tenths of the mean: what makes geometrically distributed numbers shortest.
    #[inline]
    fn low_bits(self) -> u32 {
        u64::BITS - ((self.0 * 11) >> (WEIGHT + 4)).leading_zeros()
    }

    #[inline]
    fn update(&mut self, number: u64) {
        self.0 += number.min(1 << NUMBER_BITS);
        self.0 -= self.0 >> WEIGHT;
    }
}

/// Reads fewer than eight bytes as a little-endian word.
#[cold]
fn last_word(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte))
}

/// A number counts a sixteenth in the mean.
const WEIGHT: u32 = 4;
/// Larger numbers count as this many bits: then 20 ones, a zero and the low bits are 53 at most.
const NUMBER_BITS: u8 = 31;
const ONES_MAX: u32 = 20;
const LENGTH_BITS: u32 = 6;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn numbers_of_any_length_come_back(
            numbers in prop::collection::vec((any::<u64>(), 0..64_u32), 0..200), start in 0..40_u8,
        ) {
            let numbers: Vec<u64> = numbers.into_iter().map(|(n, shift)| n >> shift).collect();
            let mut writer = RiceWriter::new(start);
            numbers.iter().for_each(|&number| writer.put(number));
            let bytes = writer.finish();
            let mut reader = RiceReader::new(&bytes, start);
            for &number in &numbers {
                prop_assert_eq!(reader.take(), number);
            }
            prop_assert!(!reader.is_cut_off());

            // Fewer than eight bits are left, and behind them is the end.
            (0..9).for_each(|_| _ = reader.take());
            prop_assert!(reader.is_cut_off());
        }
    }

    #[test]
    fn noise_takes_little_more_than_its_bits() {
        let mut random = strobe_wire::random::SeededRandom::new(1);
        let mut writer = RiceWriter::new(10);
        for _ in 0..600 {
            writer.put(random.below(1024));
        }
        // Ten bits of noise each.
        assert!(writer.finish().len() < 600 * 11 / 8);
    }
}
