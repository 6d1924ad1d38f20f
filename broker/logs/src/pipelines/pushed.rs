//! Prepares pushed entries for the pipelines.

use crate::ingest::admit::fill_levels;
use strobe_formats::log_push::PushedStream;
use strobe_wire::logs::EntryBuffer;

/// Divides a stream into parts of about [`SLICE_BYTES`], and sets the levels by which pipelines decide.
pub(super) fn slices(stream: &PushedStream) -> impl Iterator<Item = PushedStream> {
    let mut rest = stream.entries.iter().peekable();
    let mut rest_keys = stream.keys.as_slice();
    std::iter::from_fn(move || {
        rest.peek()?;
        let mut entries = EntryBuffer::default();
        while let Some(entry) = rest.next_if(|_| entries.as_bytes().len() < SLICE_BYTES) {
            entries.push(&entry);
        }
        fill_levels(&stream.labels, &mut entries);
        let keys = rest_keys.split_off(..entries.len()).unwrap_or_default().to_vec();
        Some(PushedStream { labels: stream.labels.clone(), entries, keys })
    })
}

/// A few milliseconds of parsing.
const SLICE_BYTES: usize = 256 << 10;
