//! Writes one remote-write metric, and sums it up the way a query does.

use super::{LIMITS, Place, T0, settle};
use crate::*;
use strobe_wire::schema::Labels;

/// How many samples a query found, and their sum.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(super) struct SampleTotal {
    pub(super) count: f64,
    pub(super) sum: f64,
}

/// An open store and its clock.
pub(super) struct ClockedStore {
    pub(super) store: Store,
    pub(super) writer: StoreWriter,
    pub(super) now_ms: i64,
}

impl SampleTotal {
    /// The total of `count` samples of value 1.
    pub(super) fn ones(count: u32) -> Self {
        Self { count: count.into(), sum: count.into() }
    }
}

impl ClockedStore {
    pub(super) fn open(place: &Place, now_ms: i64) -> Self {
        let OpenedStore { store, writer, .. } = OpenedStore::open(place.config(), now_ms).unwrap();
        Self { store, writer, now_ms }
    }

    /// Commits samples of value 1 for each of the metrics.
    pub(super) fn write(&mut self, metrics: &[&str], times: &[i64]) {
        let series = |metric: &&str| RemoteSeries {
            labels: Labels::of(&[("__name__", metric), ("instance", "i"), ("job", "j")]),
            samples: times.iter().map(|time| (*time, 1.0)).collect(),
        };
        self.writer.samples(&metrics.iter().map(series).collect::<Vec<_>>()).unwrap();
        self.writer.commit(self.now_ms).unwrap();
    }

    /// Lets time pass. The WAL files stay, as they do until the broker's next checkpoint.
    pub(super) fn pass_keeping_wal(&mut self, ms: i64) {
        for ms in [ms, 3_000, 3_000] {
            self.now_ms += ms;
            self.writer.settle(self.now_ms).unwrap();
        }
    }

    /// Lets time pass, and releases the WAL files that are sealed.
    pub(super) fn pass(&mut self, ms: i64) {
        self.pass_keeping_wal(ms);
        settle(&mut self.writer, self.now_ms);
    }

    /// Has another store adopt all segments, as a drain does.
    pub(super) fn hand_over_to(&mut self, other: &mut Self) {
        self.writer.complete(self.now_ms).unwrap();
        for SegmentListing { id, .. } in self.store.segment_listings(9) {
            let sent = self.store.sent_segment(id, 9).unwrap().unwrap();
            let mut incoming = other.store.incoming_segment(1, id).unwrap();
            incoming.append(&sent.read(0, usize::MAX).unwrap()).unwrap();
            incoming.finish(sent.checksum).unwrap();
        }
        other.writer.adopt(1, self.store.whole_from(), other.now_ms).unwrap();
    }

    /// Returns the total of metric `m`, which must come without a warning, from hours if need be.
    #[track_caller]
    pub(super) fn total(&self, start_ms: i64) -> SampleTotal {
        let query = self.store.for_query();
        let total = PlannedQuery::new(&query, start_ms).run();
        assert_eq!(query.warning_texts(), [""; 0]);
        total
    }
}

/// A query of metric `m` that has chosen its resolution and selected its series.
pub(super) struct PlannedQuery {
    store: Store,
    range: TimeRange,
    /// `None` for raw samples.
    step_ms: Option<i64>,
    parts: Vec<SelectedPart>,
}

impl PlannedQuery {
    pub(super) fn new(store: &Store, start_ms: i64) -> Self {
        let range = TimeRange::new(start_ms, T0 + 1_000 * DAY_MS);
        let step_ms = finest_complete_step_ms(store, start_ms);
        let parts = store.select(&[metric_matcher()], range, &LIMITS).unwrap();
        Self { store: store.clone(), range, step_ms, parts }
    }

    pub(super) fn run(&self) -> SampleTotal {
        let Self { store, range, .. } = self;
        let mut total = SampleTotal::default();
        let buffers = &mut ScanBuffers::new(&LIMITS);
        for part in &self.parts {
            let scanned = match self.step_ms {
                Some(step_ms) => {
                    store.scan_rolled(part, *range, step_ms, buffers, &mut |_, rows| {
                        total.count += rows.count.iter().sum::<f64>();
                        total.sum += rows.sum.iter().sum::<f64>();
                        Ok(())
                    })
                }
                _ => store.scan_numbered(part, *range, buffers, &mut |_, _, values| {
                    total.count += values.iter().map(|_| 1.0).sum::<f64>();
                    total.sum += values.iter().sum::<f64>();
                    Ok(())
                }),
            };
            scanned.unwrap();
        }
        total
    }
}

/// Where no level is complete, it returns the one that reaches furthest back.
fn finest_complete_step_ms(store: &Store, start_ms: i64) -> Option<i64> {
    use crate::compact::level::{HOURS, MINUTES};

    let from = store.levels_from(TimeRange::new(start_ms, i64::MAX), None);
    let has_minutes = store.rolled_ms(MINUTES) != i64::MIN
        && from.minutes_ms <= from.raw_ms.saturating_add(HOUR_MS);
    let has_hours = store.rolled_ms(HOURS) != i64::MIN && from.minutes_ms != i64::MIN;
    if from.raw_ms <= start_ms {
        None
    } else if has_minutes && (from.minutes_ms <= start_ms || !has_hours) {
        Some(60_000)
    } else {
        has_hours.then_some(HOUR_MS)
    }
}

pub(super) fn metric_matcher() -> LabelMatcher {
    LabelMatcher { name: "__name__".into(), op: MatchOp::Equal, value: "m".into() }
}

/// Returns `count` times, 15 s apart.
pub(super) fn scrapes(first_ms: i64, count: i64) -> Vec<i64> {
    (0..count).map(|index| first_ms + index * 15_000).collect()
}

pub(super) const HOUR_MS: i64 = 3_600_000;
pub(super) const DAY_MS: i64 = 24 * HOUR_MS;
