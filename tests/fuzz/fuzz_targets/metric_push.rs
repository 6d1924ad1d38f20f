//! OTLP metrics, remote-write 2.0, native histograms and the records of Prometheus' blocks. The first byte chooses.
#![no_main]

use libfuzzer_sys::fuzz_target;
use strobe_formats::native_histogram::{HistogramPart, NativeHistogram};
use strobe_formats::otlp_metrics::{self, OtlpPolicy};
use strobe_formats::prometheus_proto::{self, HistogramForms};
use strobe_formats::remote_write::builder::MessageBuilder;
use strobe_formats::remote_write::{
    TimeBounds, WriteTally, histograms, read_series, second_version, visit_raw_series,
};
use strobe_formats::tsdb;

fuzz_target!(|data: &[u8]| {
    let Some((kind, body)) = data.split_first() else { return };
    let times = TimeBounds { now_ms: 0, behind_max_ms: i64::MAX, ahead_max_ms: i64::MAX };
    let tally = &mut WriteTally::new(times);
    let mut out = MessageBuilder::new(1 << 20);
    let mut more = MessageBuilder::new(1 << 20);

    match kind % 5 {
        0 | 1 => {
            let decode = [otlp_metrics::decode_protobuf, otlp_metrics::decode_json];
            let policy = OtlpPolicy::new(times, 1 << 20);
            let Ok(decoded) = decode[usize::from(kind % 5)](body, policy) else { return };
            assert!(decoded.rejected == 0 || decoded.first_rejection.is_some());
            out = decoded.cumulative;
            more = decoded.deltas;
        }
        2 => {
            let Ok(request) = second_version::translate(body, 1 << 20) else { return };
            let message = request.kinds.map(|it| it.messages.finish().concat()).concat();
            drop(visit_raw_series(&message, |it| histograms::expand(it, &mut out, tally)));
        }
        3 => {
            let mut samples = tsdb::ChunkSamples::default();
            _ = tsdb::decode_chunk(body, &mut samples);
            for row in samples.histograms {
                let mut again = NativeHistogram::default();
                for part in row.histogram.parts() {
                    let read = HistogramPart::parse(&part.to_string()).expect("its own label");
                    again.insert(read, part.value());
                }
                assert_eq!(again.buckets, row.histogram.buckets);
            }
        }
        _ => {
            drop(prometheus_proto::to_text(body, HistogramForms::Both, 1 << 20));
            drop(tsdb::read_tombstones(body));
            drop(tsdb::read_symbols(body));
            drop(tsdb::read_series(body, &["a".into(), "b".into()], &(0..=i64::MAX)));
        }
    }
    for message in out.finish().into_iter().chain(more.finish()) {
        read_series(&message, tally, drop).expect("a translation is well-formed");
    }
});
