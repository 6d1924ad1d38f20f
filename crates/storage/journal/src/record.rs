//! The format of a log file: the magic, then records of `[length u32][CRC32C u32][payload]`.

/// Appends a record to `to`. `length` is the total length of `parts`.
pub(crate) fn put_record(to: &mut Vec<u8>, length: u32, parts: &[&[u8]]) {
    let start = to.len();
    to.extend_from_slice(&length.to_le_bytes());
    to.extend_from_slice(&[0; 4]);
    for part in parts {
        to.extend_from_slice(part);
    }

    // The CRC is filled in last, when the parts lie in one piece.
    let sum = crc(length.to_le_bytes(), &to[start + HEADER_BYTES..]);
    to[start + 4..start + HEADER_BYTES].copy_from_slice(&sum.to_le_bytes());
}

/// The checksum of a record.
pub(crate) fn crc(length: [u8; 4], payload: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&length), payload)
}

/// The maximum size of a record's payload.
pub const RECORD_BYTES_MAX: usize = 16 << 20;
/// The first bytes of a file.
pub(crate) const MAGIC: [u8; 4] = *b"SJL1";
/// Length and CRC before a payload.
pub(crate) const HEADER_BYTES: usize = 8;
