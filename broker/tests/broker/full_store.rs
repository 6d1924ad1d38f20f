//! A store that has filled its small disk makes room by itself, if what fills it is a log that is sealed.
//!
//! A log file is removed when the windows of its frames are saved. So saving them must not depend on a successful
//! commit, which needs room. An attempt to seal must not leave an empty log file behind either.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on says where")]

use bytes::Bytes;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker::durability::Durability;
use strobe_broker::registry::HostRegistry;
use strobe_broker::writer::{
    WindowCheckpoint, WriteBatch, WriteCommand, WriteEvent, WriteItem, WriteLoop,
};
use strobe_journal::disk::{CallOutcome, DiskCall, watch};
use strobe_store::{OpenedStore, StoreConfig};
use strobe_wire::frame::{FrameHeader, FrameKind, RowPayload, seal_row};
use strobe_wire::ids::{BootId, HostId, Seq};
use strobe_wire::limits::FRAME_BYTES_MAX;
use strobe_wire::message::Hello;
use strobe_wire::random::SeededRandom;
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

const T0: i64 = 1_699_999_200_000;
const COLUMNS: usize = 200;
const DISK: u64 = 6 << 20;
const FLOOR: u64 = 2 << 20;
const EVERY: Duration = Duration::from_millis(50);

/// The bytes of all files there.
fn used(dir: &Path) -> u64 {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let bytes = |entry: fs::DirEntry| match entry.metadata() {
        Ok(of) if of.is_dir() => used(&entry.path()),
        of => of.map_or(0, |of| of.len()),
    };
    entries.map(bytes).sum()
}

/// The next second's row of a host, which does not compress.
fn batch(seq: u64, failures: u64) -> WriteBatch {
    let column = |n: usize| Column {
        name: format!("c{n}"),
        labels: Labels::default(),
        kind: ColumnKind::Float,
    };
    let schema = Schema { section: "s".into(), columns: (0..COLUMNS).map(column).collect() };
    let header = FrameHeader {
        kind: FrameKind::Row,
        host: HostId(7),
        boot: BootId(1),
        seq: Seq(seq),
        wall_ns: now_ms(seq) * 1_000_000,
        boottime_ns: 0,
        schema: schema.id(),
    };
    let mut random = SeededRandom::new(seq);
    let values = [(); COLUMNS].map(|()| random.bits() >> 2);
    let mut slot = [0; FRAME_BYTES_MAX];
    let row = RowPayload { values: &values, valid: &[255; COLUMNS.div_ceil(8)], scores: &[] };
    let bytes = seal_row(&mut slot, &header, &row).unwrap();
    let host = WriteItem::Host(Box::new(Hello { host: 7, ..Hello::default() }));
    let frame = WriteItem::Frame(Bytes::copy_from_slice(&slot[..bytes]), Durability::Wal);
    WriteBatch {
        turn: seq,
        failures,
        items: vec![host, WriteItem::Schema(Arc::new(schema)), frame],
    }
}

fn now_ms(seq: u64) -> i64 {
    T0 + i64::try_from(seq).unwrap() * 1000
}

#[test]
fn a_store_full_of_a_sealed_log_takes_frames_again() {
    let dir = std::env::temp_dir().join(format!("strobe-full-store-{}", std::process::id()));
    drop(fs::remove_dir_all(&dir));
    fs::create_dir_all(&dir).unwrap();
    let registry = HostRegistry::load(&dir).unwrap().registry;
    let store = dir.join("store");
    let disk = store.clone();
    watch(move |call| match call {
        DiskCall::Free(_) => CallOutcome::Short(DISK.saturating_sub(used(&disk))),
        _ => CallOutcome::Pass,
    });
    let config = StoreConfig {
        bytes_max: 3 << 20,
        wal_file_bytes: 256 << 10,
        free_bytes_min: FLOOR,
        ..StoreConfig::at(store.clone())
    };
    let OpenedStore { store: _store, writer, .. } = OpenedStore::open(config, T0).unwrap();
    #[expect(clippy::disallowed_methods, reason = "an Instant can only be made so")]
    let mut now = Instant::now();
    let mut write_loop = WriteLoop::new(writer, registry, EVERY, 64, now);
    let (mut seq, mut failures, mut unkept, mut storing) = (0, 0, 0, true);
    while storing {
        seq += 1;
        assert!(seq < 100_000, "it is never full");
        write_loop.take(WriteCommand::Batch(batch(seq, failures)));
        now += EVERY;
        write_loop.on_timeout(now, now_ms(seq), &mut |report| match report {
            WriteEvent::Stopped => storing = false,
            WriteEvent::Failed { failures: so_far, .. } => failures = so_far,
            _ => {}
        });
    }
    // Agents are not read from now on: all that comes is the windows of before, every few seconds.
    for turn in 0..60 * 20 {
        if turn % 100 == 0 {
            let hosts = vec![(HostId(7), Vec::new())];
            write_loop.take(WriteCommand::Windows(WindowCheckpoint { failures, unkept, hosts }));
        }
        now += EVERY;
        write_loop.on_timeout(now, now_ms(seq) + turn * 50, &mut |report| match report {
            WriteEvent::Resumed => storing = true,
            WriteEvent::Unkept { unkept: so_far, .. } => unkept = so_far,
            _ => {}
        });
    }
    let logs = fs::read_dir(store.join("wal")).unwrap().flatten();
    let sizes: Vec<u64> = logs
        .filter(|log| log.path().extension().is_some_and(|end| end == "log"))
        .map(|log| log.metadata().unwrap().len())
        .collect();
    assert!(storing, "a minute later it refuses still: {sizes:?}");
    assert!(sizes.iter().filter(|bytes| **bytes <= 4).count() <= 1, "{sizes:?}");
    drop(write_loop);
    fs::remove_dir_all(dir).unwrap();
}
