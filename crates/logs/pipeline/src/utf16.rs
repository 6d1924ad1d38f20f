//! Converts UTF-16 that arrives in pieces of any length.

/// Holds the bytes of a character that is not complete yet.
#[derive(Debug, Default)]
pub(crate) struct Utf16Decoder {
    /// The order of the bytes in a code unit.
    pub is_big_endian: bool,
    odd_byte: Option<u8>,
    high_surrogate: Option<u16>,
}

impl Utf16Decoder {
    /// Returns the characters that a byte completes, with `None` for an unpaired surrogate.
    pub(crate) fn push(&mut self, byte: u8) -> impl Iterator<Item = Option<char>> + use<> {
        let mut units = [None; 2];
        if let Some(first) = self.odd_byte.take() {
            let unit =
                u16::from_be_bytes(if self.is_big_endian { [first, byte] } else { [byte, first] });
            units = [self.high_surrogate, Some(unit)];
            self.high_surrogate = units[1].take_if(|unit| (0xd800..0xdc00).contains(unit));
        } else {
            self.odd_byte = Some(byte);
        }
        char::decode_utf16(units.into_iter().flatten()).map(Result::ok)
    }

    /// Returns whether it holds half of a code unit.
    #[must_use]
    pub(crate) fn has_odd_byte(&self) -> bool {
        self.odd_byte.is_some()
    }
}
