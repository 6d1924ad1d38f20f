//! Fields of a device's reply. Each is `None` if the reply ends before it.

use std::ops::Range;

pub(crate) fn little_endian(bytes: &[u8], field: Range<usize>) -> Option<u128> {
    Some(bytes.get(field)?.iter().rev().fold(0, |value, byte| value << 8 | u128::from(*byte)))
}

pub(crate) fn big_endian(bytes: &[u8], field: Range<usize>) -> Option<u128> {
    Some(bytes.get(field)?.iter().fold(0, |value, byte| value << 8 | u128::from(*byte)))
}

/// Reads 16 bits, the low byte first.
pub(crate) fn word(bytes: &[u8], at: usize) -> Option<u16> {
    Some(u16::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

/// Reads ASCII that is padded with spaces or zeros. Any other byte becomes `?`, as in smartctl.
pub(crate) fn text(bytes: &[u8], field: Range<usize>) -> Option<String> {
    let printable = |byte: &u8| match byte {
        0 => ' ',
        b' '..=b'~' => char::from(*byte),
        _ => '?',
    };
    Some(bytes.get(field)?.iter().map(printable).collect::<String>().trim().to_owned())
}
