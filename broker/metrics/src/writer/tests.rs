//! When the writer commits, reports and saves checkpoints.

use super::*;
use bytes::Bytes;
use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_broker_base::settings::durability::Durability;
use strobe_broker_base::storage::registry::HostRegistry;
use strobe_journal::disk::{CallOutcome, DiskCall, watch};
use strobe_store::redis::ConfirmedPosition;
use strobe_store::{OpenedStore, StoreConfig};
use strobe_test_support::TestDir;
use strobe_wire::frame::{FrameHeader, FrameKind, RowPayload, seal_row};
use strobe_wire::ids::{BootId, HostId, Seq};
use strobe_wire::limits::FRAME_BYTES_MAX;
use strobe_wire::message::Hello;
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

const T0: i64 = 1_699_999_200_000;

fn place(name: &str) -> TestDir {
    TestDir::new(name)
}

fn batch(turn: u64) -> WriteBatch {
    let column = Column { name: "c".into(), labels: Labels::default(), kind: ColumnKind::Float };
    let schema = Schema { section: "s".into(), columns: vec![column] };
    let header = FrameHeader {
        kind: FrameKind::Row,
        host: HostId(7),
        boot: BootId(1),
        seq: Seq(turn),
        wall_ns: T0 * 1_000_000,
        boottime_ns: 0,
        schema: schema.id(),
    };
    let mut slot = [0; FRAME_BYTES_MAX];
    let row = RowPayload { values: &[turn], valid: &[1], scores: &[] };
    let bytes = seal_row(&mut slot, &header, &row).unwrap();
    let frame = WriteItem::Frame(Bytes::copy_from_slice(&slot[..bytes]), Durability::Wal);
    WriteBatch { turn, failures: 0, items: vec![WriteItem::Schema(Arc::new(schema)), frame] }
}

/// A batch that is stored and then refused for lack of space would be resent, and be in the log twice.
#[test]
fn what_housekeeping_stores_is_not_refused_afterwards() {
    let dir = place("tick");
    let full = Rc::new(Cell::new(false));
    let seen = Rc::clone(&full);
    watch(move |call| match call {
        DiskCall::Free(_) => CallOutcome::Short(if seen.get() { 0 } else { u64::MAX / 2 }),
        _ => CallOutcome::Pass,
    });
    let registry = HostRegistry::load(&dir).unwrap().registry;
    let OpenedStore { store: _store, writer, .. } =
        OpenedStore::open(StoreConfig::at(dir.clone()), T0).unwrap();
    #[expect(clippy::disallowed_methods, reason = "an Instant can only be made so")]
    let start = Instant::now();
    let mut write_loop = WriteLoop::new(writer, registry, Duration::from_millis(50), 1, start);
    let mut reports = Vec::new();
    // Housekeeping is due at 250 ms, in the middle between two commits.
    for (at_ms, turn) in [(230, Some(1)), (255, Some(2)), (290, None)] {
        if let Some(turn) = turn {
            write_loop.take(WriteCommand::Batch(batch(turn)));
        }
        full.set(turn.is_none());
        let now = start + Duration::from_millis(at_ms);
        write_loop.on_timeout(now, T0, &mut |report| reports.push(report));
    }
    let stored = |report: &WriteEvent| matches!(report, WriteEvent::Stored { .. });
    assert!(reports.len() == 2 && reports.iter().all(stored), "{reports:?}");
    drop(write_loop);
}

/// What an agent sends again is known already: its turn brings a hello and no row, and its
/// acknowledgement waits for Redis too.
#[test]
fn a_turn_without_a_row_is_told_when_redis_has_it() {
    let dir = place("turns");
    let registry = HostRegistry::load(&dir).unwrap().registry;
    let OpenedStore { store: _store, writer, .. } =
        OpenedStore::open(StoreConfig::at(dir.clone()), T0).unwrap();
    #[expect(clippy::disallowed_methods, reason = "an Instant can only be made so")]
    let start = Instant::now();
    let confirmed = ConfirmedPosition::default();
    confirmed.want(true);
    // What was there at the start is told before.
    confirmed.set(writer.synced());
    let write_loop = WriteLoop::new(writer, registry, Duration::from_millis(50), 1, start);
    let mut write_loop = write_loop.behind(confirmed.clone(), start);
    write_loop.on_timeout(start, T0, &mut |_| ());
    let mut turn = batch(1);
    turn.items = vec![WriteItem::Host(Box::new(Hello { host: 7, ..Hello::default() }))];
    write_loop.take(WriteCommand::Batch(turn));
    let mut told = Vec::new();
    let now = start + Duration::from_millis(60);
    write_loop.on_timeout(now, T0, &mut |report| told.push(report));
    let [WriteEvent::Stored { at, .. }] = told[..] else { panic!("{told:?}") };
    confirmed.set(at);
    let now = write_loop.timeout();
    write_loop.on_timeout(now, T0, &mut |report| told.push(report));
    assert!(matches!(told[..], [_, WriteEvent::Copied { through }] if through == at), "{told:?}");
    drop(write_loop);
}

/// Saving ten thousand hosts at once would hold up every acknowledgement behind them.
#[test]
fn hosts_are_kept_a_slice_between_two_commits_and_the_rest_at_the_end() {
    let dir = place("slices");
    let registry = HostRegistry::load(&dir).unwrap().registry;
    for host in 1..=5 {
        registry.hello(&Hello { host, ..Hello::default() }, T0);
    }
    let config = StoreConfig { free_bytes_min: 0, ..StoreConfig::at(dir.clone()) };
    let OpenedStore { store: _store, writer, .. } = OpenedStore::open(config, T0).unwrap();
    #[expect(clippy::disallowed_methods, reason = "an Instant can only be made so")]
    let mut now = Instant::now();
    let every = Duration::from_millis(50);
    let mut write_loop = WriteLoop::new(writer, registry.clone(), every, 1, now);
    let hosts = (1..=4).map(|host| (HostId(host), Vec::new())).collect();
    write_loop.take(WriteCommand::Windows(WindowCheckpoint { failures: 0, unkept: 0, hosts }));
    for behind in [4, 3, 2] {
        now += every;
        assert!(write_loop.timeout() <= now);
        write_loop.on_timeout(now, T0, &mut |report| panic!("{report:?}"));
        assert_eq!(registry.behind(), behind);
    }
    write_loop.take(WriteCommand::Stop);
    assert!(!write_loop.is_done());
    write_loop.on_timeout(now, T0, &mut |report| panic!("{report:?}"));
    assert_eq!((write_loop.is_done(), registry.behind()), (true, 0));
    drop(write_loop);
}
