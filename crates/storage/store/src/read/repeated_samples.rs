//! Leaves out of a backfill what the store has already.
//!
//! Queries count a repeated sample once, but it takes room until its day is merged. Near the size cap, a backfill that
//! is sent again would displace the very history that it repeats.

use crate::{
    LabelMatcher, MatchOp, RemoteSeries, SampleBatch, ScanBuffers, ScanLimits, Store, StoreError,
    TimeRange,
};
use std::collections::HashSet;

impl Store {
    /// Returns the batch without the samples that are stored with the same time and value. It searches only for old
    /// samples, and only if repeating all that is stored would exceed the size cap.
    #[must_use]
    pub fn without_repeats(&self, batch: SampleBatch, now_ms: i64) -> SampleBatch {
        let is_history = batch.len() >= SAMPLES_PER_SERIES_MIN * batch.series_count()
            && batch
                .first_ms()
                .is_some_and(|first_ms| first_ms < now_ms.saturating_sub(AGE_MS_MIN));
        if !is_history || self.has_redis() {
            return batch;
        }
        let stored_bytes: u64 = self.shared.segments().iter().map(|segment| segment.bytes).sum();
        if stored_bytes < self.shared.config().bytes_max / SIZE_CAP_SHARE {
            return batch;
        }

        let store = self.for_query();
        let mut buffers = ScanBuffers::new(&LIMITS);
        let mut is_first = true;
        batch.divert(
            |_| true,
            |series| {
                // If the lookup fails, storing the samples again is safe.
                let Ok(stored) = store.stored_samples(series, &mut buffers) else { return };

                // One sample stays, so that the write still waits until the earlier one has its second copy.
                let kept_ms = series.samples.first().map(|sample| sample.0).filter(|_| is_first);
                is_first = false;
                series.samples.retain(|&(time_ms, value)| {
                    Some(time_ms) == kept_ms || !stored.contains(&(time_ms, value.to_bits()))
                });
            },
        )
    }

    /// Returns the times and the bits of the series' raw samples, within the times of those that are sent.
    fn stored_samples(
        &self,
        series: &RemoteSeries,
        buffers: &mut ScanBuffers,
    ) -> Result<HashSet<(i64, u64)>, StoreError> {
        let sent = TimeRange::spanning(series.samples.iter().map(|sample| sample.0));

        // Before the horizon, rollups would answer with samples that nobody has written.
        let range = TimeRange::new(sent.start_ms.max(self.shared.horizon().raw_ms), sent.end_ms);
        let mut stored = HashSet::new();
        if range.is_empty() {
            return Ok(stored);
        }

        let equal = |(name, value): &(String, String)| LabelMatcher {
            name: name.clone(),
            op: MatchOp::Equal,
            value: value.clone(),
        };
        let matchers: Vec<_> = series.labels.0.iter().map(equal).collect();
        for part in self.select(&matchers, range, &LIMITS)? {
            self.scan(&part, range, buffers, &mut |labels, times, values| {
                if *labels == series.labels {
                    stored.extend(
                        times.iter().copied().zip(values.iter().map(|value| value.to_bits())),
                    );
                }
                Ok(())
            })?;
        }
        Ok(stored)
    }
}

/// A sender that is merely catching up has fewer, and a lookup for each series would slow it down.
const SAMPLES_PER_SERIES_MIN: usize = 8;
const AGE_MS_MIN: i64 = 3_600_000;
/// The segments may take half of the cap before a repeat of them all exceeds it. The WAL needs a part too.
const SIZE_CAP_SHARE: u64 = 3;
/// The lookups of one batch may read this much. A batch has far fewer samples.
const LIMITS: ScanLimits = ScanLimits { series_max: 10_000, samples_max: 50_000_000 };
