//! The bit stream of a chunk, and the codes in it.

/// Reads zeros beyond the end, so that [`Self::is_overrun`] need be asked only once for each sample.
pub(super) struct BitReader<'a> {
    bytes: &'a [u8],
    position: usize,
}

/// A float that is coded by the bits in which it differs from the one before.
#[derive(Clone, Copy, Default)]
pub(super) struct XorFloat {
    bits: u64,
    leading: u8,
    trailing: u8,
}

impl<'a> BitReader<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, position: 0 }
    }

    pub(super) fn is_overrun(&self) -> bool {
        self.position > 8 * self.bytes.len()
    }

    /// Reads up to 64 bits.
    pub(super) fn bits(&mut self, count: u8) -> u64 {
        let bits = self.peek().checked_shr(64 - u32::from(count)).unwrap_or(0);
        self.position += usize::from(count);
        bits
    }

    pub(super) fn small(&mut self, count: u8) -> u8 {
        let [low, ..] = self.bits(count).to_le_bytes();
        low
    }

    pub(super) fn float(&mut self) -> f64 {
        f64::from_bits(self.bits(64))
    }

    pub(super) fn varint(&mut self) -> u64 {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.bits(8);
            value |= (byte & 0x7f) << shift;
            if byte < 0x80 {
                break;
            }
        }
        value
    }

    pub(super) fn unsigned(&mut self, widths: &[u8]) -> u64 {
        let width = self.width(widths);
        self.bits(width)
    }

    pub(super) fn signed(&mut self, widths: &[u8]) -> i64 {
        let width = self.width(widths);
        let value = self.bits(width).cast_signed();
        // Unlike in two's complement, the middle value is positive.
        if (1..64).contains(&width) && value > 1 << (width - 1) {
            value - (1 << width)
        } else {
            value
        }
    }

    pub(super) fn twos_complement(&mut self, width: u8) -> i64 {
        (self.bits(width) << (64 - width)).cast_signed() >> (64 - width)
    }

    /// Reads ones up to a zero, or `count_max` of them. Returns their number.
    pub(super) fn ones(&mut self, count_max: usize) -> usize {
        let ones = (self.peek().leading_ones() as usize).min(count_max);
        self.position += count_max.min(ones + 1);
        ones
    }

    /// Reads ones up to a zero. Their number chooses a width, and beyond the last comes 64, without the zero.
    fn width(&mut self, widths: &[u8]) -> u8 {
        widths.get(self.ones(widths.len())).copied().unwrap_or(64)
    }

    fn peek(&self) -> u64 {
        let rest = self.bytes.get(self.position / 8..).unwrap_or_default();
        let padded = || std::array::from_fn(|at| rest.get(at).copied().unwrap_or(0));
        ((u128::from_be_bytes(rest.first_chunk().copied().unwrap_or_else(padded))
            << (self.position % 8))
            >> 64) as u64
    }
}

impl XorFloat {
    /// Reads the value of the sample with this index.
    pub(super) fn read(&mut self, index: u16, input: &mut BitReader<'_>) -> f64 {
        if index == 0 {
            self.bits = input.bits(64);
        } else if input.bits(1) == 1 {
            self.change(input.bits(1) == 1, input);
        }
        self.value()
    }

    /// Reads the bits that differ, after their new place if they `have_moved`.
    pub(super) fn change(&mut self, have_moved: bool, input: &mut BitReader<'_>) -> f64 {
        if have_moved {
            self.leading = input.small(5);
            let width = Some(input.small(6)).filter(|it| *it > 0).unwrap_or(64);
            self.trailing = 64_u8.saturating_sub(self.leading + width);
        }
        self.bits ^= input.bits(64 - self.leading - self.trailing) << self.trailing;
        self.value()
    }

    pub(super) fn value(self) -> f64 {
        f64::from_bits(self.bits)
    }
}
