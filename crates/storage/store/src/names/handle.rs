//! What a sender keeps of a series, so that its next samples need no names.
//!
//! A handle never becomes invalid. It has the whole name, and two hints that the writer checks before each use. So
//! nothing has to tell its holder of a seal, a new WAL file or a failed commit.
//!
//! The hints are `Relaxed`: only the writer sets them, or a helper that it waits for. Another thread may read a number,
//! which names its numbering and never changes within it.

use super::SeriesKey;
use crate::wal::series_records::EncodedSamples;
use crate::write::revision::MetricSlot;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64};
use strobe_wire::schema::Labels;

/// One series, as from [`crate::Store::series_handle`].
#[derive(Clone, Debug)]
pub struct SeriesHandle(pub(crate) Arc<HandleState>);

#[derive(Debug)]
pub(crate) struct HandleState {
    pub(crate) source: Arc<RemoteSource>,
    pub(crate) key: SeriesKey,
    pub(crate) metric_slot: MetricSlot,
    /// Where it was last found among its source's staged series.
    pub(crate) staged_slot: AtomicU32,
    /// The number that it last had in the WAL; 0 for none.
    pub(crate) logged_number: AtomicU64,
}

/// One (job, instance).
#[derive(Debug)]
pub(crate) struct RemoteSource {
    pub(crate) id: u128,
    pub(crate) labels: Labels,
}

/// Samples of many series, in two allocations.
#[derive(Debug, Default)]
pub struct SampleBatch {
    /// Each with the end of its samples.
    series: Vec<(SeriesHandle, usize)>,
    samples: Vec<(i64, u64)>,
    /// Set by [`crate::Store::encode_batch`], until the batch is changed or logged.
    pub(crate) encoded: Option<EncodedSamples>,
}

/// Times in milliseconds, each with the bits of its value.
type RawSamples = [(i64, u64)];

impl SeriesHandle {
    pub(crate) fn new(source: Arc<RemoteSource>, key: SeriesKey) -> Self {
        Self(Arc::new(HandleState {
            metric_slot: MetricSlot::of(key.view().metric()),
            source,
            key,
            staged_slot: AtomicU32::new(u32::MAX),
            logged_number: AtomicU64::new(0),
        }))
    }

    /// Loads it into the CPU's cache.
    #[inline]
    pub fn prefetch(&self) {
        std::hint::black_box(Arc::strong_count(&self.0));
    }

    /// Returns the value of any of its labels.
    #[must_use]
    pub fn label(&self, name: &str) -> Option<&str> {
        self.0.key.view().value_in(&self.0.source.labels, name)
    }
}

impl SampleBatch {
    /// Returns a batch with room for so many series of one sample.
    #[must_use]
    pub fn with_capacity(count: usize) -> Self {
        Self {
            series: Vec::with_capacity(count),
            samples: Vec::with_capacity(count),
            encoded: None,
        }
    }

    /// Adds samples of a series, as (ms since the epoch, value).
    pub fn push(&mut self, series: SeriesHandle, samples: impl IntoIterator<Item = (i64, f64)>) {
        self.push_raw(
            series,
            samples.into_iter().map(|(time_ms, value)| (time_ms, value.to_bits())),
        );
    }

    /// Moves all samples of `other` to the end of this batch.
    pub fn append(&mut self, other: &mut Self) {
        self.encoded = None;
        other.encoded = None;
        let start = self.samples.len();
        self.series.extend(other.series.drain(..).map(|(series, end)| (series, start + end)));
        self.samples.append(&mut other.samples);
    }

    /// Returns the number of samples.
    #[must_use]
    pub fn len(&self) -> usize {
        self.samples.len()
    }

    /// Returns whether it is large, and has history rather than the latest samples.
    #[must_use]
    pub fn is_backfill(&self) -> bool {
        self.samples.len() >= (8 * self.series.len()).max(4096)
    }

    /// Returns whether it has no samples.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.samples.is_empty()
    }

    pub(crate) fn push_raw(
        &mut self,
        series: SeriesHandle,
        samples: impl IntoIterator<Item = (i64, u64)>,
    ) {
        self.encoded = None;
        let start = self.samples.len();
        self.samples.extend(samples);
        match self.series.last_mut() {
            // Replay adds one sample at a time, and each entry may cause a fold.
            Some((last, end)) if Arc::ptr_eq(&last.0, &series.0) => *end = self.samples.len(),
            _ if self.samples.len() > start => self.series.push((series, self.samples.len())),
            _ => {}
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&SeriesHandle, &[(i64, u64)])> {
        let mut start = 0;
        self.series.iter().map(move |(series, end)| {
            (series, &self.samples[std::mem::replace(&mut start, *end)..*end])
        })
    }

    pub(crate) fn series_count(&self) -> usize {
        self.series.len()
    }

    pub(crate) fn series_at(&self, index: usize) -> &HandleState {
        &self.series[index].0.0
    }

    pub(crate) fn samples_at(&self, index: usize) -> &RawSamples {
        let start = index.checked_sub(1).map_or(0, |before| self.series[before].1);
        &self.samples[start..self.series[index].1]
    }

    /// Returns the earliest time, if it has samples.
    #[must_use]
    pub fn first_ms(&self) -> Option<i64> {
        self.samples.iter().map(|sample| sample.0).min()
    }

    pub(crate) fn last_ms(&self) -> Option<i64> {
        self.samples.iter().map(|sample| sample.0).max()
    }

    pub(crate) fn bytes(&self) -> usize {
        size_of_val(&self.series[..]) + size_of_val(&self.samples[..])
    }
}
