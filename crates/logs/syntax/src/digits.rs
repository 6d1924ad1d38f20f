//! Finds the digits of a line, which mark its variable parts.

/// Returns where the first digit from `position` on is.
///
/// Tests 8 bytes at a time, since most of a line has no digit.
#[inline]
#[must_use]
pub fn find_digit(line: &[u8], mut position: usize) -> Option<usize> {
    const ONES: u64 = u64::MAX / 255;
    while let Some(bytes) = line.get(position..)?.first_chunk() {
        // A digit becomes 0 to 9, and only those stay below 128 when 118 is added.
        let values = u64::from_le_bytes(*bytes) ^ (ONES * 0x30);
        let digits = !(((values & (ONES * 0x7f)) + ONES * 118) | values) & (ONES * 0x80);
        if digits != 0 {
            return Some(position + digits.trailing_zeros() as usize / 8);
        }
        position += 8;
    }
    line.get(position..)?.iter().position(u8::is_ascii_digit).map(|offset| position + offset)
}
