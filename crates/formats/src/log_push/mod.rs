//! Decoders for the protocols by which other programs push logs: Loki's, OTLP and Elasticsearch's bulk API.
//!
//! Each maps its input to Loki's data model and feeds a [`PushCollector`], which checks labels, times and sizes. A
//! request that cannot be parsed fails whole. An entry that is not acceptable is rejected alone, and counted.

#![deny(clippy::indexing_slicing)]

mod attributes;
mod collector;
pub mod elasticsearch;
pub mod influx_texts;
pub(crate) mod json_object;
mod json_repair;
mod keys;
pub mod loki;
pub mod otlp;

pub use collector::{PushCollector, PushError, PushPolicy, PushedLogs, PushedStream, SERVICE_NAME};

/// The size of a request's body after decompression, and of the entries that it expands to.
pub const PUSH_BYTES_MAX: usize = 64 << 20;

/// A file that is sent as it was saved may begin with a byte order mark.
fn without_byte_order_mark(body: &[u8]) -> &[u8] {
    body.strip_prefix(b"\xef\xbb\xbf").unwrap_or(body)
}

/// Counts the values in JSON text, give or take the empty containers, before memory is spent on parsing it.
fn count_json_values(mut json: &[u8]) -> usize {
    let mut count = 0;
    while let Some(byte) = json.split_off_first() {
        match byte {
            b'{' | b'[' | b',' => count += 1,
            b'"' => json = after_json_string(json).unwrap_or_default(),
            _ => {}
        }
    }
    count
}

/// Returns what follows the string whose opening quote has been read.
fn after_json_string(mut json: &[u8]) -> Option<&[u8]> {
    strobe_log_syntax::json::take_quoted(&mut json).map(|_| json)
}

#[cfg(test)]
mod tests;
