//! Recognises a file's encoding by its first 4 bytes, and converts UTF-16 to UTF-8.

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum TextEncoding {
    #[default]
    Undecided,
    /// UTF-8, or anything else in which a line ends with byte 10. The bytes are kept as they are.
    Bytes,
    Utf16Le,
    Utf16Be,
    Binary,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct DetectedEncoding {
    pub(crate) encoding: TextEncoding,
    /// The length of the byte order mark.
    pub(crate) mark_bytes: usize,
}

/// Converts UTF-16 that arrives in pieces of any length.
#[derive(Debug, Default)]
pub(crate) struct Utf16Decoder {
    odd_byte: Option<u8>,
    high_surrogate: Option<u16>,
    pub(crate) skipped_nul_bytes: u64,
}

impl TextEncoding {
    pub(crate) const ALL: [Self; 5] =
        [Self::Undecided, Self::Bytes, Self::Utf16Le, Self::Utf16Be, Self::Binary];

    /// Returns `None` if more bytes are needed. More bytes never change the answer.
    pub(crate) fn detect(head: &[u8]) -> Option<DetectedEncoding> {
        let mut is_open = false;
        for &(signature, encoding, mark_bytes) in SIGNATURES {
            let fits = |(&wanted, &byte): (&u8, &u8)| match wanted {
                PRINTABLE => matches!(byte, b' '..=b'~'),
                _ => byte == wanted,
            };
            if signature.iter().zip(head).all(fits) {
                if head.len() >= signature.len() {
                    return Some(DetectedEncoding { encoding, mark_bytes });
                }
                is_open = true;
            }
        }
        (!is_open).then_some(DetectedEncoding { encoding: Self::Bytes, mark_bytes: 0 })
    }
}

impl Utf16Decoder {
    /// Converts the front of `input`, up to the end of a line or until `out` has a few kilobytes.
    ///
    /// NULs are dropped, and an unpaired surrogate becomes U+FFFD.
    pub(crate) fn convert(&mut self, encoding: TextEncoding, input: &mut &[u8], out: &mut Vec<u8>) {
        while let Some(&byte) = input.split_off_first() {
            let Some(first) = self.odd_byte.take() else {
                self.odd_byte = Some(byte);
                continue;
            };
            let unit = match encoding {
                TextEncoding::Utf16Be => u16::from_be_bytes([first, byte]),
                _ => u16::from_le_bytes([first, byte]),
            };
            self.convert_unit(unit, out);
            if unit == u16::from(b'\n') || out.len() >= PIECE_BYTES {
                return;
            }
        }
    }

    /// Returns how many of the bytes that it was given are not yet part of a code unit.
    pub(crate) fn held_bytes(&self) -> u64 {
        self.odd_byte.is_some().into()
    }

    fn convert_unit(&mut self, unit: u16, out: &mut Vec<u8>) {
        let high = self.high_surrogate.take();
        let mut current = Some(unit);
        match unit {
            0 => {
                self.skipped_nul_bytes += 2;
                current = None;
            }
            0xd800..0xdc00 => self.high_surrogate = current.take(),
            _ => {}
        }
        for decoded in char::decode_utf16(high.into_iter().chain(current)) {
            push_char(out, decoded.unwrap_or(char::REPLACEMENT_CHARACTER));
        }
    }
}

fn push_char(out: &mut Vec<u8>, character: char) {
    out.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
}

pub(crate) const HEAD_BYTES_MAX: usize = 4;
const PIECE_BYTES: usize = 4096;
/// In a signature, any printable ASCII character.
const PRINTABLE: u8 = b'?';
/// The first bytes, what they mean, and how many of them are a byte order mark. None is a prefix of another.
const SIGNATURES: &[(&[u8], TextEncoding, usize)] = &[
    (b"\xef\xbb\xbf", TextEncoding::Bytes, 3),
    (b"\xff\xfe", TextEncoding::Utf16Le, 2),
    (b"\xfe\xff", TextEncoding::Utf16Be, 2),
    (b"?\0?\0", TextEncoding::Utf16Le, 0),
    (b"\0?\0?", TextEncoding::Utf16Be, 0),
    // A compressed file can be too short for the count of control characters: gzip, zstd, xz, LZ4.
    (b"\x1f\x8b\x08", TextEncoding::Binary, 0),
    (b"\x28\xb5\x2f\xfd", TextEncoding::Binary, 0),
    (b"\xfd7zX", TextEncoding::Binary, 0),
    (b"\x04\x22\x4d\x18", TextEncoding::Binary, 0),
];
