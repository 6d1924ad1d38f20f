//! Records every frame that agents send, and checks the brokers' logs and query results against that.
//!
//! At the end of a run, call [`FrameLedger::check_store`] for each broker, then [`FrameLedger::check_acknowledged`] once.

use super::redis::SimRedis;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use strobe_store::{LabelMatcher, MatchOp, ScanBuffers, ScanLimits, Store, TimeRange};
use strobe_wire::frame::delta::{DeltaDecoder, DeltaLimits};
use strobe_wire::frame::{self, ArchivedLossPayload, FramePayload};
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::schema::{ColumnKind, STALE, Schema};

/// Names a frame of the fleet.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct FrameId {
    pub(crate) host: HostId,
    pub(crate) boot: BootId,
    pub(crate) seq: u64,
}

/// What a sequence number was used for.
#[derive(Clone, Debug)]
pub(crate) enum SentFrame {
    /// A row. If it is `stray`, its time is out of bounds and the broker must store a loss in its place.
    Row { bytes: Bytes, schema: Arc<Schema>, stray: bool },
    /// An event, or an entry of the loss ledger.
    Report,
    /// A frame that was dropped because the ring was full.
    Lost,
}

/// What retention removed.
pub(crate) struct ExpiredSamples {
    /// Every sample of every raw segment that was removed.
    pub(crate) samples: BTreeSet<SeriesSample>,
    /// If they were removed for their age, all must be older than this. `None` if it was for space.
    pub(crate) before_ms: Option<i64>,
}

/// One broker's store at the end of a run, and what is known about its past.
pub(crate) struct StoreEvidence<'a> {
    pub(crate) dir: &'a Path,
    /// The contents of the WAL files that it has removed.
    pub(crate) removed_logs: &'a [Vec<u8>],
    /// These may be missing, and a rollup may stand for them.
    pub(crate) expired: &'a ExpiredSamples,
    /// These were handed over by brokers that left, and must be there.
    pub(crate) adopted: &'a BTreeSet<SeriesSample>,
    /// These may be there, from a handover that a crash has interrupted.
    pub(crate) offered: &'a BTreeSet<SeriesSample>,
}

/// The frames found in the brokers' logs.
#[derive(Default)]
pub(crate) struct StoredFrames {
    stored: BTreeSet<FrameId>,
    /// Each frame that is reported as lost, with the frame that reports it.
    reported_lost: BTreeMap<FrameId, FrameId>,
}

/// Everything the agents did.
#[derive(Default)]
pub(crate) struct FrameLedger {
    pub(crate) sent: BTreeMap<FrameId, SentFrame>,
    /// Whether brokers recover what lost brokers have left in Redis. One may then log a frame twice, from
    /// there and from the agent, but must still return it once.
    recovers_from_redis: bool,
    /// The last number acknowledged of each boot.
    pub(crate) acknowledged: BTreeMap<(HostId, BootId), u64>,
    /// The frames in the logs of machines that were drained and removed.
    gone: StoredFrames,
    value: u64,
}

/// One sample of one series.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct SeriesSample {
    instance: String,
    metric: String,
    time_ms: i64,
    /// The value's bits, so that NaNs compare too.
    bits: u64,
}

impl FrameLedger {
    pub(crate) fn new(recovers_from_redis: bool) -> Self {
        Self { recovers_from_redis, ..Self::default() }
    }

    /// Whether brokers recover what lost brokers have left in Redis.
    pub(crate) fn recovers_from_redis(&self) -> bool {
        self.recovers_from_redis
    }

    /// Makes the values of the next row. No two rows have the same, so a misplaced one is noticed.
    pub(crate) fn next_values(&mut self, schema: &Schema, salt: usize) -> Vec<u64> {
        let columns = schema.columns.iter().map(|column| {
            self.value += 1;
            match column.kind {
                ColumnKind::Counter { .. } => self.value,
                ColumnKind::Gauge { .. } => {
                    (-i64::try_from(self.value).expect("small")).cast_unsigned()
                }
                // Now and then a NaN with a payload, which has to survive bit for bit.
                ColumnKind::Float if self.value.is_multiple_of(7) => {
                    0x7ff8_0000_0000_0000 | self.value
                }
                ColumnKind::Float => (self.value as f64 / 3.0 + salt as f64).to_bits(),
            }
        });
        columns.collect()
    }

    pub(crate) fn lost(&self) -> u64 {
        self.sent.values().filter(|sent| matches!(sent, SentFrame::Lost)).count() as u64
    }

    /// Checks every WAL file that a broker ever had against what was sent, and its query results against those
    /// files. Adds its frames to `found`.
    pub(crate) fn check_store(
        &self,
        store: &Store,
        evidence: &StoreEvidence<'_>,
        found: &mut StoredFrames,
    ) {
        let mut samples = self.read_logs(evidence.dir, evidence.removed_logs, found);
        samples.extend(evidence.adopted.iter().cloned());
        compare(store, &samples, evidence);
    }

    /// Checks and records the logs of a broker that has left, before its machine is removed.
    pub(crate) fn record_removed_machine(&mut self, dir: &Path, removed: &[Vec<u8>]) {
        let mut gone = std::mem::take(&mut self.gone);
        self.read_logs(dir, removed, &mut gone);
        self.gone = gone;
    }

    /// Checks each frame in a broker's logs and adds it to `found`. Returns the frames' samples.
    fn read_logs(
        &self,
        dir: &Path,
        removed: &[Vec<u8>],
        found: &mut StoredFrames,
    ) -> BTreeSet<SeriesSample> {
        let (mut stored, mut samples) = (BTreeSet::new(), BTreeSet::new());
        let logs = std::fs::read_dir(dir.join("wal")).expect("the WAL").flatten();
        let logs = logs.map(|entry| entry.path()).filter(|path| path.extension().is_some());
        let logs = BTreeSet::from_iter(logs).into_iter();
        let logs: Vec<_> = logs.map(|path| std::fs::read(path).expect("a WAL file")).collect();

        let mut schemas = Vec::new();
        for record in removed.iter().chain(&logs).flat_map(|log| records(log)) {
            let frame = match record {
                LoggedRecord::Frame(frame) => frame,
                LoggedRecord::Schema(encoded) => {
                    schemas.push(String::from_utf8_lossy(&encoded).into_owned());
                    continue;
                }
            };
            let opened = frame::open(&frame).expect("a stored frame opens");
            let header = opened.header;
            let id = FrameId { host: header.host, boot: header.boot, seq: header.seq.0 };

            // A row whose schema a crash has torn is not stored, and has to be sent again.
            if let Some(SentFrame::Row { schema, stray: false, .. }) = self.sent.get(&id)
                && !schemas.iter().any(|encoded| encoded.contains(&schema.section))
            {
                continue;
            }

            // This is checked per broker: an agent that missed its acknowledgement may resend a frame to
            // another.
            assert!(stored.insert(id) || self.recovers_from_redis, "{id:?} is stored twice");

            match (opened.payload, self.sent.get(&id)) {
                (FramePayload::Row(_), Some(SentFrame::Row { bytes, schema, stray: false })) => {
                    assert_eq!(*bytes, frame, "{id:?} is not stored byte for byte");
                    samples.extend(row_samples(bytes, schema));
                }
                (FramePayload::Event(_), Some(SentFrame::Report)) => {}
                (FramePayload::Loss(loss), sent) => self.check_loss_report(id, loss, sent, found),
                (_, sent) => panic!("{id:?} was {sent:?}, and is stored otherwise"),
            }
        }
        found.stored.extend(stored);
        samples
    }

    /// Checks that a loss report is true, and that no frame is reported lost twice.
    fn check_loss_report(
        &self,
        id: FrameId,
        loss: &ArchivedLossPayload,
        sent: Option<&SentFrame>,
        found: &mut StoredFrames,
    ) {
        let (first, last) = (loss.first.to_native(), loss.last.to_native());

        // The broker writes this kind itself, under the number of the row that it refused.
        if loss.reason.as_str() == "time" {
            assert!(matches!(sent, Some(SentFrame::Row { stray: true, .. })), "{id:?}: {sent:?}");
            assert_eq!((first, last), (id.seq, id.seq), "{id:?} stands for itself");
            return;
        }

        // Any other report comes from the agent, and names frames that its ring had no room for.
        assert!(
            matches!(sent, Some(SentFrame::Report)),
            "{id:?}: {sent:?} became a {}",
            loss.reason
        );
        for seq in first..=last {
            let lost = FrameId { seq, ..id };
            let sent = self.sent.get(&lost);
            assert!(matches!(sent, Some(SentFrame::Lost)), "{lost:?}: {sent:?} is told as lost");
            let by = *found.reported_lost.entry(lost).or_insert(id);
            assert_eq!(by, id, "{lost:?} is told twice");
        }
    }

    /// The rows that were acknowledged, and their samples.
    pub(crate) fn acknowledged_rows(&self) -> impl Iterator<Item = (FrameId, Vec<SeriesSample>)> {
        let known = |id: &FrameId| self.acknowledged.get(&(id.host, id.boot)).copied().unwrap_or(0);
        let owed = self.sent.iter().filter(move |(id, _)| id.seq <= known(id));
        owed.filter_map(|(id, sent)| match sent {
            SentFrame::Row { bytes, schema, stray: false } => {
                Some((*id, row_samples(bytes, schema)))
            }
            _ => None,
        })
    }

    /// Every sample of every row that was sent with a valid time.
    pub(crate) fn sent_samples(&self) -> BTreeSet<SeriesSample> {
        let rows = self.sent.values().filter_map(|sent| match sent {
            SentFrame::Row { bytes, schema, stray: false } => Some(row_samples(bytes, schema)),
            _ => None,
        });
        rows.flatten().collect()
    }

    /// Checks that newly acknowledged rows are in Redis already, as `wal+redis` promises.
    pub(crate) fn check_in_redis(
        &self,
        host: HostId,
        boot: BootId,
        new: RangeInclusive<u64>,
        redis: &SimRedis,
    ) {
        for seq in new {
            let id = FrameId { host, boot, seq };
            if let Some(SentFrame::Row { bytes, stray: false, .. }) = self.sent.get(&id) {
                let header = frame::open(bytes).expect("it was sealed here").header;
                let there = redis.has_or_lost(host, bytes, header.wall_ns.div_euclid(1_000_000));
                assert!(there, "{id:?} was acknowledged before Redis had it");
            }
        }
    }

    /// Checks that every acknowledged frame is stored by some broker or reported as lost.
    pub(crate) fn check_acknowledged(&self, found: &StoredFrames) {
        for (&(host, boot), &last) in &self.acknowledged {
            for seq in 1..=last {
                let id = FrameId { host, boot, seq };
                let accounted = match self.sent.get(&id) {
                    Some(SentFrame::Lost) => {
                        [found, &self.gone].iter().any(|f| f.reported_lost.contains_key(&id))
                    }
                    _ => [found, &self.gone].iter().any(|f| f.stored.contains(&id)),
                };
                assert!(accounted, "{id:?} was acknowledged and is nowhere");
            }
        }
    }
}

/// Checks that queries return exactly the `samples` of a broker's logs, apart from retention and rollups.
fn compare(store: &Store, samples: &BTreeSet<SeriesSample>, evidence: &StoreEvidence<'_>) {
    let StoreEvidence { expired, offered, .. } = *evidence;
    let seen = visible_with_markers(store);
    let last_ms = expired.samples.iter().map(|sample| sample.time_ms).max();
    let rolled =
        |sample: &SeriesSample| last_ms.is_some_and(|last| sample.time_ms <= last + STEP_MS);
    let points: BTreeSet<_> = seen.iter().map(|s| (&s.instance, &s.metric, s.time_ms)).collect();

    for missing in samples.difference(&seen) {
        // A sample that arrived late stays hidden in its segment until its hour is rolled up again.
        let gone = expired.samples.contains(missing);
        assert!(gone || rolled(missing), "{missing:?} is stored, and no reader sees it");

        // A sample that expired by age must live on in the rollup at the end of its minute.
        if let Some(before_ms) = expired.before_ms.filter(|_| gone) {
            assert!(missing.time_ms < before_ms, "{missing:?} went too early");
            let minute_ms = (missing.time_ms + STEP_MS - 1).div_euclid(STEP_MS) * STEP_MS;
            let point = (&missing.instance, &missing.metric, minute_ms);
            assert!(points.contains(&point), "{missing:?} went, and no minute has it");
        }
    }

    // The store may add only staleness markers, and rollups where raw samples have expired.
    for extra in seen.difference(samples).filter(|sample| sample.bits != STALE) {
        let is_rollup = rolled(extra) && extra.time_ms % STEP_MS == 0;
        assert!(is_rollup || offered.contains(extra), "{extra:?} is seen, and nobody said it");
    }
}

enum LoggedRecord {
    Schema(Bytes),
    Frame(Bytes),
}

/// Returns the intact schemas and frames of a WAL file. This is a second parser, so that the journal's reader is not
/// checked against itself.
fn records(log: &[u8]) -> Vec<LoggedRecord> {
    let mut records = Vec::new();
    let mut deltas = DeltaDecoder::new(DeltaLimits::FILE);
    let mut is_torn = false;

    // After the file's first four bytes come records: a length, a CRC of length and payload, the payload.
    let mut at = 4;
    while let Some(&[a, b, c, d, e, f, g, h]) = log.get(at..).and_then(|rest| rest.first_chunk()) {
        let length = u32::from_le_bytes([a, b, c, d]) as usize;
        let record = log.get(at + 8..at + 8 + length).filter(|record| !record.is_empty());
        let sum = |record| crc32c::crc32c_append(crc32c::crc32c(&[a, b, c, d]), record);
        let Some(record) = record.filter(|r| sum(r) == u32::from_le_bytes([e, f, g, h])) else {
            // An intact record may follow a torn one, so search on byte by byte.
            is_torn = true;
            at += 1;
            continue;
        };

        if let [FRAME | COPIED, bytes @ ..] = record {
            records.push(LoggedRecord::Frame(Bytes::copy_from_slice(bytes)));
        } else if let [SCHEMA | COPIED_SCHEMA, bytes @ ..] = record {
            records.push(LoggedRecord::Schema(Bytes::copy_from_slice(bytes)));
        } else if let [DELTA, item @ ..] = record {
            let frame = deltas.decode(item).filter(|bytes| frame::open(bytes).is_ok());
            assert!(frame.is_some() || is_torn, "only a torn record can spoil a delta");
            records.extend(frame.map(Bytes::copy_from_slice).map(LoggedRecord::Frame));
        }
        at += 8 + length;
    }
    records
}

/// The samples of a row.
fn row_samples(bytes: &[u8], schema: &Schema) -> Vec<SeriesSample> {
    let frame = frame::open(bytes).expect("it was sealed here");
    let FramePayload::Row(row) = frame.payload else { unreachable!("a row was sealed") };
    let time_ms = frame.header.wall_ns.div_euclid(1_000_000);

    // The scales are those of the simulated schemas: none for counters, two decimals for gauges.
    let columns = row.values().zip(&schema.columns).filter_map(|(raw, column)| {
        let value = match column.kind {
            ColumnKind::Counter { .. } => raw? as f64,
            ColumnKind::Gauge { .. } => raw?.cast_signed() as f64 / 100.0,
            ColumnKind::Float => f64::from_bits(raw?),
        };
        Some(SeriesSample {
            instance: instance(frame.header.host),
            metric: column.name.clone(),
            time_ms,
            bits: value.to_bits(),
        })
    });
    columns.collect()
}

/// Every sample that a query returns, without the staleness markers that the store adds.
pub(crate) fn visible_samples(store: &Store) -> BTreeSet<SeriesSample> {
    let mut seen = visible_with_markers(store);
    seen.retain(|sample| sample.bits != STALE);
    seen
}

/// Every sample that a query returns. Panics if one is returned twice.
fn visible_with_markers(store: &Store) -> BTreeSet<SeriesSample> {
    let mut seen = BTreeSet::new();
    let range = TimeRange { start_ms: 0, end_ms: i64::MAX / 2 };
    let limits = ScanLimits { series_max: 100, samples_max: 1_000_000 };
    let every =
        LabelMatcher { name: "job".to_owned(), op: MatchOp::Equal, value: "node".to_owned() };
    let mut scratch = ScanBuffers::new(&limits);

    for part in store.select(&[every], range, &limits).expect("a selection") {
        let scanned = store.scan(&part, range, &mut scratch, &mut |labels, times, values| {
            let label = |name| labels.value(name).expect("every series has it").to_owned();
            let (instance, metric) = (label("instance"), label("__name__"));
            for (&time_ms, &value) in times.iter().zip(values) {
                let sample = SeriesSample {
                    instance: instance.clone(),
                    metric: metric.clone(),
                    time_ms,
                    bits: value.to_bits(),
                };
                assert!(!seen.contains(&sample), "{sample:?} is answered twice");
                seen.insert(sample);
            }
            Ok(())
        });
        scanned.expect("a scan");
    }
    seen
}

/// The `instance` of a host.
pub(crate) fn instance(host: HostId) -> String {
    format!("host-{}", host.0)
}

/// The step of the finer rollup.
const STEP_MS: i64 = 60_000;
/// A WAL record that holds a frame.
const FRAME: u8 = 3;
/// A WAL record that holds a frame of class `wal+redis`.
const COPIED: u8 = 0x83;
/// The kind of a record with a delta frame.
const DELTA: u8 = 7;
const SCHEMA: u8 = 1;
const COPIED_SCHEMA: u8 = 0x81;
