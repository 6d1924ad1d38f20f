//! Work grows linearly with what is stored. It is measured in bytes allocated, which do not depend on how
//! busy the machine is.
#![expect(unsafe_code, reason = "a global allocator that counts is an unsafe trait")]
#![expect(clippy::unwrap_used, reason = "a test that cannot go on says where")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use strobe_store::{
    Durability, LabelMatcher, MatchOp, OpenedStore, RemoteSeries, ScanLimits, Store, StoreConfig,
    StoreError, StoreWriter, TimeRange,
};
use strobe_wire::frame::delta::{DeltaEncoder, DeltaLimits};
use strobe_wire::frame::{FrameHeader, FrameKind, RowPayload, SharedFrame, seal_row};
use strobe_wire::ids::{BootId, HostId, Seq};
use strobe_wire::message::{MessageReader, UndecodedMessage, frame_prefix};
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

struct Counting;

/// Bytes that were allocated, whatever became of them.
static ALLOCATED: AtomicUsize = AtomicUsize::new(0);

// SAFETY: every call is handed to the system's allocator as it came.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATED.fetch_add(layout.size(), Relaxed);
        // SAFETY: the caller keeps `alloc`'s contract.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: `pointer` came from `System` with this layout.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// One test counts at a time.
static TURN: Mutex<()> = Mutex::new(());

const NOW: i64 = 1_699_999_200_000;
const DAY_MS: i64 = 86_400_000;

fn config(name: &str) -> StoreConfig {
    let dir = std::env::temp_dir().join(format!("strobe-work-{name}-{}", std::process::id()));
    let _ = std::fs::remove_dir_all(&dir);
    StoreConfig { free_bytes_min: 0, ..StoreConfig::at(dir) }
}

/// What `act` made, and how much it allocated.
fn counted<T>(act: impl FnOnce() -> T) -> (T, usize) {
    let before = ALLOCATED.load(Relaxed);
    let made = act();
    (made, ALLOCATED.load(Relaxed) - before)
}

fn series(instance: &str, number: i64, samples: Vec<(i64, f64)>) -> RemoteSeries {
    let (name, device) = (format!("metric_{}", number % 100), format!("device-{number}"));
    let labels = [("__name__", &*name), ("device", &device), ("instance", instance), ("job", "j")];
    RemoteSeries { labels: Labels::of(&labels), samples }
}

/// Bytes allocated to open a store that so many samples of each of twenty series were brought to, one series
/// after the other and each at its own times, as who copies history from elsewhere sends them.
fn start_after(samples: i64) -> usize {
    let config = config("start");
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config.clone(), NOW).unwrap();
    for number in 0..20 {
        for first in (0..samples).step_by(10) {
            let time = |at| NOW - 6 * DAY_MS + number + at * 15_000;
            let some = (first..first + 10).map(|at| (time(at), 1.0)).collect();
            writer.samples(&[series("i", number, some)]).unwrap();
        }
    }
    writer.commit(NOW).unwrap();
    drop((store, writer));
    let (opened, bytes) = counted(|| OpenedStore::open(config.clone(), NOW).unwrap());
    drop(opened);
    std::fs::remove_dir_all(config.dir).unwrap();
    bytes
}

/// The work at a start must grow linearly with the number of samples.
#[test]
fn history_that_was_brought_along_is_read_in_proportion() {
    let _turn = TURN.lock();
    let (one, eight) = (start_after(500), start_after(4_000));
    // Eight times as many samples: the square would be 64 times as much.
    assert!(eight < 16 * one, "{one} bytes allocated for 10,000 samples, {eight} for 80,000");
}

/// A store with so many targets of a thousand series each.
fn fleet(targets: i64) -> (Store, StoreWriter, PathBuf) {
    let config = config("fleet");
    let OpenedStore { store, mut writer, .. } = OpenedStore::open(config.clone(), NOW).unwrap();
    for target in 0..targets {
        let instance = format!("host-{target}");
        for from in [0, 10] {
            let samples = |_| (from..from + 10).map(|at| (NOW - 20_000 + at * 1000, 1.0)).collect();
            let all: Vec<RemoteSeries> =
                (0..1000).map(|n| series(&instance, target * 1000 + n, samples(n))).collect();
            writer.samples(&all).unwrap();
        }
    }
    writer.commit(NOW).unwrap();
    (store, writer, config.dir)
}

#[test]
fn selecting_costs_in_proportion_and_refusing_next_to_nothing() {
    let _turn = TURN.lock();
    let (name, op, value) = ("__name__".to_owned(), MatchOp::Regex, "metric.*".to_owned());
    let matchers = [LabelMatcher { name, op, value }];
    let range = TimeRange { start_ms: NOW - 60_000, end_ms: NOW };
    let [few, many] = [3, 30].map(|targets| {
        let (store, writer, dir) = fleet(targets);
        let select = |series_max| {
            let limits = ScanLimits { series_max, samples_max: u64::MAX };
            store.select(&matchers, range, &limits).map(|parts| parts.len())
        };
        let (found, selected) = counted(|| select(1_000_000));
        assert_eq!(found.unwrap(), usize::try_from(targets).unwrap());
        let (refused, refusal) = counted(|| select(2_999));
        assert!(matches!(refused, Err(StoreError::SeriesMax { .. })));
        drop((store, writer));
        std::fs::remove_dir_all(dir).unwrap();
        [selected, refusal]
    });
    assert!(many[0] < 11 * few[0], "{few:?} {many:?}");
    assert!(many[1] < 2 * few[1], "{few:?} {many:?}");
}

/// Returns what an agent sends for one tick.
fn tick(encoder: &mut DeltaEncoder, schemas: &[Schema], second: u32) -> Vec<u8> {
    const DELTA_TAG: u8 = 3;
    let mut sent = Vec::new();
    for (schema, index) in schemas.iter().zip(1..) {
        let header = FrameHeader {
            kind: FrameKind::Row,
            host: HostId(1),
            boot: BootId(1),
            seq: Seq(u64::from(second) * 5 + index),
            wall_ns: (NOW + i64::from(second) * 1000) * 1_000_000,
            boottime_ns: 0,
            schema: schema.id(),
        };
        let row = RowPayload { values: &[second.into(); 32], valid: &[0xff; 4], scores: &[] };
        let (mut frame, mut item) = ([0; 1024], Vec::new());
        let length = seal_row(&mut frame, &header, &row).unwrap();
        encoder.encode(&frame[..length], &mut item).unwrap();
        sent.extend([&frame_prefix(item.len())[..4], &[DELTA_TAG], &item].concat());
    }
    sent
}

#[test]
fn a_row_allocates_nothing_from_its_stream_to_the_wal() {
    let _turn = TURN.lock();
    let config = config("rows");
    let mut writer = OpenedStore::open(config.clone(), NOW).unwrap().writer;
    writer.host(HostId(1), "node", "a", &Labels::default()).unwrap();
    let schemas = ["a", "b", "c", "d", "e"].map(|section| {
        let column = |index| Column {
            name: format!("{section}{index}"),
            labels: Labels::default(),
            kind: ColumnKind::Counter { scale: 0 },
        };
        let schema = Schema { section: section.into(), columns: (0..32).map(column).collect() };
        writer.schema(&schema).unwrap();
        schema
    });

    let (mut encoder, mut reader) =
        (DeltaEncoder::new(DeltaLimits::STREAM), MessageReader::default());
    for second in 0..130 {
        let sent = tick(&mut encoder, &schemas, second);
        let ((), allocated) = counted(|| {
            reader.push(&sent);
            for _ in &schemas {
                let Ok(Some(UndecodedMessage::Frame(frame))) = reader.pull_undecoded() else {
                    panic!()
                };
                writer.append_frame(&SharedFrame::open(frame).unwrap(), Durability::Wal).unwrap();
            }
        });
        assert!(second < 5 || allocated == 0, "{allocated} bytes at tick {second}");
        writer.commit(NOW).unwrap();
    }
    std::fs::remove_dir_all(config.dir).unwrap();
}
