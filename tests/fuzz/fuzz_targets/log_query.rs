//! The log engine over a small store: any query, tail cursor or request of a peer is answered or refused.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use strobe_log_store::{LogStore, LogStoreConfig, open};
use strobe_logql::{Direction, LabelEncoding, LogEngine, LogQueryLimits, RangeQuery, TailQuery};
use strobe_promql::{ClockReading, Deadline, LabelScope};
use strobe_wire::logs::{EntryBuffer, LogEntry, LogLabel};

fuzz_target!(|data: &[u8]| {
    // Each reading of the clock takes a millisecond, which bounds the work.
    let readings = AtomicU64::new(0);
    let clock = || ClockReading::Elapsed(readings.fetch_add(1, Ordering::Relaxed));
    let engine = LogEngine {
        store: &STORE,
        broker: 0,
        peers: None,
        archive: None,
        recovering_through_ns: None,
        scope: &LabelScope::default(),
        limits: LogQueryLimits::usual(),
        deadline: Deadline::new(&clock, 300),
        now_ns: NOW_NS,
    };
    assert!(engine.answer_peer(data).len() <= engine.limits.output_bytes_max);

    let text = String::from_utf8_lossy(data);
    let _ = engine.tail(&TailQuery { query: "{}", cursor: Some(&text), start_ns: 0, limit: 9 });
    let request = RangeQuery {
        query: &text,
        start_ns: 0,
        end_ns: NOW_NS,
        step_ns: NOW_NS / 7,
        interval_ns: None,
        limit: 9,
        direction: Direction::Backward,
    };
    if let Ok(response) = engine.query_range(&request) {
        let _ = response.to_json(LabelEncoding::Flat);
    }
});

/// Its entries stay in memory, so its directory is removed at once.
static STORE: LazyLock<LogStore> = LazyLock::new(|| {
    let dir = std::env::temp_dir().join(format!("strobe-fuzz-log-query-{}", std::process::id()));
    let config = LogStoreConfig {
        retention_ms: 0,
        bytes_max: 0,
        free_bytes_min: 0,
        retention_rules: Vec::new(),
        streams_max: 9,
    };
    let mut opened = open(&dir, config, NOW_NS).expect("the directory is new");

    let texts: [&[u8]; 5] = [b"v=1", b"v=NaN", b"v=-Inf", br#"{"v":3}"#, b"v=1e308 \xff"];
    let mut entries = EntryBuffer::default();
    for (index, text) in (1..).zip(texts) {
        entries.push(&LogEntry::new(index * NOW_NS / 8, text));
    }
    for app in ["a", "b"] {
        opened
            .writer
            .append_pushed(&[LogLabel::new("app", app)], &entries, &[])
            .expect("there is room");
    }
    opened.writer.commit().expect("there is room");
    std::fs::remove_dir_all(dir).expect("it was just made");
    opened.store
});

const NOW_NS: i64 = 60_000_000_000;
