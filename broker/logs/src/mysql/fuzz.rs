//! The entry point of the fuzz target for what is read from the database.

use super::values::{encode_positions, fields_json, parse_fields, parse_positions};
use strobe_wire::logs::MetadataField;

/// Parses bytes as each of the archive's encoded columns.
///
/// # Panics
/// If a value changes when it is written and read again.
pub fn archive_columns(bytes: &[u8]) {
    if let Some(positions) = parse_positions(bytes) {
        let again = parse_positions(&encode_positions(&positions)).expect("it was just encoded");
        assert!(positions.ranges().ends_with(again.ranges()));
    }
    if let Some(labels) = parse_fields(bytes) {
        let mut fields = labels.iter().map(|it| MetadataField { name: &it.name, value: &it.value });
        assert_eq!(parse_fields(fields_json(&mut fields).as_bytes()).as_ref(), Some(&labels));
    }
}
