//! Packs the flight recorder's samples, taken a hundred times a second, as deltas from one to the next.
//!
//! ```text
//! block   sample*             the first sample is a delta from zero, so a block stands alone
//! sample  µs since the previous, varint | bitmap of changed columns | their deltas, zigzag varints
//! ```
//!
//! Each value is stored as a *cell*: the value plus one, with 0 for "no value". Most samples of a quiet
//! host take a dozen bytes. A minute of fifty columns takes about 100 KiB, where plain rows would take 2.4
//! MB.
//!
//! [`BurstPacker`] fills a block that fits a frame, without allocating. [`unpack`] accepts untrusted bytes.

use crate::limits::SECTION_COLUMNS_MAX;
use crate::logs::varint;

/// A block being filled.
#[derive(Clone, Debug)]
pub struct BurstPacker {
    bytes: [u8; BURST_BYTES_MAX],
    length: usize,
    samples: u16,
    columns: usize,
    last_us: u64,
    /// The previous sample, which the next one's deltas refer to.
    cells: [u64; BURST_COLUMNS_MAX],
}

/// The block has no room for another sample.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BlockFull;

impl BurstPacker {
    /// Creates an empty block for samples of `columns` values.
    ///
    /// # Panics
    /// If `columns` exceeds [`BURST_COLUMNS_MAX`].
    #[must_use]
    pub fn new(columns: usize) -> Self {
        assert!(columns <= BURST_COLUMNS_MAX, "{columns} columns in a burst");
        Self {
            bytes: [0; BURST_BYTES_MAX],
            length: 0,
            samples: 0,
            columns,
            last_us: 0,
            cells: [0; BURST_COLUMNS_MAX],
        }
    }

    /// Empties the block and sets the number of columns.
    ///
    /// # Panics
    /// If `columns` exceeds [`BURST_COLUMNS_MAX`].
    pub fn clear(&mut self, columns: usize) {
        assert!(columns <= BURST_COLUMNS_MAX, "{columns} columns in a burst");
        (self.length, self.samples, self.columns, self.last_us) = (0, 0, columns, 0);
        self.cells.fill(0);
    }

    /// Adds a sample. `at_us` may count from any origin that is the same throughout the block.
    ///
    /// # Errors
    /// The sample might not fit. The block is unchanged.
    pub fn push(&mut self, at_us: u64, values: &[Option<u64>]) -> Result<(), BlockFull> {
        assert!(values.len() == self.columns, "a sample of other columns");

        // Check for the worst case first, so that a sample is never left half written.
        let changed =
            values.iter().zip(&self.cells).filter(|(value, cell)| to_cell(**value) != **cell);
        let room = VARINT_BYTES_MAX * (1 + changed.count()) + self.columns.div_ceil(8);
        if BURST_BYTES_MAX - self.length < room || self.samples == u16::MAX {
            return Err(BlockFull);
        }

        // The time of the first sample is in the frame's header.
        let after_us = if self.samples == 0 { 0 } else { at_us.saturating_sub(self.last_us) };
        self.put_varint(after_us);

        // `clear` leaves the old bytes in place, so the bitmap has to be zeroed.
        let bitmap = self.length;
        self.length += self.columns.div_ceil(8);
        self.bytes[bitmap..self.length].fill(0);
        for (column, value) in values.iter().enumerate() {
            // The difference wraps, so any two values have a delta that the reader can add back.
            let change = to_cell(*value).wrapping_sub(self.cells[column]).cast_signed();
            if change != 0 {
                self.bytes[bitmap + column / 8] |= 1 << (column % 8);

                // Zigzag encoding keeps small negative deltas short.
                self.put_varint((change << 1 ^ change >> 63).cast_unsigned());
                self.cells[column] = to_cell(*value);
            }
        }

        self.last_us = at_us;
        self.samples += 1;
        Ok(())
    }

    /// Returns the bytes packed so far.
    #[must_use]
    pub fn packed(&self) -> &[u8] {
        &self.bytes[..self.length]
    }

    /// Columns of each sample.
    #[must_use]
    pub fn columns(&self) -> usize {
        self.columns
    }

    /// Returns the number of samples in the block.
    #[must_use]
    pub fn samples(&self) -> u16 {
        self.samples
    }

    fn put_varint(&mut self, value: u64) {
        varint::encode(value, |byte| {
            self.bytes[self.length] = byte;
            self.length += 1;
        });
    }
}

/// Calls `visit` for each sample of a block with the µs since the first sample, the values, and their
/// validity bitmap (bit `i % 8` of byte `i / 8`).
///
/// Returns `None` if the bytes are not a block of that many samples and columns. Some samples may have been
/// visited by then.
pub fn unpack(
    packed: &[u8],
    columns: usize,
    samples: u16,
    mut visit: impl FnMut(u64, &[u64], &[u8]),
) -> Option<()> {
    // The count comes from the frame, and has to fit the fixed arrays below.
    if columns == 0 || BURST_COLUMNS_MAX < columns {
        return None;
    }

    // These carry over from sample to sample, since only changed columns are stored.
    let mut rest = packed;
    let mut cells = [0_u64; BURST_COLUMNS_MAX];
    let (mut values, mut valid) = ([0_u64; BURST_COLUMNS_MAX], [0_u8; BURST_COLUMNS_MAX / 8]);
    let mut at_us = 0_u64;
    for _ in 0..samples {
        at_us = at_us.checked_add(varint::take(&mut rest)?)?;
        let bitmap = rest.split_off(..columns.div_ceil(8))?;
        for column in 0..columns {
            if bitmap.get(column / 8)? >> (column % 8) & 1 == 1 {
                let zigzag = varint::take(&mut rest)?;
                let change = (zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed();
                let cell = cells.get_mut(column)?;
                *cell = cell.wrapping_add(change.cast_unsigned());

                // Undo `to_cell`: 0 clears the validity bit, anything else is the value plus one.
                *values.get_mut(column)? = cell.wrapping_sub(u64::from(*cell != 0));
                let byte = valid.get_mut(column / 8)?;
                *byte = *byte & !(1 << (column % 8)) | u8::from(*cell != 0) << (column % 8);
            }
        }
        visit(at_us, values.get(..columns)?, valid.get(..columns.div_ceil(8))?);
    }

    // Bytes left over mean that the counts do not match the block.
    rest.is_empty().then_some(())
}

/// Converts a value to its cell. `u64::MAX` wraps around and so reads back as "no value".
fn to_cell(value: Option<u64>) -> u64 {
    value.map_or(0, |value| value.wrapping_add(1))
}

/// The maximum size of a block, such that its frame fits a ring slot.
pub const BURST_BYTES_MAX: usize = 3968;
/// The maximum number of columns. A sample that changes all of them still fits a block.
pub const BURST_COLUMNS_MAX: usize = 128;
const VARINT_BYTES_MAX: usize = 10;
const _: () = assert!(BURST_COLUMNS_MAX <= SECTION_COLUMNS_MAX);
const _: () = assert!(VARINT_BYTES_MAX * (1 + BURST_COLUMNS_MAX) + 16 < BURST_BYTES_MAX);
// 80 header + 8 for the counts and the box, which rkyv pads to 16 at most.
const _: () = assert!(BURST_BYTES_MAX + 80 + 16 <= crate::limits::FRAME_BYTES_MAX);

#[cfg(test)]
mod tests {
    use super::*;

    fn samples(packer: &BurstPacker, columns: usize) -> Vec<(u64, Vec<Option<u64>>)> {
        let mut found = Vec::new();
        let visit = |at_us, values: &[u64], valid: &[u8]| {
            let value = |n: usize| (valid[n / 8] >> (n % 8) & 1 == 1).then_some(values[n]);
            found.push((at_us, (0..columns).map(value).collect()));
        };
        unpack(packer.packed(), columns, packer.samples(), visit).unwrap();
        found
    }

    #[test]
    fn what_is_packed_is_what_is_unpacked() {
        let mut packer = BurstPacker::new(9);
        let mut wanted = Vec::new();
        for n in 0..40_u64 {
            let some = |value: u64| (n % 7 != 3).then_some(value);
            let fixed = [Some(0), None, Some(u64::MAX - 1), Some(5)];
            let moving = [some(n), some(1000 - n * n % 900), some(n << 50), some(7), Some(n / 20)];
            let values: Vec<_> = fixed.into_iter().chain(moving).collect();
            packer.push(1_000_000 + n * 10_000, &values).unwrap();
            wanted.push((n * 10_000, values));
        }
        assert_eq!(samples(&packer, 9), wanted);
        packer.clear(2);
        packer.push(77, &[Some(1), None]).unwrap();
        assert_eq!(samples(&packer, 2), [(0, vec![Some(1), None])]);
    }

    #[test]
    fn a_full_block_says_so_and_stays_whole() {
        let mut packer = BurstPacker::new(BURST_COLUMNS_MAX);
        let mut pushed = 0;
        let values = |n: u64| [Some(if n.is_multiple_of(2) { u64::MAX - 1 } else { 0 }); 128];
        while packer.push(pushed, &values(pushed)).is_ok() {
            pushed += 1;
        }
        assert!(1 < pushed);
        assert_eq!(samples(&packer, 128).len(), usize::try_from(pushed).unwrap());
    }

    #[test]
    fn a_quiet_minute_is_small() {
        let (mut packer, mut bytes) = (BurstPacker::new(50), 0);
        let mut values = [Some(1_000_000_000); 50];
        for n in 0..6000_u64 {
            for value in values.iter_mut().take(6).flatten() {
                *value += 1 + n % 90;
            }
            if packer.push(n * 10_000, &values).is_err() {
                bytes += packer.packed().len();
                packer.clear(50);
                packer.push(n * 10_000, &values).unwrap();
            }
        }
        bytes += packer.packed().len();
        assert!(bytes < 120 << 10, "{bytes} bytes");
    }

    #[test]
    fn foreign_bytes_are_refused() {
        let mut packer = BurstPacker::new(3);
        packer.push(0, &[Some(1), None, Some(3)]).unwrap();
        let good = packer.packed();
        let check = |bytes: &[u8], columns, samples| unpack(bytes, columns, samples, |_, _, _| ());
        assert_eq!(check(good, 3, 1), Some(()));
        assert_eq!(check(good, 3, 2), None);
        assert_eq!(check(good, 0, 1), None);
        assert_eq!(check(good, 9999, 1), None);
        assert_eq!(check(&good[..good.len() - 1], 3, 1), None);
        assert_eq!(check(&[0xff; 200], 3, 1), None);
        let mut random = crate::random::SeededRandom::new(1);
        for _ in 0..20_000 {
            let mut bytes = [0; 64];
            for byte in &mut bytes {
                *byte = random.byte() & if random.one_in(3) { 0xff } else { 0x0f };
            }
            let _ = check(&bytes, 1 + usize::from(bytes[0]) % 128, 5);
        }
    }
}
