//! Builds columns whose names and labels are within the limits of a schema.

use strobe_wire::limits::LABEL_VALUE_BYTES_MAX;
use strobe_wire::schema::{Column, ColumnKind, Labels};

/// Builds a column. Label values that are too long are cut.
pub(crate) fn column(name: &str, labels: &[(&str, &str)], kind: ColumnKind) -> Column {
    let pairs = labels.iter().map(|(label, value)| ((*label).to_owned(), bounded_label(value)));
    Column { name: name.to_owned(), labels: Labels::new(pairs.collect()), kind }
}

/// Returns the longest prefix of `value` that a label may hold.
pub(crate) fn bounded_label(value: &str) -> String {
    let end = (0..=LABEL_VALUE_BYTES_MAX.min(value.len())).rfind(|at| value.is_char_boundary(*at));
    value.get(..end.unwrap_or(0)).unwrap_or("").to_owned()
}

/// Makes `key` fit into a metric name: at most 200 letters and digits, with `_` for any other character.
pub(crate) fn metric_name_part(key: &str) -> String {
    let plain = |c: char| if c.is_ascii_alphanumeric() { c } else { '_' };
    key.chars().take(200).map(plain).collect()
}

/// A counter that counts in ns and is reported in seconds.
pub(crate) const NANOSECONDS: ColumnKind = ColumnKind::Counter { scale: 9 };
pub(crate) const COUNTER: ColumnKind = ColumnKind::Counter { scale: 0 };
pub(crate) const GAUGE: ColumnKind = ColumnKind::Gauge { scale: 0 };
