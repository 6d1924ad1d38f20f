//! Writes Influx line protocol. A metric is a measurement with the one field `value`, and times are in nanoseconds.

use crate::remote_write::{METRIC_NAME, WrittenSample};
use std::collections::BTreeMap;
use std::io::Write;

/// Appends what the lines of a series begin with.
pub fn put_series(out: &mut Vec<u8>, labels: &BTreeMap<String, String>) {
    let metric = labels.get(METRIC_NAME).map_or("", String::as_str);
    // The line would be a comment.
    out.extend(metric.starts_with('#').then_some(b'_'));
    put_escaped(out, metric, b", ");
    for (name, value) in labels.iter().filter(|it| it.0 != METRIC_NAME && !it.1.is_empty()) {
        out.push(b',');
        put_escaped(out, name, b",= ");
        out.push(b'=');
        put_escaped(out, value, b",= ");
    }
}

/// Appends a line. The protocol has only finite values.
pub fn put_line(out: &mut Vec<u8>, series: &[u8], sample: WrittenSample) {
    out.extend_from_slice(series);
    // `Debug` writes very large and very small numbers with an exponent.
    drop(writeln!(out, " {VALUE_FIELD}={:?} {}000000", sample.value, sample.at_ms));
}

fn put_escaped(out: &mut Vec<u8>, text: &str, delimiters: &[u8]) {
    for byte in text.bytes() {
        match byte {
            ..b' ' => out.extend(byte.escape_ascii()),
            _ if delimiters.contains(&byte) => out.extend([b'\\', byte]),
            _ => out.push(byte),
        }
    }
    // It would escape the next delimiter, and cannot be escaped itself.
    out.extend(text.ends_with('\\').then_some(b'_'));
}

/// The name of the field.
pub const VALUE_FIELD: &str = "value";
