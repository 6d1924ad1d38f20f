//! A minimal protobuf reader and writer. Fields are read in place, without a compiled schema or a copy.
//!
//! Anything that the wire format does not allow, and the groups that proto3 dropped, end the iteration with
//! [`MalformedProtobuf`].

#![deny(clippy::indexing_slicing)]

use strobe_wire::logs::varint;

/// The fields of a message that are still to be read.
#[derive(Clone, Debug)]
pub(crate) struct MessageFields<'m> {
    rest: &'m [u8],
}

/// A field's number and value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ProtobufField<'m> {
    pub(crate) number: u64,
    value: FieldValue<'m>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum FieldValue<'m> {
    Varint(u64),
    Fixed64(u64),
    Fixed32(u32),
    Bytes(&'m [u8]),
}

/// The bytes are not a protobuf message, or a field has another type than the schema says.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("malformed protobuf")]
pub struct MalformedProtobuf;

impl<'m> MessageFields<'m> {
    pub(crate) fn new(message: &'m [u8]) -> Self {
        Self { rest: message }
    }

    /// Returns the bytes that are not read yet.
    pub(crate) fn rest(&self) -> &'m [u8] {
        self.rest
    }

    #[inline]
    fn read_field(&mut self) -> Option<ProtobufField<'m>> {
        let tag = self.take_varint()?;

        // The low three bits of a tag are the wire type, and the rest is the field's number.
        let value = match tag & 7 {
            0 => FieldValue::Varint(self.take_varint()?),
            1 => FieldValue::Fixed64(u64::from_le_bytes(self.take(8)?.try_into().ok()?)),
            2 => {
                let length = usize::try_from(self.take_varint()?).ok()?;
                FieldValue::Bytes(self.take(length)?)
            }
            5 => FieldValue::Fixed32(u32::from_le_bytes(self.take(4)?.try_into().ok()?)),
            _ => return None,
        };
        Some(ProtobufField { number: tag >> 3, value })
    }

    fn take_varint(&mut self) -> Option<u64> {
        varint::take(&mut self.rest)
    }

    fn take(&mut self, length: usize) -> Option<&'m [u8]> {
        let (taken, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest;
        Some(taken)
    }
}

impl<'m> Iterator for MessageFields<'m> {
    type Item = Result<ProtobufField<'m>, MalformedProtobuf>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let field = self.read_field();
        if field.is_none() {
            // After a malformed field the start of the next one is unknown.
            self.rest = &[];
        }
        Some(field.ok_or(MalformedProtobuf))
    }
}

impl<'m> ProtobufField<'m> {
    /// Returns the content of a string, bytes or nested message field.
    pub(crate) fn bytes(self) -> Result<&'m [u8], MalformedProtobuf> {
        match self.value {
            FieldValue::Bytes(bytes) => Ok(bytes),
            _ => Err(MalformedProtobuf),
        }
    }

    pub(crate) fn double(self) -> Result<f64, MalformedProtobuf> {
        match self.value {
            FieldValue::Fixed64(bits) => Ok(f64::from_bits(bits)),
            _ => Err(MalformedProtobuf),
        }
    }

    pub(crate) fn int64(self) -> Result<i64, MalformedProtobuf> {
        match self.value {
            FieldValue::Varint(bits) => Ok(bits.cast_signed()),
            _ => Err(MalformedProtobuf),
        }
    }
}

#[cfg(feature = "log-push")]
impl<'m> MessageFields<'m> {
    /// Returns the contents of a repeated string, bytes or message field.
    pub(crate) fn numbered(
        self,
        number: u64,
    ) -> impl Iterator<Item = Result<&'m [u8], MalformedProtobuf>> {
        self.filter(move |field| field.map_or(true, |field| field.number == number))
            .map(|field| field?.bytes())
    }

    /// Returns a message field, which is empty if it is absent.
    pub(crate) fn last_message(&self, number: u64) -> Result<Self, MalformedProtobuf> {
        self.clone().numbered(number).try_fold([].as_slice(), |_, bytes| bytes).map(Self::new)
    }

    /// Returns the last field of this number.
    pub(crate) fn field(
        &self,
        number: u64,
    ) -> Result<Option<ProtobufField<'m>>, MalformedProtobuf> {
        self.clone().try_fold(None, |found, field| {
            Ok(Some(field?).filter(|it| it.number == number).or(found))
        })
    }

    /// Returns the bits of a number field, which is 0 if it is absent.
    pub(crate) fn bits(&self, number: u64) -> Result<u64, MalformedProtobuf> {
        match self.field(number)?.map(|it| it.value) {
            None => Ok(0),
            Some(FieldValue::Varint(bits) | FieldValue::Fixed64(bits)) => Ok(bits),
            Some(_) => Err(MalformedProtobuf),
        }
    }

    /// Returns the bits of a repeated number field, packed or not. `take` reads one that is packed.
    pub(crate) fn repeated(
        &self,
        number: u64,
        take: fn(&mut &[u8]) -> Option<u64>,
    ) -> Result<Vec<u64>, MalformedProtobuf> {
        let mut all = Vec::new();
        for field in self.clone() {
            match Some(field?).filter(|it| it.number == number).map(|it| it.value) {
                None => {}
                Some(FieldValue::Varint(bits) | FieldValue::Fixed64(bits))
                    if all.len() < REPEATED_MAX =>
                {
                    all.push(bits);
                }
                Some(FieldValue::Bytes(mut packed)) => {
                    while !packed.is_empty() {
                        all.push(
                            take(&mut packed)
                                .filter(|_| all.len() < REPEATED_MAX)
                                .ok_or(MalformedProtobuf)?,
                        );
                    }
                }
                Some(_) => return Err(MalformedProtobuf),
            }
        }
        Ok(all)
    }

    /// Returns a string field, with invalid UTF-8 replaced.
    pub(crate) fn last_text(
        &self,
        number: u64,
    ) -> Result<std::borrow::Cow<'m, str>, MalformedProtobuf> {
        Ok(String::from_utf8_lossy(self.last_message(number)?.rest))
    }
}

#[cfg(feature = "log-push")]
impl ProtobufField<'_> {
    pub(crate) fn fixed64(self) -> Result<u64, MalformedProtobuf> {
        self.double().map(f64::to_bits)
    }

    pub(crate) fn fixed32(self) -> Result<u32, MalformedProtobuf> {
        match self.value {
            FieldValue::Fixed32(bits) => Ok(bits),
            _ => Err(MalformedProtobuf),
        }
    }
}

#[cfg(feature = "log-push")]
pub(crate) fn take_fixed64(input: &mut &[u8]) -> Option<u64> {
    Some(u64::from_le_bytes(input.split_off(..8)?.try_into().ok()?))
}

/// Decodes an `sint32` or `sint64`.
#[cfg(feature = "log-push")]
pub(crate) fn zigzag(bits: u64) -> i64 {
    (bits >> 1).cast_signed() ^ -(bits & 1).cast_signed()
}

/// Packed numbers take up to 8 times their size once they are decoded.
#[cfg(feature = "log-push")]
pub(crate) const REPEATED_MAX: usize = 1 << 17;

/// Appends a string, bytes or an inner message.
pub(crate) fn put_bytes(out: &mut Vec<u8>, number: u8, bytes: &[u8]) {
    out.push(number << 3 | 2);
    varint::put(out, u64::try_from(bytes.len()).unwrap_or(u64::MAX));
    out.extend_from_slice(bytes);
}

/// Appends an f64.
pub(crate) fn put_double(out: &mut Vec<u8>, number: u8, value: f64) {
    out.push(number << 3 | 1);
    out.extend_from_slice(&value.to_le_bytes());
}

/// Appends an int64.
pub(crate) fn put_int64(out: &mut Vec<u8>, number: u8, value: i64) {
    out.push(number << 3);
    varint::put(out, value.cast_unsigned());
}

#[cfg(test)]
#[expect(clippy::indexing_slicing, reason = "a test may panic")]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> Result<Vec<ProtobufField<'_>>, MalformedProtobuf> {
        MessageFields::new(bytes).collect()
    }

    #[test]
    fn every_wire_type_is_read_and_groups_are_not() {
        let all = read(&[
            0x08, 0x96, 0x01, // 1: 150
            0x11, 0, 0, 0, 0, 0, 0, 0xf0, 0x3f, // 2: 1.0
            0x1a, 2, b'h', b'i', // 3: "hi"
            0x25, 1, 2, 3, 4, // 4: 32 bits that nobody wants
        ]);
        let all = all.unwrap();
        assert_eq!((all[0].number, all[0].int64()), (1, Ok(150)));
        assert_eq!(all[1].double().unwrap().to_bits(), 1.0_f64.to_bits());
        assert_eq!((all[2].bytes(), all[2].int64()), (Ok(&b"hi"[..]), Err(MalformedProtobuf)));
        assert_eq!((all[3].number, all.len()), (4, 4));
        for broken in [&[0x0b][..], &[0x0a, 5, 1], &[0x08], &[0x11, 1], &[0x08; 11], &[0xff; 20]] {
            assert_eq!(read(broken), Err(MalformedProtobuf), "{broken:?}");
        }
    }
}
