//! A binary arithmetic coder, in which a bit that is nearly certain takes a small fraction of a bit.
//!
//! Both ends keep an interval of 32-bit numbers. Each bit narrows it in proportion to its probability. A leading byte that
//! both bounds share is final, and is shifted out.

#![deny(clippy::indexing_slicing)]

/// One end of a coded message. A model that is written once over this cannot differ between the ends.
pub(super) trait BitCoder {
    /// An encoder writes `bit` and returns it. A decoder ignores it, and returns the bit that it reads.
    fn code(&mut self, probability: Probability, bit: bool) -> bool;
}

/// How likely a bit is to be 1, in 65,536ths.
#[derive(Clone, Copy, Debug)]
pub(super) struct Probability(u16);

#[derive(Debug, Default)]
pub(super) struct BitEncoder {
    interval: Interval,
    bytes: Vec<u8>,
}

/// Past the end of its bytes it reads zeros.
pub(super) struct BitDecoder<'a> {
    interval: Interval,
    /// The next four bytes.
    window: u32,
    bytes: &'a [u8],
}

#[derive(Debug)]
struct Interval {
    low: u32,
    high: u32,
}

impl Probability {
    pub(super) const EVEN: Self = Self(1 << 15);

    /// Codes a bit, and moves towards it.
    pub(super) fn code(&mut self, coder: &mut dyn BitCoder, bit: bool) -> bool {
        let bit = coder.code(*self, bit);
        self.0 = if bit { self.0 + (!self.0 >> INERTIA) } else { self.0 - (self.0 >> INERTIA) };
        bit
    }
}

/// Codes the low `count` bits of a number, all of them equally likely.
pub(super) fn code_bits(coder: &mut dyn BitCoder, number: u64, count: u32) -> u64 {
    let bits =
        (0..count).rev().map(|place| coder.code(Probability::EVEN, number >> place & 1 == 1));
    bits.fold(0, |number, bit| number << 1 | u64::from(bit))
}

impl BitEncoder {
    pub(super) fn finish(mut self) -> Vec<u8> {
        self.bytes.extend(self.interval.low.to_be_bytes());
        self.bytes
    }
}

impl BitCoder for BitEncoder {
    fn code(&mut self, probability: Probability, bit: bool) -> bool {
        self.interval.narrow(probability, bit);
        while let Some(byte) = self.interval.shift() {
            self.bytes.push(byte);
        }
        bit
    }
}

impl<'a> BitDecoder<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        let mut decoder = Self { interval: Interval::default(), window: 0, bytes };
        (0..size_of::<u32>()).for_each(|_| decoder.read_byte());
        decoder
    }

    fn read_byte(&mut self) {
        let byte = self.bytes.split_off_first().copied().unwrap_or(0);
        self.window = self.window << 8 | u32::from(byte);
    }
}

impl BitCoder for BitDecoder<'_> {
    fn code(&mut self, probability: Probability, _: bool) -> bool {
        let bit = self.window <= self.interval.middle(probability);
        self.interval.narrow(probability, bit);
        while self.interval.shift().is_some() {
            self.read_byte();
        }
        bit
    }
}

impl Default for Interval {
    fn default() -> Self {
        Self { low: 0, high: u32::MAX }
    }
}

impl Interval {
    /// Returns the last number that stands for a 1. It is below `high`, so neither part is empty.
    fn middle(&self, probability: Probability) -> u32 {
        let width = self.high - self.low;
        let share = u32::from(probability.0);
        self.low + (width >> 16) * share + (((width & 0xffff) * share) >> 16)
    }

    fn narrow(&mut self, probability: Probability, bit: bool) {
        let middle = self.middle(probability);
        if bit { self.high = middle } else { self.low = middle + 1 }
    }

    /// Removes the leading byte, if it is final.
    fn shift(&mut self) -> Option<u8> {
        let [byte, ..] = self.low.to_be_bytes();
        ((self.low ^ self.high) >> 24 == 0).then(|| {
            self.low <<= 8;
            self.high = self.high << 8 | 0xff;
            byte
        })
    }
}

/// Each bit moves a probability by a sixteenth of the way.
const INERTIA: u32 = 4;
