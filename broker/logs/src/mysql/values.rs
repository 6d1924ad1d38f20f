//! How times, labels and positions are written in columns.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use mysql::Value;
use serde::Deserializer;
use serde::de::{MapAccess, Visitor};
use sha2::{Digest, Sha256};
use std::fmt;
use std::ops::Range;
use strobe_wire::logs::{LogLabel, LogSourceId, MetadataField, PositionSet, varint};

/// A day in UTC, counted from 1970.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct UtcDay(pub(crate) i64);

/// Identifies a set of labels in the database.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct LabelsHash(pub(crate) [u8; 16]);

/// Reads a JSON object in its order, and with any repeated names.
struct FieldsVisitor;

impl UtcDay {
    /// Returns the day that a time is in.
    pub fn of(time_ns: i64) -> Self {
        Self(time_ns.div_euclid(DAY_NS))
    }

    pub(crate) fn time_ns(self) -> Range<i64> {
        self.0.saturating_mul(DAY_NS)..(self.0 + 1).saturating_mul(DAY_NS)
    }

    pub(super) fn value(self) -> Value {
        datetime(self.time_ns().start)
    }

    pub(super) fn partition_name(self) -> String {
        format!("p{}", civil_time(self.time_ns().start).strftime("%Y%m%d"))
    }
}

impl LabelsHash {
    /// Hashes the text of a label set.
    pub fn of(text: &str) -> Self {
        let mut hash = [0; 16];
        hash.copy_from_slice(&Sha256::digest(text)[..16]);
        Self(hash)
    }

    /// Returns the hash as a parameter of a statement.
    pub fn value(self) -> Value {
        Value::Bytes(self.0.to_vec())
    }
}

/// Returns a `DATETIME(6)` in UTC.
pub fn datetime(time_ns: i64) -> Value {
    let time = civil_time(time_ns);
    Value::Date(
        time.year().cast_unsigned(),
        time.month().cast_unsigned(),
        time.day().cast_unsigned(),
        time.hour().cast_unsigned(),
        time.minute().cast_unsigned(),
        time.second().cast_unsigned(),
        time.subsec_nanosecond().cast_unsigned() / 1000,
    )
}

/// Big-endian, so that the database sorts sources as the store does.
pub(super) fn source_value(source: LogSourceId) -> Value {
    Value::Bytes(source.0.to_be_bytes().to_vec())
}

pub(super) fn parse_source(bytes: &[u8]) -> Option<LogSourceId> {
    Some(LogSourceId(u128::from_be_bytes(bytes.try_into().ok()?)))
}

/// Returns a JSON object with the fields in their order.
pub fn fields_json(fields: &mut dyn Iterator<Item = MetadataField<'_>>) -> String {
    let members: Vec<_> = fields.map(member_json).collect();
    format!("{{{}}}", members.join(","))
}

/// Returns one field as it stands in [`fields_json`].
pub(super) fn member_json(MetadataField { name, value }: MetadataField<'_>) -> String {
    format!("{}:{}", serde_json::Value::from(name), serde_json::Value::from(value))
}

pub(super) fn parse_fields(json: &[u8]) -> Option<Vec<LogLabel>> {
    serde_json::Deserializer::from_slice(json).deserialize_map(FieldsVisitor).ok()
}

/// Encodes the highest ranges. A line whose position is forgotten is sent again, and its primary key refuses it.
pub(super) fn encode_positions(positions: &PositionSet) -> Vec<u8> {
    let ranges = positions.ranges();
    let mut out = Vec::new();
    let mut end = 0;
    for range in ranges.iter().skip(ranges.len().saturating_sub(RANGES_MAX)) {
        varint::put(&mut out, range.start - end);
        varint::put(&mut out, range.end - range.start);
        end = range.end;
    }
    out
}

pub(super) fn parse_positions(mut bytes: &[u8]) -> Option<PositionSet> {
    let mut positions = PositionSet::default();
    let mut end = 0_u64;
    while !bytes.is_empty() {
        let start = end.checked_add(varint::take(&mut bytes)?)?;
        end = start.checked_add(varint::take(&mut bytes)?)?;
        positions.insert(start..end);
    }
    Some(positions)
}

fn civil_time(time_ns: i64) -> jiff::civil::DateTime {
    let time = Timestamp::from_nanosecond(time_ns.into()).expect("jiff's range includes 64 bits");
    TimeZone::UTC.to_datetime(time)
}

impl<'de> Visitor<'de> for FieldsVisitor {
    type Value = Vec<LogLabel>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object of strings")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut fields = Vec::new();
        while let Some((name, value)) = map.next_entry()? {
            fields.push(LogLabel { name, value });
        }
        Ok(fields)
    }
}

pub(crate) const SECOND_NS: i64 = 1_000_000_000;
/// An hour in nanoseconds.
pub const HOUR_NS: i64 = 3_600 * SECOND_NS;
pub(crate) const DAY_NS: i64 = 24 * HOUR_NS;
/// For one source. Each hole that a deletion or an expiry left before its lines were archived adds one.
const RANGES_MAX: usize = 16_384;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn fields_keep_their_order_and_repeats(pairs in vec(("[ab]", "(?s).{0,8}"), 0..6)) {
            let mut fields = pairs.iter().map(|(name, value)| MetadataField { name, value });
            let expected = pairs.iter().map(|(name, value)| LogLabel::new(name, value)).collect();
            prop_assert_eq!(parse_fields(fields_json(&mut fields).as_bytes()), Some(expected));
        }

        #[test]
        fn positions_round_trip(bounds in vec(any::<[u64; 2]>(), 0..8)) {
            let mut positions = PositionSet::default();
            bounds.iter().for_each(|&[start, end]| positions.insert(start..end));
            prop_assert_eq!(parse_positions(&encode_positions(&positions)), Some(positions));
        }

        #[test]
        fn any_bytes_are_parsed_or_refused(bytes in vec(any::<u8>(), 0..64)) {
            if let Some(positions) = parse_positions(&bytes) {
                prop_assert_eq!(parse_positions(&encode_positions(&positions)), Some(positions));
            }
            drop(parse_fields(&bytes));
        }
    }
}
