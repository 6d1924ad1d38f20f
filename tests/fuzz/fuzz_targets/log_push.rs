//! The decoders of pushed logs, and of an agent's batch. What they accept must be valid for the store.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strobe_formats::log_push::elasticsearch::{self, BulkOptions};
use strobe_formats::log_push::{PushCollector, PushPolicy, SERVICE_NAME, loki, otlp};
use strobe_wire::logs::{EntryBuffer, LogBatch};

fuzz_target!(|data: &[u8]| {
    let Some((kind, body)) = data.split_first() else { return };
    let policy = PushPolicy { now_ns: 5, accepted_ns: &|_| 0..=i64::MAX / 2, forbid: &|_| None };
    let mut collector = PushCollector::new(policy);
    let parse_labels =
        |text: &str| strobe_logql::syntax::parse_labels(text).map_err(|why| why.to_string());

    // Any error is a valid outcome.
    let _ = match kind % 6 {
        0 => loki::decode_json(body, parse_labels, &mut collector),
        1 => {
            let compressed = snap::raw::Encoder::new().compress_vec(body).expect("it is small");
            loki::decode_protobuf(&compressed, parse_labels, &mut collector)
        }
        2 => otlp::decode_json(body, &mut collector),
        3 => otlp::decode_protobuf(body, &mut collector),
        4 => elasticsearch::decode(body, &BulkOptions::default(), &mut collector).map(drop),
        _ => {
            let Ok(batch) = LogBatch::decode(body) else { return };
            let mut encoded = Vec::new();
            batch.encode(&mut encoded);
            return assert_eq!(LogBatch::decode(&encoded), Ok(batch));
        }
    };

    for stream in collector.finish().streams {
        assert!(stream.labels.is_sorted_by(|first, second| first.name < second.name));
        assert!(stream.labels.iter().any(|label| label.name == SERVICE_NAME));
        assert_eq!(EntryBuffer::parse(stream.entries.as_bytes()), Some(stream.entries));
    }
});
