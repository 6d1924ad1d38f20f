//! The form in which pushed streams go from one broker to another.
//!
//! ```text
//! zstd of, for each stream:   its labels and entries as a `LogRun` without a source | a key of 8 bytes for each entry
//! ```

#![deny(clippy::indexing_slicing)]

use std::io::Read;
use strobe_formats::log_push::{PUSH_BYTES_MAX, PushedStream};
use strobe_wire::logs::{LogRun, LogSourceId, PositionUnit};

/// Each stream must have entries, and a key for each.
pub(super) fn encode_streams(streams: &[PushedStream]) -> Vec<u8> {
    let mut plain = Vec::new();
    for PushedStream { labels, entries, keys } in streams {
        let (labels, entries) = (labels.clone(), entries.clone());
        LogRun { labels, source: LogSourceId(0), unit: PositionUnit::Records, start: 0, entries }
            .encode(&mut plain);
        plain.extend(encode_keys(keys));
    }
    zstd::bulk::compress(&plain, FAST_LEVEL).expect("zstd takes any bytes")
}

pub(super) fn decode_streams(body: &[u8]) -> Option<Vec<PushedStream>> {
    let mut plain = Vec::new();
    let mut bounded = zstd::Decoder::with_buffer(body).ok()?.take(PLAIN_BYTES_MAX);
    bounded.read_to_end(&mut plain).ok().filter(|_| bounded.limit() > 0)?;

    let mut rest = plain.as_slice();
    let mut streams = Vec::new();
    while !rest.is_empty() {
        let LogRun { labels, entries, .. } = LogRun::take(&mut rest)?;
        let keys = decode_keys(rest.split_off(..size_of::<u64>() * entries.len())?);
        streams.push(PushedStream { labels, entries, keys });
    }
    Some(streams)
}

/// Encodes the keys of pushes for another broker.
pub fn encode_keys(keys: &[u64]) -> Vec<u8> {
    keys.iter().flat_map(|key| key.to_le_bytes()).collect()
}

/// Reverses the encoding of [`encode_keys`].
pub fn decode_keys(bytes: &[u8]) -> Vec<u64> {
    bytes.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word)).collect()
}

const FAST_LEVEL: i32 = -1;
/// The entries of the largest push, and as much again for their keys and labels.
const PLAIN_BYTES_MAX: u64 = 2 * PUSH_BYTES_MAX as u64;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use strobe_wire::logs::{EntryBuffer, LogEntry, LogLabel};

    proptest! {
        #[test]
        fn streams_arrive_as_they_were_and_a_part_of_them_is_refused(texts in prop::collection::vec("[a-z]{0,40}", 1..20), cut in 1..20_usize) {
            let mut entries = EntryBuffer::default();
            texts.iter().for_each(|text| entries.push(&LogEntry::new(7, text.as_bytes())));
            let keys = (1..=texts.len() as u64).collect();
            let sent = [PushedStream { labels: vec![LogLabel::new("job", "a")], entries, keys }];

            let body = encode_streams(&sent);
            prop_assert_eq!(format!("{:?}", decode_streams(&body).unwrap()), format!("{sent:?}"));
            prop_assert!(decode_streams(body.get(..body.len() - cut).unwrap()).is_none());
        }
    }
}
