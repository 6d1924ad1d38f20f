//! A store must restart within its memory after a sender has put a new label value on each sample. So the replay has to
//! count what a series really takes, some 600 bytes, and the first seal must not copy every name twice.
//!
//! The stores here are written without limits, as a released broker did. Each case has a process of its own for writing
//! and one for measuring, since memory is counted by process.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on says where")]

use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};
use std::process::Command;
use strobe_store::{
    LabelMatcher, MatchOp, OpenedStore, RemoteSeries, ScanBuffers, ScanLimits, Store, StoreConfig,
    StoreWriter, TimeRange, check, staged_series_bytes,
};
use strobe_wire::frame::{FrameHeader, FrameKind, RowPayload, seal_row};
use strobe_wire::ids::{BootId, HostId, Seq};
use strobe_wire::limits::FRAME_BYTES_MAX;
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

#[test]
fn a_wal_with_a_new_label_value_on_each_sample() {
    check_replay(40_000, |writer, ids| write_series(writer, ids, "request_id", 1));
}

#[test]
fn a_wal_with_a_new_instance_on_each_sample() {
    check_replay(20_000, |writer, ids| write_series(writer, ids, "instance", 1));
}

#[test]
fn a_wal_with_a_new_metric_on_each_sample() {
    check_replay(40_000, |writer, ids| write_series(writer, ids, "__name__", 1));
}

#[test]
fn a_wal_with_long_label_values() {
    check_replay(8_000, |writer, ids| write_series(writer, ids, "trace", 4_000));
}

#[test]
fn a_wal_of_an_agent_with_ever_new_schemas() {
    check_replay(24_000, write_schemas);
}

#[test]
fn a_running_store_with_an_agent_with_ever_new_schemas() {
    in_own_processes(&mut |_| (), &mut |dir| {
        let before = reset_peak();
        let OpenedStore { store, mut writer, .. } = open(dir, MEMORY_BYTES);
        for ids in batches(24_000) {
            write_schemas(&mut writer, ids.clone());
            writer.settle(T0 + ids.start * 10).unwrap();
        }
        assert_within_memory(before);
        assert_eq!(count_samples(&store, &[]), 24_000);
    });
}

#[test]
fn a_running_store_with_ever_new_instances() {
    in_own_processes(&mut |_| (), &mut |dir| {
        let before = reset_peak();
        let OpenedStore { store, mut writer, .. } = open(dir, MEMORY_BYTES);
        for ids in batches(20_000) {
            write_series(&mut writer, ids.clone(), "instance", 1);
            if ids.start % 2_000 == 0 {
                writer.settle(T0 + (ids.start / 2_000 + 2) * 600_000).unwrap();
            }
        }
        assert_within_memory(before);

        for instance in ["0", "19999"] {
            let (name, value) = ("instance".to_owned(), instance.to_owned());
            assert_eq!(
                count_samples(&store, &[LabelMatcher { name, op: MatchOp::Equal, value }]),
                1
            );
        }
    });
}

/// The default limits rest on this estimate.
#[test]
fn a_series_takes_about_the_memory_that_is_estimated() {
    in_own_processes(&mut |_| (), &mut |dir| {
        const COUNT: i64 = 8_000;
        let labels = |id: i64| {
            let own = (0..9).map(|at| (format!("label_number_{at}"), format!("{id:020}")));
            let common = [("__name__", "m"), ("instance", "i"), ("job", "j")];
            Labels::new(own.chain(Labels::of(&common).0).collect())
        };

        let scrape_and_seal = |name: &str, count: i64| {
            let OpenedStore { mut writer, .. } = open(&dir.join(name), u64::MAX);
            for scrape in 0..10 {
                for ids in batches(count) {
                    let samples = vec![(T0 + scrape * 15_000, 1.0)];
                    let one = |id| RemoteSeries { labels: labels(id), samples: samples.clone() };
                    writer.samples(&ids.map(one).collect::<Vec<_>>()).unwrap();
                    writer.commit(T0).unwrap();
                }
            }
            writer.settle(T0 + 700_000).unwrap();
        };

        // A small store goes first, so that the pages of the code are not counted.
        scrape_and_seal("small", BATCH);
        let before = reset_peak();
        scrape_and_seal("large", COUNT);

        let measured = (peak() - before) / COUNT.unsigned_abs();
        let estimated = staged_series_bytes("", &labels(0)) as u64;
        assert!(
            (estimated / 2..=estimated * 11 / 10).contains(&measured),
            "{measured} of {estimated}"
        );
    });
}

/// Writes `count` series of one sample, and checks the restart, the first seal and rollup, and another restart.
fn check_replay(count: i64, write: fn(&mut StoreWriter, Range<i64>)) {
    let fill = &mut |dir: &Path| {
        let OpenedStore { mut writer, .. } = open(dir, u64::MAX);
        batches(count).for_each(|ids| write(&mut writer, ids));
    };
    in_own_processes(fill, &mut |dir| {
        let before = reset_peak();
        let OpenedStore { store, mut writer, recovery } = open(dir, MEMORY_BYTES);
        assert_eq!(recovery.damage, Vec::<String>::new());
        writer.settle(T0 + 2 * 3_600_000).unwrap();
        drop((store, writer));

        // The WAL is still there, and must not be stored again.
        let OpenedStore { store, mut writer, .. } = open(dir, MEMORY_BYTES);
        writer.settle(T0 + 2 * 3_600_000).unwrap();
        assert_within_memory(before);
        assert_eq!(count_samples(&store, &[]), count.unsigned_abs());

        let mut active = 0;
        let mut count_one = |_: &Labels| {
            active += 1;
            ControlFlow::Continue(())
        };
        assert!(store.visit_active_series(1_200_000, i64::MAX, &mut count_one).is_continue());
        drop((store, writer));

        // An agent's series are not listed, and each has a stale marker but for the last schema's.
        let raw = check(dir).unwrap().files.into_iter().filter(|file| file.step_ms == 0);
        let stored: u64 = raw.map(|file| file.samples).sum();
        let (remote, agent) = ((count, count), (0, 2 * count - BATCH));
        assert!([remote, agent].contains(&(active, stored.cast_signed())), "{active}, {stored}");
    });
}

/// Runs the calling test again in two new processes, one for each function.
fn in_own_processes(prepare: &mut dyn FnMut(&Path), measure: &mut dyn FnMut(&Path)) {
    if let Some(dir) = std::env::var_os(DIR).map(PathBuf::from) {
        return if std::env::var_os(PREPARE).is_some() { prepare(&dir) } else { measure(&dir) };
    }

    let test = std::thread::current().name().unwrap().to_owned();
    let dir = std::env::temp_dir().join(format!("{test}-{}", std::process::id()));
    for flag in [Some((PREPARE, "1")), None] {
        let mut command = Command::new(std::env::current_exe().unwrap());
        let output = command.args([&test, "--exact"]).env(DIR, &dir).envs(flag).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(text.contains("1 passed"), "{text}");
    }
    std::fs::remove_dir_all(dir).unwrap();
}

fn open(dir: &Path, memory_bytes: u64) -> OpenedStore {
    let config = StoreConfig {
        free_bytes_min: 0,
        head_bytes_max: 2 << 20,
        memory_bytes: Some(memory_bytes),
        ..StoreConfig::at(dir.to_owned())
    };
    OpenedStore::open(config, T0).unwrap()
}

fn batches(count: i64) -> impl Iterator<Item = Range<i64>> {
    (0..count / BATCH).map(|batch| batch * BATCH..(batch + 1) * BATCH)
}

/// Writes series that differ in `label` and in their time.
fn write_series(writer: &mut StoreWriter, ids: Range<i64>, label: &str, value_bytes: usize) {
    let one = |id: i64| {
        let value = format!("{id:0value_bytes$}");
        let mut pairs = vec![("__name__", "m"), ("instance", "i"), ("job", "j")];
        pairs.retain(|(name, _)| *name != label);
        pairs.push((label, &value));
        RemoteSeries { labels: Labels::of(&pairs), samples: vec![(T0 + id, 1.0)] }
    };
    writer.samples(&ids.map(one).collect::<Vec<_>>()).unwrap();
    writer.commit(T0).unwrap();
}

/// Writes one row of a schema with a column for each id.
fn write_schemas(writer: &mut StoreWriter, ids: Range<i64>) {
    let column = |id: i64| Column {
        name: "m".to_owned(),
        labels: Labels::of(&[("request_id", &format!("{id:01500}"))]),
        kind: ColumnKind::Float,
    };
    let schema = Schema { section: "scrape".into(), columns: ids.clone().map(column).collect() };
    let header = FrameHeader {
        kind: FrameKind::Row,
        host: HostId(1),
        boot: BootId(1),
        seq: Seq((ids.start / BATCH + 1).unsigned_abs()),
        wall_ns: (T0 + ids.start * 10) * 1_000_000,
        boottime_ns: 0,
        schema: schema.id(),
    };
    let values = vec![1.0_f64.to_bits(); schema.columns.len()];
    let row = RowPayload { values: &values, valid: &vec![255; values.len() / 8], scores: &[] };
    let mut slot = [0; FRAME_BYTES_MAX];
    let length = seal_row(&mut slot, &header, &row).unwrap();

    writer.host(header.host, "node", "web1", &Labels::default()).unwrap();
    writer.schema(&schema).unwrap();
    writer.frame(&bytes::Bytes::copy_from_slice(&slot[..length])).unwrap();
    writer.commit(T0).unwrap();
}

/// Counts the samples that are not stale markers.
fn count_samples(store: &Store, matchers: &[LabelMatcher]) -> u64 {
    let all = TimeRange { start_ms: i64::MIN, end_ms: i64::MAX };
    let limits = ScanLimits { series_max: 1_000_000, samples_max: u64::MAX };
    let mut buffers = ScanBuffers::new(&limits);
    let mut count = 0;
    for part in store.select(matchers, all, &limits).unwrap() {
        let mut visit = |_: &Labels, _: &[i64], values: &[f64]| {
            count += values.iter().filter(|value| !value.is_nan()).count() as u64;
            Ok(())
        };
        store.scan(&part, all, &mut buffers, &mut visit).unwrap();
    }
    count
}

fn assert_within_memory(before: u64) {
    let grown = peak() - before;
    assert!(grown < MEMORY_BYTES + SCHEMA_CACHE_BYTES, "{grown} bytes");
}

/// Starts to count the peak anew, and returns it. See proc_pid_clear_refs(5).
fn reset_peak() -> u64 {
    std::fs::write("/proc/self/clear_refs", "5").unwrap();
    peak()
}

/// Returns the most memory that was resident, in bytes.
fn peak() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmHWM:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() * 1024
}

const MEMORY_BYTES: u64 = 24 << 20;
/// The cache of schemas has this fixed bound, which matters only with as little memory as here.
const SCHEMA_CACHE_BYTES: u64 = 8 << 20;
const T0: i64 = 1_699_999_200_000;
const BATCH: i64 = 200;
const DIR: &str = "STROBE_TEST_DIR";
const PREPARE: &str = "STROBE_TEST_PREPARE";
