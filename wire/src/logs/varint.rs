//! Integers of variable length (LEB128), and byte strings that begin with their length.
//!
//! The `take` functions advance their input, and return `None` if it is malformed or ends too soon.

/// Appends an unsigned integer.
#[inline]
pub fn put(out: &mut Vec<u8>, value: u64) {
    encode(value, |byte| out.push(byte));
}

/// Passes on the bytes of an unsigned integer.
#[inline]
pub(crate) fn encode(mut value: u64, mut push: impl FnMut(u8)) {
    while value >= 0x80 {
        push(value.to_le_bytes()[0] | 0x80);
        value >>= 7;
    }
    push(value.to_le_bytes()[0]);
}

/// Appends a signed integer in zigzag encoding, so that small negative numbers are short.
#[inline]
pub fn put_signed(out: &mut Vec<u8>, value: i64) {
    put(out, ((value << 1) ^ (value >> 63)).cast_unsigned());
}

/// Appends a length and that many bytes.
#[inline]
pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// Reads an unsigned integer.
#[inline]
pub fn take(input: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = *input.split_off_first()?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

/// Reads a signed integer.
#[inline]
pub fn take_signed(input: &mut &[u8]) -> Option<i64> {
    let zigzag = take(input)?;
    Some((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
}

/// Reads a length and that many bytes.
#[inline]
pub fn take_bytes<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(take(input)?).ok()?;
    input.split_off(..length)
}

/// Reads a length and that many bytes of UTF-8.
#[inline]
pub fn take_text<'a>(input: &mut &'a [u8]) -> Option<&'a str> {
    str::from_utf8(take_bytes(input)?).ok()
}
