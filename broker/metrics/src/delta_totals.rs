//! Adds up OpenTelemetry's deltas, on the broker that owns their series.
//!
//! Totals are kept in memory only. Each begins with a zero, so after a restart, a change of owner or an idle hour,
//! queries see a counter's reset and lose no increase. When the table is full, new series are refused.

use super::delta_point::{DeltaPoint, PointId};
use super::earlier_totals::EarlierTotals;
use super::remote_write::{RefusalReason, TimeBounds, WriteTally, expanded_bytes_max};
use super::series_limits::SeriesHash;
use std::collections::{HashMap, VecDeque};
use strobe_formats::native_histogram::{
    HistogramPart, NativeHistogram, PART_LABEL, TimedHistogram,
};
use strobe_formats::remote_write::builder::MessageBuilder;
use strobe_formats::remote_write::{WriteBodyError, WrittenSample, read_series};
use strobe_promql::LabelScope;

#[derive(Debug)]
pub(super) struct DeltaTotals {
    totals: HashMap<SeriesHash, RunningTotal>,
    bytes: usize,
    bytes_max: usize,
    swept_ms: i64,
    /// The count of map changes at the last warning about repeated points.
    warned_changes: u64,
}

#[derive(Debug)]
struct RunningTotal {
    total: TimedHistogram,
    /// The time of its zero, until the second point.
    zero_ms: Option<i64>,
    recent: VecDeque<PointId>,
    /// Points up to this time may have been added, and are no longer in `recent`.
    forgotten_ms: i64,
    used_ms: i64,
    map_changes: u64,
}

/// Reads a message in which each series has a mark at its start, and its value at its end.
pub(super) fn read_deltas<'m>(
    message: &'m [u8],
    scope: &LabelScope,
    tally: &mut WriteTally,
) -> Result<Vec<DeltaPoint<'m>>, WriteBodyError> {
    let mut points: Vec<DeltaPoint<'m>> = Vec::new();
    read_series(message, tally, |mut series| {
        let Some((&first, &last)) = series.samples.first().zip(series.samples.last()) else {
            return;
        };
        let part = series
            .labels
            .extract_if(.., |it| it.name == PART_LABEL)
            .next()
            .and_then(|it| HistogramPart::parse(it.value));
        if matches!(part, None | Some(HistogramPart::Count(_))) {
            let id = PointId {
                start_ms: first.at_ms,
                end_ms: last.at_ms,
                sum_bits: 0,
                mark_bits: first.value.to_bits(),
            };
            points.push(DeltaPoint {
                series,
                is_histogram: part.is_some(),
                value: NativeHistogram::default(),
                id,
            });
        }
        if let Some(point) = points.last_mut() {
            point.value.insert(part.unwrap_or(HistogramPart::Sum(0.0)), last.value);
            point.id.sum_bits = point.value.sum.to_bits();
        }
    })?;

    // A sender must not change a total that it may not write.
    let is_outside = |point: &mut DeltaPoint<'_>| !scope.allows_writing(|name| point.label(name));
    for point in points.extract_if(.., is_outside) {
        tally.refuse(RefusalReason::OutOfScope, 1, || point.series.describe());
    }
    points.sort_by_key(|point| point.id.end_ms);
    Ok(points)
}

impl DeltaTotals {
    pub(super) fn new() -> Self {
        Self {
            totals: HashMap::new(),
            bytes: 0,
            bytes_max: 2 * expanded_bytes_max(),
            swept_ms: 0,
            warned_changes: 0,
        }
    }

    /// Returns the points of which it has to be known what others have stored.
    pub(super) fn doubtful<'p, 'm>(
        &self,
        points: &'p [DeltaPoint<'m>],
        earlier: &EarlierTotals,
    ) -> Vec<&'p DeltaPoint<'m>> {
        let is_doubtful = |point: &&DeltaPoint<'_>| match self.totals.get(&point.key()) {
            _ if point.id.end_ms < earlier.changed_ms => true,
            Some(total) if total.map_changes != earlier.map_changes => true,
            // The point before may have gone to a broker that had an older map.
            Some(total) => total.total.at_ms < point.id.start_ms && earlier.is_unsettled(),
            None => earlier.may_overlap(point),
        };
        points.iter().filter(is_doubtful).collect()
    }

    /// Removes the points that another broker or an earlier run has added, as shown by a total of their time.
    pub(super) fn drop_earlier(&self, points: &mut Vec<DeltaPoint<'_>>, earlier: &EarlierTotals) {
        if earlier.times.is_empty() {
            return;
        }
        points.retain(|point| {
            // This run has stored that total itself, for another sender of the same series.
            let is_own =
                |total: &RunningTotal| total.recent.iter().any(|it| it.end_ms == point.id.end_ms);
            !earlier.has_end_of(point) || self.totals.get(&point.key()).is_some_and(is_own)
        });
    }

    /// Returns a warning if one of these points may count twice, once for each change of owners.
    pub(super) fn repeat_warning(
        &mut self,
        points: &[DeltaPoint<'_>],
        earlier: &EarlierTotals,
    ) -> Option<String> {
        if self.warned_changes == earlier.map_changes {
            return None;
        }
        let point = points.iter().find(|point| earlier.may_have_added(point))?;
        self.warned_changes = earlier.map_changes;
        Some(format!(
            "OTLP deltas from just before a broker went down may count twice, because it cannot be asked \
             whether it has added them. One such series is {}",
            point.series.describe()
        ))
    }

    /// Adds the points, and returns messages with their totals.
    pub(super) fn add(
        &mut self,
        points: &[DeltaPoint<'_>],
        earlier: &EarlierTotals,
        tally: &mut WriteTally,
    ) -> Vec<Vec<u8>> {
        self.sweep(tally.times().now_ms);
        let mut out = MessageBuilder::new(expanded_bytes_max());
        for point in points {
            let labels = &point.series.labels;
            let written = self.add_one(point, earlier, tally.times()).and_then(|rows| {
                let sums = rows
                    .iter()
                    .map(|row| WrittenSample { at_ms: row.at_ms, value: row.histogram.sum });
                let added = if point.is_histogram {
                    out.add_histograms(labels, &rows)
                } else {
                    out.add(labels, &Vec::from_iter(sums))
                };
                added.map_err(|_| RefusalReason::TooMuchAtOnce)
            });
            if let Err(reason) = written {
                tally.refuse(reason, 1, || point.series.describe());
            }
        }
        tally.explain(
            RefusalReason::TooOld,
            format!("deltas that are more than {RECENT_MAX} points late"),
        );
        tally.explain(
            RefusalReason::TooManySeries,
            "deltas for whose totals the broker has no memory".to_owned(),
        );
        out.finish()
    }

    fn add_one(
        &mut self,
        point: &DeltaPoint<'_>,
        earlier: &EarlierTotals,
        times: TimeBounds,
    ) -> Result<Vec<TimedHistogram>, RefusalReason> {
        let key = point.key();
        let known = self.totals.remove(&key);
        match &known {
            Some(known) => self.bytes -= known.bytes(),
            None if self.bytes > self.bytes_max => return Err(RefusalReason::TooManySeries),
            None => {}
        }
        let mut total = match known {
            None => RunningTotal::new(point.id, earlier.last_ms(point)),
            Some(known) if known.recent.contains(&point.id) => known,
            Some(known)
                if known.map_changes == earlier.map_changes
                    && earlier.last_stored_ms(point) <= Some(known.total.at_ms)
                    && !earlier.may_hide_samples(point, known.total.at_ms) =>
            {
                known
            }

            // Going on from an old total, after another broker has counted from zero, would look like a large increase.
            Some(known) => {
                match earlier.last_ms(point).unwrap_or(i64::MIN).max(known.total.at_ms) {
                    last_ms if last_ms == known.total.at_ms && point.id.start_ms <= last_ms => {
                        known
                    }
                    last_ms => RunningTotal {
                        recent: known.recent,
                        forgotten_ms: known.forgotten_ms,
                        ..RunningTotal::new(point.id, Some(last_ms))
                    },
                }
            }
        };
        if !total.recent.contains(&point.id) {
            total.map_changes = earlier.map_changes;
        }
        total.used_ms = times.now_ms;

        let rows = total.add(point);
        self.bytes += total.bytes();
        self.totals.insert(key, total);
        rows
    }

    fn sweep(&mut self, now_ms: i64) {
        if now_ms.abs_diff(self.swept_ms) > IDLE_MS / 10 {
            self.swept_ms = now_ms;
            self.totals.retain(|_, it| now_ms.abs_diff(it.used_ms) < IDLE_MS);
            self.bytes = self.totals.values().map(RunningTotal::bytes).sum();
        }
    }
}

impl RunningTotal {
    /// Begins with a zero after `taken_ms`, the last time that an earlier total is known to have.
    fn new(first: PointId, taken_ms: Option<i64>) -> Self {
        // An earlier total may have its last sample at this point's start.
        let at_ms = (first.start_ms + 1).clamp(first.end_ms - ZERO_AGE_MS_MAX, first.end_ms - 1);
        let at_ms = taken_ms.map_or(at_ms, |taken_ms| at_ms.max(taken_ms + 1));
        let total = TimedHistogram { at_ms, histogram: NativeHistogram::default() };
        Self {
            total,
            zero_ms: Some(at_ms),
            recent: VecDeque::new(),
            forgotten_ms: i64::MIN,
            used_ms: 0,
            map_changes: 0,
        }
    }

    /// Returns the samples to store. A repeated point has them stored again, as that may have failed.
    fn add(&mut self, point: &DeltaPoint<'_>) -> Result<Vec<TimedHistogram>, RefusalReason> {
        if !self.recent.contains(&point.id) {
            if point.id.end_ms <= self.forgotten_ms {
                return Err(RefusalReason::TooOld);
            }
            // One NaN must not stay in the total for ever.
            let sum_before = self.total.histogram.sum;
            let is_first = self.zero_ms == Some(self.total.at_ms);
            self.total.histogram.add(&point.value).map_err(|_| RefusalReason::NativeHistogram)?;
            if !point.is_histogram && !point.value.sum.is_finite() {
                self.total.histogram.sum = sum_before;
            }

            // Processes that share their labels are not in step, and a total must never fall.
            self.total.at_ms = point.id.end_ms.max(self.total.at_ms + 1);
            self.zero_ms = self.zero_ms.filter(|_| is_first);

            // Many processes may share a series, and then all their points of one moment have to be remembered.
            let may_go = |oldest: &PointId, count: usize| {
                count >= SHARED_RECENT_MAX
                    || count >= RECENT_MAX && oldest.end_ms < point.id.end_ms - MOMENT_MS
            };
            while let Some(oldest) =
                self.recent.front().copied().filter(|it| may_go(it, self.recent.len()))
            {
                self.recent.pop_front();
                self.forgotten_ms = self.forgotten_ms.max(oldest.end_ms);
            }
            self.recent.push_back(point.id);
        }
        let zero = self
            .zero_ms
            .map(|at_ms| TimedHistogram { at_ms, histogram: NativeHistogram::default() });
        Ok(zero.into_iter().chain([self.total.clone()]).collect())
    }

    fn bytes(&self) -> usize {
        2 * size_of::<Self>()
            + self.recent.capacity().max(RECENT_MAX) * size_of::<PointId>()
            + self.total.histogram.bytes()
    }
}

const RECENT_MAX: usize = 16;
const SHARED_RECENT_MAX: usize = 4096;
const MOMENT_MS: i64 = 15_000;
const IDLE_MS: u64 = 3_600_000;
/// Keeps the zero within the usual windows.
const ZERO_AGE_MS_MAX: i64 = 60_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stored_samples::LookupReach;
    use strobe_formats::remote_write::WrittenLabel;

    /// Returns the stored samples as `time=value`, or the refusal.
    fn send(
        totals: &mut DeltaTotals,
        [start_ms, end_ms]: [i64; 2],
        value: f64,
        map_changes: u64,
    ) -> String {
        send_after(totals, [start_ms, end_ms], value, EarlierTotals::new(map_changes, 0, 0), &[])
    }

    /// Like [`send`], where others have stored samples at `stored_ms`.
    fn send_after(
        totals: &mut DeltaTotals,
        [start_ms, end_ms]: [i64; 2],
        value: f64,
        mut earlier: EarlierTotals,
        stored_ms: &[i64],
    ) -> String {
        let mut tally = WriteTally::new(TimeBounds {
            now_ms: 0,
            behind_max_ms: i64::MAX,
            ahead_max_ms: i64::MAX,
        });
        let mut builder = MessageBuilder::new(1000);
        let samples =
            [WrittenSample { at_ms: start_ms, value: 0.0 }, WrittenSample { at_ms: end_ms, value }];
        builder.add(&[WrittenLabel { name: "__name__", value: "a" }], &samples).unwrap();
        let message = builder.finish().concat();
        let mut points = read_deltas(&message, &LabelScope::default(), &mut tally).unwrap();

        earlier.times.insert(points[0].key(), stored_ms.iter().copied().collect());
        totals.drop_earlier(&mut points, &earlier);
        let warning = totals.repeat_warning(&points, &earlier);
        let stored = totals.add(&points, &earlier, &mut tally).concat();
        let mut words = Vec::from_iter(tally.refused().map(|it| it.0.word().to_owned()));
        words.extend(warning.map(|_| "warning".to_owned()));
        read_series(&stored, &mut tally, |it| {
            words.extend(it.samples.iter().map(|it| format!("{}={}", it.at_ms, it.value)));
        })
        .unwrap();
        words.join(" ")
    }

    #[test]
    fn repeated_points_count_once_and_late_ones_are_added() {
        let totals = &mut DeltaTotals::new();
        assert_eq!(send(totals, [10, 20], 3.0, 0), "11=0 20=3");
        assert_eq!(send(totals, [10, 20], 3.0, 0), "11=0 20=3");
        assert_eq!(send(totals, [20, 30], 4.0, 0), "30=7");
        assert_eq!(send(totals, [15, 25], 1.0, 0), "31=8");
        assert_eq!(send(totals, [10, 20], 3.0, 0), "31=8");
        (20_040..20_060).for_each(|at| drop(send(totals, [at, at + 1], 1.0, 0)));
        assert_eq!(send(totals, [10, 20], 3.0, 0), "too_old");
    }

    /// Otherwise a delta that is resent after its owner's death would double the whole total.
    #[test]
    fn a_new_total_shares_no_time_with_that_of_the_former_owner() {
        let moved = |reach| {
            let mut earlier = EarlierTotals::new(1, 100, 100);
            earlier.reach = reach;
            earlier
        };
        let (seen, unseen) = (|| moved(LookupReach::Whole), || moved(LookupReach::Partial));
        let new = DeltaTotals::new;
        assert_eq!(send_after(&mut new(), [10, 20], 3.0, seen(), &[10, 20]), "");
        assert_eq!(send_after(&mut new(), [10, 20], 3.0, seen(), &[10]), "11=0 20=3");
        assert_eq!(send_after(&mut new(), [10, 20], 3.0, seen(), &[15, 25]), "26=0 27=3");
        assert_eq!(send_after(&mut new(), [10, 20], 3.0, unseen(), &[]), "warning 101=0 102=3");
        assert_eq!(send_after(&mut new(), [900, 910], 3.0, unseen(), &[]), "911=0 912=3");
        assert_eq!(send_after(&mut new(), [900, 910], 3.0, seen(), &[911, 912]), "");

        // The shard has been elsewhere, where the same point was added again.
        let totals = &mut new();
        send(totals, [10, 20], 3.0, 0);
        assert_eq!(send_after(totals, [20, 30], 1.0, seen(), &[20, 21, 22]), "23=0 30=1");
        assert_eq!(send_after(totals, [10, 20], 3.0, seen(), &[20]), "23=0 30=1");
    }

    /// Another broker may add a point in between. If the owner then went on, the series would read 24, 0, 1, 25.
    #[test]
    fn a_total_does_not_go_on_after_the_samples_of_another() {
        let (totals, moved) = (&mut DeltaTotals::new(), || EarlierTotals::new(1, 0, 100));
        send_after(totals, [10, 20], 24.0, moved(), &[]);
        assert_eq!(send_after(totals, [30, 40], 1.0, moved(), &[21, 30]), "31=0 40=1");
        assert_eq!(send_after(totals, [50, 60], 1.0, moved(), &[]), "60=2");

        // The broker that has added the point in between cannot be asked.
        let mut unseen = moved();
        unseen.reach = LookupReach::Partial;
        assert_eq!(send_after(totals, [70, 80], 1.0, unseen, &[]), "81=0 82=1");
    }

    #[test]
    fn a_total_starts_again_if_another_broker_may_have_counted_meanwhile() {
        let totals = &mut DeltaTotals::new();
        send(totals, [10, 20], 3.0, 0);
        assert_eq!(send(totals, [20, 30], 1.0, 1), "30=4");
        assert_eq!(send(totals, [50, 60], 1.0, 1), "60=5");
        assert_eq!(send(totals, [80, 90], 1.0, 2), "81=0 90=1");
    }
}
