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

/// Converts a file in UTF-16, a line at a time.
#[derive(Debug, Default)]
pub(crate) struct Utf16Lines {
    decoder: crate::utf16::Utf16Decoder,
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

impl Utf16Lines {
    /// Converts the front of `input`, up to the end of a line or until `out` has a few kilobytes.
    ///
    /// NULs are dropped, and an unpaired surrogate becomes U+FFFD.
    pub(crate) fn convert(&mut self, encoding: TextEncoding, input: &mut &[u8], out: &mut Vec<u8>) {
        self.decoder.is_big_endian = encoding == TextEncoding::Utf16Be;
        while let Some(&byte) = input.split_off_first() {
            for read in self.decoder.push(byte) {
                match read.unwrap_or(char::REPLACEMENT_CHARACTER) {
                    '\0' => self.skipped_nul_bytes += 2,
                    character => out.extend(character.encode_utf8(&mut [0; 4]).bytes()),
                }
            }
            if out.ends_with(b"\n") || out.len() >= PIECE_BYTES {
                return;
            }
        }
    }

    /// Returns how many of the bytes that it was given are not yet part of a code unit.
    pub(crate) fn held_bytes(&self) -> u64 {
        self.decoder.has_odd_byte().into()
    }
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
