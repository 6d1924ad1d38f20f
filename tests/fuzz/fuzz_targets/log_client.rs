//! A request of the client library: whatever is accepted is a batch that a broker can decode.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strobe_wire::logs::{LogBatch, LogLabel};

fuzz_target!(|data: &[u8]| {
    if let Ok(runs) = strobe_log_pipeline::decode_client_batch(data, &[LogLabel::new("uid", "0")]) {
        let batch = LogBatch { runs };
        let mut encoded = Vec::new();
        batch.encode(&mut encoded);
        assert_eq!(LogBatch::decode(&encoded), Ok(batch));
    }
});
