//! What other brokers, or an earlier run of this one, have stored of the totals of deltas.
//!
//! Two totals of one series must not share any time. Where the samples of a small one lie between those of a large
//! one, each step up counts as an increase. So a total begins only after the last sample of the one before.

use super::delta_point::{DeltaPoint, series_key};
use super::series_limits::SeriesHash;
use super::stored_samples::{LookupReach, StoredSamples};
use std::collections::{BTreeSet, HashMap};
use strobe_formats::native_histogram::PART_LABEL;
use strobe_store::TimeRange;

/// For the points of one request.
#[derive(Debug)]
pub(super) struct EarlierTotals {
    /// It rises when shards may have moved.
    pub(super) map_changes: u64,
    /// The time of the last change of the shard map, or of the broker's start.
    pub(super) changed_ms: i64,
    now_ms: i64,
    pub(super) reach: LookupReach,
    /// The times of the stored samples near the points.
    pub(super) times: HashMap<SeriesHash, BTreeSet<i64>>,
}

impl EarlierTotals {
    pub(super) fn new(map_changes: u64, changed_ms: i64, now_ms: i64) -> Self {
        Self { map_changes, changed_ms, now_ms, reach: LookupReach::Whole, times: HashMap::new() }
    }

    /// Returns whether another total may have samples from this point's start on.
    pub(super) fn may_overlap(&self, point: &DeltaPoint<'_>) -> bool {
        // A sender's clock may be ahead.
        point.id.start_ms < self.changed_ms || self.now_ms < self.changed_ms + RESEND_MS_MAX
    }

    /// Returns whether shards have moved so lately that not all brokers may know.
    pub(super) fn is_unsettled(&self) -> bool {
        self.map_changes > 0 && self.now_ms < self.changed_ms + RESEND_MS_MAX
    }

    /// Reads the stored samples of these points' series. An error is a reason for the sender to repeat its request.
    pub(super) fn look_up(
        &mut self,
        points: &[&DeltaPoint<'_>],
        stored: StoredSamples<'_>,
    ) -> Result<(), String> {
        let Some(range) = points.iter().map(|point| near(point)).reduce(|all, it| TimeRange {
            start_ms: all.start_ms.min(it.start_ms),
            end_ms: all.end_ms.max(it.end_ms),
        }) else {
            return Ok(());
        };
        self.times = points.iter().map(|point| (point.key(), BTreeSet::new())).collect();

        let series = Vec::from_iter(points.iter().map(|point| &point.series.labels[..]));
        self.reach = stored.visit(&series, range, |labels, times, _| {
            let own = labels.0.iter().filter(|it| it.0 != PART_LABEL).map(|it| (&*it.0, &*it.1));
            let key = series_key(labels.value(PART_LABEL).is_some(), own);
            self.times.entry(key).and_modify(|known| known.extend(times));
        })?;

        // The copy of an owner that has died answers a moment after its shards have moved.
        let may_be_resent = points.iter().any(|point| point.id.end_ms < self.changed_ms);
        let is_early = self.map_changes > 0 && self.now_ms.abs_diff(self.changed_ms) < COPY_WAIT_MS;
        match self.reach == LookupReach::Partial && may_be_resent && is_early {
            true => Err("the broker that has added earlier deltas is not responding; retry later"
                .to_owned()),
            false => Ok(()),
        }
    }

    /// Returns whether a total was stored at the end of this point, as it is when the point has been added.
    pub(super) fn has_end_of(&self, point: &DeltaPoint<'_>) -> bool {
        let end_ms = point.id.end_ms;

        // Where an owner could not be asked, the zero and the total were put just after the end.
        self.times.get(&point.key()).is_some_and(|times| {
            times.contains(&end_ms)
                || times.contains(&(end_ms + 1)) && times.contains(&(end_ms + 2))
        })
    }

    /// Returns whether a former owner that could not be asked may have added this point.
    pub(super) fn may_have_added(&self, point: &DeltaPoint<'_>) -> bool {
        self.reach != LookupReach::Whole
            && self.map_changes > 0
            && point.id.end_ms < self.changed_ms
    }

    /// Returns the time of the last sample near this point, if that was looked up.
    pub(super) fn last_stored_ms(&self, point: &DeltaPoint<'_>) -> Option<i64> {
        let TimeRange { start_ms, end_ms } = near(point);
        self.times.get(&point.key())?.range(start_ms..=end_ms).next_back().copied()
    }

    /// Returns whether a broker that could not be asked may have added points between `after_ms` and this one.
    pub(super) fn may_hide_samples(&self, point: &DeltaPoint<'_>, after_ms: i64) -> bool {
        self.reach != LookupReach::Whole
            && after_ms < point.id.start_ms
            && self.times.contains_key(&point.key())
    }

    /// Returns the last time near this point at which another total has a sample, or may have one.
    pub(super) fn last_ms(&self, point: &DeltaPoint<'_>) -> Option<i64> {
        // An owner that cannot be asked may have stored this very point, and later ones until it lost its shards.
        let is_unseen = self.times.contains_key(&point.key())
            && self.reach != LookupReach::Whole
            && self.map_changes > 0
            && point.id.end_ms.abs_diff(self.changed_ms) < RESEND_MS_MAX.unsigned_abs();
        self.last_stored_ms(point).max(is_unseen.then(|| self.changed_ms.max(point.id.end_ms)))
    }
}

fn near(point: &DeltaPoint<'_>) -> TimeRange {
    let end_ms = point.id.end_ms;
    let start_ms = point.id.start_ms.clamp(end_ms.saturating_sub(RESEND_MS_MAX), end_ms);
    TimeRange { start_ms, end_ms: end_ms.saturating_add(RESEND_MS_MAX) }
}

/// How long OpenTelemetry's Collector repeats a request.
const RESEND_MS_MAX: i64 = 300_000;
const COPY_WAIT_MS: u64 = 5_000;
