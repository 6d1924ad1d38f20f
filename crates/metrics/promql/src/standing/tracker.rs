//! Follows the series of one selector in this broker's store, and computes leaves over them.

use super::cache::MemoryLease;
use super::leaf_key::{LeafFunction, LeafKey, LeafMoment, LeafReading, SeriesOutcome};
use super::panes::PaneLayout;
use super::series_list::{ListPool, SeriesList};
use super::tracked_part::{PartScan, TrackedPart};
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::series_labels::NAME;
use crate::step_values::is_absent;
use crate::value::{SeriesLabels, seconds};
use crate::windows::SampleWindow;
use std::sync::Arc;
use strobe_formats::native_histogram::PART_LABEL;
use strobe_store::{FollowedSelection, ScanBuffers, StoreError, TimeRange};

/// What the leaves of one [`super::leaf_key::TrackerKey`] keep between rounds.
#[derive(Debug)]
pub(super) struct LeafTracker {
    range_ms: i64,
    layout: Option<PaneLayout>,
    /// The time of the last round. Windows cannot slide back.
    pub(super) at_ms: i64,
    selection: FollowedSelection<Option<TrackedPart>>,
    /// The selected series, and the memory that is set aside for following them.
    admitted: Option<(Arc<SeriesList>, MemoryLease)>,
    /// The selection's count of writes when the round was read. `None` unless all of it was.
    write_count: Option<u64>,
    /// Whether agents still had samples of the round when it was read.
    is_late: bool,
    /// The leaves of this round, since many rules have one in common.
    computed: Vec<ComputedLeaf>,
}

#[derive(Debug)]
struct ComputedLeaf {
    key: LeafKey,
    moment: LeafMoment,
    outcomes: Arc<[SeriesOutcome]>,
}

impl LeafTracker {
    /// Returns a tracker that keeps `range_ms` of the leaf's series, or `None` if a pattern is invalid.
    pub(super) fn new(key: &LeafKey, range_ms: i64) -> Option<Self> {
        Some(Self {
            range_ms,
            layout: key
                .summary()
                .map(|summary| PaneLayout::new(summary, range_ms, key.interval_ms)),
            at_ms: i64::MIN,
            selection: FollowedSelection::new(&key.matchers).ok()?,
            admitted: None,
            write_count: None,
            is_late: false,
            computed: Vec::new(),
        })
    }

    /// Reads what is new, and computes the leaf. After an error, the sources that were done stay done.
    pub(super) fn read(
        &mut self,
        key: &LeafKey,
        moment: LeafMoment,
        pool: &ListPool,
        evaluation: &Evaluation<'_>,
    ) -> Result<Option<LeafReading>, QueryError> {
        assert!(self.at_ms <= moment.at_ms);

        // Agents' rows that arrive during a round can wait for the next. A recording rule's samples cannot.
        let write_count = self.selection.write_count(evaluation.store);
        if self.at_ms < moment.at_ms || write_count.is_none() || self.write_count != write_count {
            (self.at_ms, self.write_count) = (moment.at_ms, None);
            self.computed.clear();
            let end_ms = key.range(moment).end_ms;
            let range =
                TimeRange { start_ms: key.version().first_ms(end_ms - self.range_ms), end_ms };

            // This comes before the reading, so that samples which arrive in between cause a notice too many.
            self.is_late = evaluation.store.has_late_hosts(&key.matchers, range)?;
            if self.select(range, pool, evaluation).is_none() || !self.update(range, evaluation)? {
                // What is kept is too large or lacks samples, so the next round starts afresh.
                self.admitted = None;
                self.selection = FollowedSelection::new(&key.matchers)?;
            }
            // This is set last, so that a read that has failed is not taken for a complete one.
            self.write_count = write_count;
        }

        let Some(list) = self.admitted.as_ref().map(|(list, _)| Arc::clone(list)) else {
            return Ok(None);
        };
        let outcomes = match self.computed.iter().find(|it| it.moment == moment && it.key == *key) {
            Some(known) => Arc::clone(&known.outcomes),
            None => self.compute(key, moment)?,
        };
        Ok(Some(LeafReading { list, outcomes, is_late: self.is_late }))
    }

    /// Brings all sources up to date. Returns `false` if some samples could not be read.
    fn update(
        &mut self,
        range: TimeRange,
        evaluation: &Evaluation<'_>,
    ) -> Result<bool, QueryError> {
        // This handle has warnings of its own, and leaves other brokers' blocks in Redis to them.
        let store = evaluation.store.for_peer(true);
        let mut buffers = ScanBuffers::new(&evaluation.limits.store());
        buffers.allow(evaluation.meter.memory.remaining());
        buffers.expect_no_repeat();
        let mut scan = PartScan { store, buffers, range, layout: self.layout };

        let read = self.selection.try_for_each(|part, kept| {
            // The state is taken out first, so that an error cannot leave one that lacks samples.
            let samples_before = scan.buffers.samples();
            *kept = Some(scan.update(part, kept.take()).map_err(|why| match why {
                StoreError::ScanBytesMax { .. } => evaluation.meter.memory.exceeded(),
                other => other.into(),
            })?);

            let samples = scan.buffers.samples() - samples_before;
            evaluation.count_samples(samples)?;
            evaluation.meter.spend(usize::try_from(samples).unwrap_or(usize::MAX))
        });

        // A damaged block has to be reported in every round, and only an ordinary query reads it again.
        if scan.store.warnings().is_empty() { read.map(|()| true) } else { Ok(false) }
    }

    fn compute(
        &mut self,
        key: &LeafKey,
        moment: LeafMoment,
    ) -> Result<Arc<[SeriesOutcome]>, QueryError> {
        let (TimeRange { start_ms, end_ms }, summary) = (key.range(moment), key.summary());
        let (step_at_ms, parameters) = (moment.at_ms, moment.parameters.map(f64::from_bits));
        // The panes stand in for the samples, so the window carries only its times and parameters.
        let window = SampleWindow {
            times: &[],
            values: &[],
            start_ms,
            end_ms,
            step_at_ms,
            parameters,
            version: key.version(),
        };

        let mut outcomes = Vec::new();
        self.selection.try_for_each(|_, kept| {
            let Some(TrackedPart { newest, windows }) = kept else {
                return Err(QueryError::Internal("a source of a rule was not read"));
            };
            outcomes.extend(newest.iter().enumerate().map(|(series, newest)| {
                if newest.at_ms < window.version.first_ms(start_ms) {
                    SeriesOutcome::NoSamples
                } else if let Some((windows, summary)) = windows.as_ref().zip(summary) {
                    let value = windows.value(series, summary, &window);
                    value.map_or(SeriesOutcome::NeedsSamples, SeriesOutcome::Value)
                } else if key.function == LeafFunction::NewestTime && !is_absent(newest.value) {
                    SeriesOutcome::Value(seconds(newest.at_ms))
                } else {
                    // A stale marker has the bits of `ABSENT`.
                    SeriesOutcome::Value(newest.value)
                }
            }));
            Ok(())
        })?;

        let outcomes: Arc<[_]> = outcomes.into();
        self.computed.truncate(COMPUTED_MAX - 1);
        self.computed.push(ComputedLeaf {
            key: key.clone(),
            moment,
            outcomes: Arc::clone(&outcomes),
        });
        Ok(outcomes)
    }

    /// Brings the list of series up to date. Returns `None` if they are too many to follow.
    fn select(
        &mut self,
        range: TimeRange,
        pool: &ListPool,
        evaluation: &Evaluation<'_>,
    ) -> Option<()> {
        let limits = evaluation.limits;
        let has_changed =
            self.selection.refresh(evaluation.store, range.start_ms, &limits.store()).ok()?;
        if self.admitted.is_some() && !has_changed {
            return Some(());
        }
        // The old lease is given back first, or it would count against the new one.
        self.admitted = None;

        let pane_bytes = self.layout.map_or(0, |layout| layout.windows(1, range).bytes());
        let (mut labels, mut bytes) = (Vec::new(), 0);
        let listed = self.selection.try_for_each(|part, _| {
            let part = part.selected();
            bytes += PART_BYTES + part.len() * (SERIES_BYTES + pane_bytes);
            if limits.series_max < labels.len() + part.len() {
                return Err(());
            }
            labels.extend((0..part.len()).map(|series| {
                let mut labels = SeriesLabels::from_pairs(part.labels(series).0);
                // Without their names, different metrics can share one list.
                labels.set(NAME, String::new());
                labels
            }));
            Ok(())
        });
        listed.ok()?;
        // Only the ordinary evaluator knows native histograms.
        if labels.iter().any(|it| !it.value(PART_LABEL).is_empty()) {
            return None;
        }

        let lease = pool.memory.lease(bytes, limits.standing_bytes_max())?;
        let list = pool.list(labels, limits.standing_bytes_max())?;
        self.admitted = Some((list, lease));
        Some(())
    }
}

/// About what following one source takes, and one series of it, apart from panes.
const PART_BYTES: usize = 384;
const SERIES_BYTES: usize = 96;
const COMPUTED_MAX: usize = 4;
