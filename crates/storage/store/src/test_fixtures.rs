//! Stores and rows for tests, made through the public interface alone: `promql`'s tests use them too.

use super::{
    OpenedStore, RecoveryReport, ScanBuffers, ScanLimits, Store, StoreConfig, StoreWriter,
    TimeRange,
};
use bytes::Bytes;
use std::fs;
use std::path::{Path, PathBuf};
use strobe_test_support::TestDir;
use strobe_wire::frame::{FrameHeader, FrameKind, RowPayload, seal_row};
use strobe_wire::ids::{BootId, HostId, Seq};
use strobe_wire::limits::FRAME_BYTES_MAX;
use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

/// A directory of its own, removed at the end.
pub(crate) struct Place(pub(crate) TestDir);

impl Place {
    pub(crate) fn new(name: &str) -> Self {
        // Memory where there is some: thousands of fsyncs of a test are nobody's measurement.
        Self(TestDir::in_memory(name).absent())
    }

    pub(crate) fn config(&self) -> StoreConfig {
        StoreConfig { free_bytes_min: 0, ..StoreConfig::at(self.0.clone()) }
    }

    pub(crate) fn open(&self) -> (Store, StoreWriter, RecoveryReport) {
        let OpenedStore { store, writer, recovery } = OpenedStore::open(self.config(), T0).unwrap();
        (store, writer, recovery)
    }
}

/// A window's start.
pub(crate) const T0: i64 = 1_699_999_200_000;
pub(crate) const HOST: HostId = HostId(7);
pub(crate) const LIMITS: ScanLimits = ScanLimits { series_max: 1000, samples_max: 10_000_000 };
pub(crate) const ALL: TimeRange = TimeRange { start_ms: i64::MIN, end_ms: i64::MAX };

pub(crate) fn schema(columns: usize) -> Schema {
    let column = |n: usize| Column {
        name: format!("node_{}", n % 20),
        labels: Labels::of(&[("cpu", &n.to_string())]),
        kind: if n.is_multiple_of(2) {
            ColumnKind::Counter { scale: 2 }
        } else {
            ColumnKind::Float
        },
    };
    Schema { section: "cpu".into(), columns: (0..columns).map(column).collect() }
}

pub(crate) fn row(schema: &Schema, host: HostId, seq: u64, time_ms: i64, values: &[u64]) -> Bytes {
    let valid = vec![255; values.len().div_ceil(8)];
    row_of(schema, (host, BootId(1), seq), time_ms, (values, &valid))
}

pub(crate) fn row_of(
    schema: &Schema,
    (host, boot, seq): (HostId, BootId, u64),
    time_ms: i64,
    (values, valid): (&[u64], &[u8]),
) -> Bytes {
    let header = FrameHeader {
        kind: FrameKind::Row,
        host,
        boot,
        seq: Seq(seq),
        wall_ns: time_ms * 1_000_000,
        boottime_ns: 0,
        schema: schema.id(),
    };
    let mut slot = [0; FRAME_BYTES_MAX];
    let length = seal_row(&mut slot, &header, &RowPayload { values, valid, scores: &[] }).unwrap();
    Bytes::copy_from_slice(&slot[..length])
}

pub(crate) fn value(column: usize, step: u64) -> u64 {
    let step = step * (column as u64 + 1);
    if column.is_multiple_of(2) { step } else { (step as f64 / 10.0).to_bits() }
}

/// Rows `steps` of a host with two columns, one a second, committed.
pub(crate) fn write(writer: &mut StoreWriter, host: HostId, steps: std::ops::Range<u64>) {
    steps.for_each(|step| write_row(writer, host, step));
    writer.commit(T0).unwrap();
}

/// One of these of [`HOST`], not committed.
pub(crate) fn write_one(writer: &mut StoreWriter, step: u64) {
    write_row(writer, HOST, step);
}

pub(crate) fn write_row(writer: &mut StoreWriter, host: HostId, step: u64) {
    let schema = schema(2);
    writer.schema(&schema).unwrap();
    writer.host(host, "node", &format!("h{}", host.0), &Labels::of(&[("dc", "x")])).unwrap();
    let time = T0 + i64::try_from(step).unwrap() * 1000;
    writer.frame(&row(&schema, host, step + 1, time, &[value(0, step), value(1, step)])).unwrap();
}

/// Settles as a broker does that keeps its windows elsewhere.
pub(crate) fn settle(writer: &mut StoreWriter, now_ms: i64) {
    for _ in 0..2 {
        writer.windows_kept(writer.wal_closed());
        // The second time the WAL of what the first time sealed is let go of.
        writer.settle(now_ms).unwrap();
    }
}

/// Every sample, by series.
pub(crate) fn dump(store: &Store) -> Vec<(Labels, Vec<(i64, u64)>)> {
    let mut out = Vec::new();
    let mut scratch = ScanBuffers::new(&LIMITS);
    for part in store.select(&[], ALL, &LIMITS).unwrap() {
        let visit = &mut |labels: &Labels, times: &[i64], values: &[f64]| {
            let bits = values.iter().map(|value| value.to_bits());
            out.push((labels.clone(), times.iter().copied().zip(bits).collect()));
            Ok(())
        };
        store.scan(&part, ALL, &mut scratch, visit).unwrap();
    }
    out
}

pub(crate) fn files(dir: &Path, extension: &str) -> Vec<PathBuf> {
    let mut files: Vec<PathBuf> =
        fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| path.extension().is_some_and(|e| e == extension));
    files.sort();
    files
}
