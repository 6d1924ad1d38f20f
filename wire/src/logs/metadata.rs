//! An entry's structured metadata: names and values that do not identify its stream.

use super::varint;

/// Encoded metadata: each field's name, then its value, both with their length first.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct LogMetadata<'a>(pub &'a [u8]);

/// One field of [`LogMetadata`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MetadataField<'a> {
    /// A valid label name.
    pub name: &'a str,
    /// Any text.
    pub value: &'a str,
}

impl<'a> LogMetadata<'a> {
    /// Returns the fields in the order in which they were written.
    pub fn fields(self) -> impl Iterator<Item = MetadataField<'a>> {
        let mut rest = self.0;
        std::iter::from_fn(move || MetadataField::take(&mut rest))
    }

    /// Returns whether the bytes are whole fields and nothing else.
    pub(crate) fn is_valid(self) -> bool {
        let mut rest = self.0;
        while !rest.is_empty() {
            if MetadataField::take(&mut rest).is_none() {
                return false;
            }
        }
        true
    }
}

impl<'a> MetadataField<'a> {
    /// Appends the field to encoded metadata.
    pub fn append_to(self, metadata: &mut Vec<u8>) {
        varint::put_bytes(metadata, self.name.as_bytes());
        varint::put_bytes(metadata, self.value.as_bytes());
    }

    fn take(input: &mut &'a [u8]) -> Option<Self> {
        Some(Self { name: varint::take_text(input)?, value: varint::take_text(input)? })
    }
}
