//! A schema as a message in which each distinct text stands once. That is 10 to 40 times shorter than
//! [`ControlMessage::Schema`](super::ControlMessage::Schema), which repeats every label for every column.
//!
//! ```text
//! schema: section | columns × (name | kind | labels)
//! text:   0, length, bytes: a new text │ n: the n-th new text
//! kind:   0: float │ 1, scale: counter │ 2, scale: gauge
//! labels: 0: those of the column before │ count + 1, count × (name, value)
//! ```
//!
//! Numbers are varints. Agents also keep schemas in this form, in memory and in the spool.

#![deny(clippy::indexing_slicing)]

use super::{PREFIX_BYTES, TAG_PACKED_SCHEMA, prefix};
use crate::limits::{MESSAGE_BYTES_MAX, SECTION_COLUMNS_MAX, SERIES_LABELS_MAX};
use crate::logs::varint;
use crate::schema::{Column, ColumnKind, Labels, Schema};
use bytes::Bytes;
use foldhash::HashMap;

struct Packer<'a> {
    out: Vec<u8>,
    numbers: HashMap<&'a str, u64>,
}

struct Unpacker<'a> {
    input: &'a [u8],
    texts: Vec<&'a str>,
    /// How many more bytes of text the schema may have. A short message could otherwise name gigabytes.
    bytes_left: usize,
}

/// Encodes a schema, with its length and tag.
#[must_use]
pub fn pack(schema: &Schema) -> Bytes {
    let mut packer = Packer { out: vec![0; PREFIX_BYTES], numbers: HashMap::default() };
    packer.put_text(&schema.section);

    let mut before = None;
    for Column { name, labels, kind } in &schema.columns {
        packer.put_text(name);
        match *kind {
            ColumnKind::Float => packer.out.push(FLOAT),
            ColumnKind::Counter { scale } => packer.out.extend([COUNTER, scale]),
            ColumnKind::Gauge { scale } => packer.out.extend([GAUGE, scale]),
        }

        if before.replace(labels) == Some(labels) {
            packer.out.push(SAME_LABELS);
            continue;
        }
        varint::put(&mut packer.out, labels.0.len() as u64 + 1);
        for (name, value) in &labels.0 {
            packer.put_text(name);
            packer.put_text(value);
        }
    }

    let (head, body) = packer.out.split_at_mut(PREFIX_BYTES);
    head.copy_from_slice(&prefix(body.len(), TAG_PACKED_SCHEMA));
    Bytes::copy_from_slice(&packer.out)
}

/// Decodes what [`pack`] returned. Returns `None` for any other message.
#[must_use]
pub fn unpack(message: &[u8]) -> Option<Schema> {
    let ([.., tag], body) = message.split_first_chunk::<PREFIX_BYTES>()?;
    (*tag == TAG_PACKED_SCHEMA).then(|| unpack_body(body, MESSAGE_BYTES_MAX))?
}

/// Returns `None` if the body is malformed, or its texts would come to more than `bytes_max`.
pub(super) fn unpack_body(body: &[u8], bytes_max: usize) -> Option<Schema> {
    let mut unpacker = Unpacker { input: body, texts: Vec::new(), bytes_left: bytes_max };
    let section = unpacker.take_text()?;

    let mut columns: Vec<Column> = Vec::new();
    while !unpacker.input.is_empty() {
        if columns.len() == SECTION_COLUMNS_MAX {
            return None;
        }
        let (name, kind) = (unpacker.take_text()?, unpacker.take_kind()?);
        let labels = unpacker.take_labels(columns.last())?;
        columns.push(Column { name, labels, kind });
    }
    Some(Schema { section, columns })
}

impl<'a> Packer<'a> {
    fn put_text(&mut self, text: &'a str) {
        if let Some(number) = self.numbers.get(text) {
            return varint::put(&mut self.out, *number);
        }
        self.numbers.insert(text, self.numbers.len() as u64 + 1);
        self.out.push(NEW_TEXT);
        varint::put_bytes(&mut self.out, text.as_bytes());
    }
}

impl Unpacker<'_> {
    fn take_text(&mut self) -> Option<String> {
        let text = match self.take_count()?.checked_sub(1) {
            Some(index) => *self.texts.get(index)?,
            None => {
                let text = varint::take_text(&mut self.input)?;
                self.texts.push(text);
                text
            }
        };
        self.copy(text)
    }

    fn take_kind(&mut self) -> Option<ColumnKind> {
        let mut take_byte = || self.input.split_off_first().copied();
        match take_byte()? {
            FLOAT => Some(ColumnKind::Float),
            COUNTER => Some(ColumnKind::Counter { scale: take_byte()? }),
            GAUGE => Some(ColumnKind::Gauge { scale: take_byte()? }),
            _ => None,
        }
    }

    fn take_labels(&mut self, before: Option<&Column>) -> Option<Labels> {
        let mut pairs = Vec::new();
        match self.take_count()?.checked_sub(1) {
            Some(count) if SERIES_LABELS_MAX < count => return None,
            Some(count) => {
                for _ in 0..count {
                    pairs.push((self.take_text()?, self.take_text()?));
                }
            }
            None => {
                for (name, value) in &before?.labels.0 {
                    pairs.push((self.copy(name)?, self.copy(value)?));
                }
            }
        }
        Some(Labels(pairs))
    }

    fn take_count(&mut self) -> Option<usize> {
        usize::try_from(varint::take(&mut self.input)?).ok()
    }

    fn copy(&mut self, text: &str) -> Option<String> {
        self.bytes_left = self.bytes_left.checked_sub(text.len())?;
        Some(text.to_owned())
    }
}

const NEW_TEXT: u8 = 0;
const SAME_LABELS: u8 = 0;
const FLOAT: u8 = 0;
const COUNTER: u8 = 1;
const GAUGE: u8 = 2;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::{ControlMessage, IncomingMessage, MessageReader};
    use proptest::prelude::*;

    fn schemas() -> impl Strategy<Value = Schema> {
        let kind = prop_oneof![
            Just(ColumnKind::Float),
            any::<u8>().prop_map(|scale| ColumnKind::Counter { scale }),
            any::<u8>().prop_map(|scale| ColumnKind::Gauge { scale }),
        ];
        let labels = prop::collection::vec(("[ab]", "[aé]{0,2}"), 0..3);
        let column = ("[a-z]{0,3}", labels, kind).prop_map(|(name, labels, kind)| Column {
            name,
            labels: Labels(labels),
            kind,
        });
        ("[a-c]{1,2}", prop::collection::vec(column, 0..=SECTION_COLUMNS_MAX))
            .prop_map(|(section, columns)| Schema { section, columns })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn a_packed_schema_is_read_as_the_plain_one(schema in schemas()) {
            let plain = ControlMessage::Schema(schema.clone());

            let mut reader = MessageReader::default();
            reader.push(&pack(&schema));
            prop_assert_eq!(reader.pull(), Ok(Some(IncomingMessage::Control(Box::new(plain)))));
        }

        #[test]
        fn a_changed_byte_gives_nothing_or_a_schema_within_the_limits(
            schema in schemas(),
            at in any::<prop::sample::Index>(),
            byte in any::<u8>(),
        ) {
            let mut message = pack(&schema).to_vec();
            *at.get_mut(&mut message) = byte;
            if let Some(found) = unpack(&message) {
                prop_assert!(found.columns.len() <= SECTION_COLUMNS_MAX);
                prop_assert_eq!(unpack(&pack(&found)), Some(found));
            }
        }
    }

    #[test]
    fn the_bytes_are_those_of_the_format() {
        let column = |name: &str, kind| Column {
            name: name.to_owned(),
            labels: Labels::of(&[("k", "s")]),
            kind,
        };
        let columns =
            vec![column("a", ColumnKind::Gauge { scale: 3 }), column("k", ColumnKind::Float)];
        let message = pack(&Schema { section: "s".to_owned(), columns });
        assert_eq!(message, &b"\x11\0\0\0\x04\0\x01s\0\x01a\x02\x03\x02\0\x01k\x01\x03\0\0"[..]);
    }

    #[test]
    fn a_short_message_cannot_name_a_huge_schema() {
        let labels = Labels((0..64).map(|at| (at.to_string(), "x".repeat(4096))).collect());
        let column = Column { name: "x".to_owned(), labels, kind: ColumnKind::Float };
        let message = pack(&Schema { section: "s".to_owned(), columns: vec![column; 100] });
        assert!(message.len() < 6000);
        assert_eq!(unpack(&message), None);
    }
}
