//! Encodes a schema for a segment. Each text omits the prefix that it shares with the previous column's,
//! which leaves zstd little to do.
//!
//! ```text
//! schema: section text, columns varint, columns
//! column: kind (0, 16 + scale: counter, gauge; 32: float), name text, labels varint, (name text, value text)…
//! text:   bytes shared with the text in the same place of the column before varint, bytes varint, bytes
//! ```

use crate::DecodeError;
use crate::block::codec::{ByteCursor, put_varint};
use strobe_wire::limits::SECTION_COLUMNS_MAX;
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

pub(crate) fn put_schema(schema: &Schema) -> Vec<u8> {
    let mut out = Vec::new();
    put_text(&mut out, "", &schema.section);
    put_varint(&mut out, schema.columns.len() as u64);

    let mut before = NONE;
    for column in &schema.columns {
        out.push(match column.kind {
            ColumnKind::Counter { scale } => scale,
            ColumnKind::Gauge { scale } => GAUGE + scale,
            ColumnKind::Float => FLOAT,
        });
        put_text(&mut out, &before.name, &column.name);
        put_varint(&mut out, column.labels.0.len() as u64);

        // Labels are sorted, so the previous column usually has the same label at the same index.
        for (index, (name, value)) in column.labels.0.iter().enumerate() {
            let (name_before, value_before) = label_at(before, index);
            put_text(&mut out, name_before, name);
            put_text(&mut out, value_before, value);
        }
        before = column;
    }
    out
}

pub(crate) fn take_schema(bytes: &[u8]) -> Result<Schema, DecodeError> {
    let mut cursor = ByteCursor(bytes);
    let section = take_text(&mut cursor, "")?;
    let count = cursor.varint()?;
    if (SECTION_COLUMNS_MAX as u64) < count {
        return Err(DecodeError::Malformed("a section has too many columns"));
    }

    let mut columns: Vec<Column> = Vec::new();
    for _ in 0..count {
        let before = columns.last().unwrap_or(NONE);
        let [kind] = cursor.array()?;
        let kind = match kind {
            0..=9 => ColumnKind::Counter { scale: kind },
            GAUGE..=25 => ColumnKind::Gauge { scale: kind - GAUGE },
            FLOAT => ColumnKind::Float,
            _ => return Err(DecodeError::Malformed("unknown column kind")),
        };

        let name = take_text(&mut cursor, &before.name)?;
        let mut pairs = Vec::new();
        for index in 0..usize::try_from(cursor.varint()?)? {
            let (name_before, value_before) = label_at(before, index);
            let name = take_text(&mut cursor, name_before)?;
            pairs.push((name, take_text(&mut cursor, value_before)?));
        }

        // The labels are not sorted again. They keep their stored order, which the schema's id verifies.
        columns.push(Column { name, labels: Labels(pairs), kind });
    }
    Ok(Schema { section, columns })
}

fn label_at(column: &Column, index: usize) -> (&str, &str) {
    column.labels.0.get(index).map_or(("", ""), |(name, value)| (name, value))
}

fn put_text(out: &mut Vec<u8>, before: &str, text: &str) {
    let same = before.bytes().zip(text.bytes()).take_while(|(a, b)| a == b).count();
    put_varint(out, same as u64);
    put_varint(out, (text.len() - same) as u64);
    out.extend(text.bytes().skip(same));
}

fn take_text(cursor: &mut ByteCursor<'_>, before: &str) -> Result<String, DecodeError> {
    let mut number = || usize::try_from(cursor.varint()?).map_err(DecodeError::from);
    let (same, rest) = (number()?, number()?);
    let shared = before
        .as_bytes()
        .get(..same)
        .ok_or(DecodeError::Malformed("a shared prefix is longer than the previous text"))?;

    // The shared prefix may end inside a character, so only the joined bytes are checked as UTF-8.
    let text = [shared, cursor.slice(rest)?].concat();
    String::from_utf8(text).map_err(DecodeError::from)
}

/// Stands in for the predecessor of the first column.
const NONE: &Column =
    &Column { name: String::new(), labels: Labels(Vec::new()), kind: ColumnKind::Float };
const GAUGE: u8 = 16;
const FLOAT: u8 = 32;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{HOST, Place, T0, dump, files, write};
    use proptest::prelude::*;
    use std::fs;

    proptest! {
        #[test]
        fn a_schema_is_read_as_it_was_written(
            columns in prop::collection::vec(
                ("[a-zä]{1,4}", prop::collection::vec(("[a-c]{1,2}", "[x-zö]{0,3}"), 0..3), 0..21_u8),
                0..20,
            ),
            cut in any::<prop::sample::Index>(),
        ) {
            let columns = columns.into_iter().map(|(name, labels, kind)| Column {
                name,
                labels: Labels(labels),
                kind: match kind {
                    0..=9 => ColumnKind::Counter { scale: kind },
                    10..=19 => ColumnKind::Gauge { scale: kind - 10 },
                    _ => ColumnKind::Float,
                },
            });
            let schema = Schema { section: "cpu.1".to_owned(), columns: columns.collect() };
            let bytes = put_schema(&schema);
            prop_assert_eq!(take_schema(&bytes).unwrap(), schema);
            prop_assert!(take_schema(&bytes[..cut.index(bytes.len())]).is_err());
        }
    }

    /// A list of series stands once in a segment. Where it is broken, the same list in another
    /// segment serves: only what no file says any more is lost.
    #[test]
    fn a_broken_list_is_found_in_another_segment() {
        let place = Place::new("list");
        let (store, mut writer, _) = place.open();
        for first in [0, 700] {
            write(&mut writer, HOST, first..first + 20);
            writer.settle(T0 + 700_000 + i64::try_from(first).unwrap() * 1000).unwrap();
        }
        let whole = dump(&store);
        drop((store, writer));
        let segments = files(&place.0.join("segments"), "seg");
        assert!(2 <= segments.len());
        for (broken, path) in (1..).zip(&segments) {
            let mut bytes = fs::read(path).unwrap();
            // The source's list is the first chunk, the schema's the second.
            let mut chunks = bytes.windows(4).enumerate().filter(|(_, four)| four == b"SGC1");
            let at = chunks.nth(1).unwrap().0 + 30;
            bytes[at] ^= 1;
            fs::write(path, &bytes).unwrap();
            assert!(broken <= crate::check(&place.0).unwrap().damage.len());
            let (store, _, _) = place.open();
            let left = if broken < segments.len() { whole.clone() } else { Vec::new() };
            assert_eq!(dump(&store), left, "{broken} broken");
        }
    }
}
