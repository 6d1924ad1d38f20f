//! Influx line protocol and Graphite plaintext.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strobe_formats::line_metrics::{RecentPoints, graphite};
use strobe_formats::line_metrics::influx::{self, InfluxPolicy, PointMemory};
use strobe_formats::remote_write::{TimeBounds, WriteTally, read_series};

fuzz_target!(|data: &[u8]| {
    let times = TimeBounds { now_ms: 0, behind_max_ms: i64::MAX, ahead_max_ms: i64::MAX };
    let points = RecentPoints::new(0);
    let memory = Some(PointMemory { points: &points, seed: 0, is_partial: false });
    let policy = InfluxPolicy { now_ns: 0, memory, unit_ns: 1000, label: None, plain_field: None, expanded_bytes_max: 1 << 20 };
    for decoded in influx::decode(data, policy).into_iter().chain([graphite::decode(data, 0)]) {
        assert_eq!(decoded.malformed_lines == 0, decoded.mistakes.is_empty());
        for message in decoded.messages.finish() {
            read_series(&message, &mut WriteTally::new(times), drop).expect("it is well-formed");
        }
    }
});
