//! A scan's buffers and limits.

use super::block_cache::CacheAdmission;
use crate::StoreError;
use crate::block::{GatheredSeries, Sample};
use serde::{Deserialize, Serialize};

/// What one query may touch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ScanLimits {
    /// Series selected.
    pub series_max: usize,
    /// Samples scanned. The [`ScanBuffers`] made with these limits enforce it.
    pub samples_max: u64,
}

/// Buffers that successive scans reuse, and their running count of samples.
#[derive(Debug)]
pub struct ScanBuffers {
    limits: ScanLimits,
    samples: u64,
    bytes_max: usize,
    pub(crate) admission: CacheAdmission,
    pub(crate) ignores_sums: bool,
    pub(crate) times: Vec<i64>,
    pub(crate) values: Vec<f64>,
    /// One buffer for each of the series that are read together.
    pub(crate) gathered: Vec<GatheredSeries>,
    /// How many of them are in use. The others are empty.
    used_count: usize,
}

impl ScanBuffers {
    /// Returns buffers for scans that together touch at most `limits.samples_max` samples.
    #[must_use]
    pub fn new(limits: &ScanLimits) -> Self {
        Self {
            limits: *limits,
            samples: 0,
            bytes_max: usize::MAX,
            admission: CacheAdmission::AtOnce,
            ignores_sums: false,
            times: Vec::new(),
            values: Vec::new(),
            gathered: Vec::new(),
            used_count: 0,
        }
    }

    /// Sets an approximate bound on the bytes of samples held at once.
    pub fn allow(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
    }

    /// Says that the caller will not ask for the same samples again. They are then cached only if others do.
    pub fn expect_no_repeat(&mut self) {
        self.admission = CacheAdmission::WhenPopular;
    }

    /// Says whether the caller ignores the sums and counts of rollups, and so needs no warning about them.
    pub fn set_ignores_sums(&mut self, ignores_sums: bool) {
        self.ignores_sums = ignores_sums;
    }

    /// Returns the allocated bytes, which are kept for the next scan.
    pub fn bytes(&self) -> usize {
        let gathered: usize = self.gathered.iter().map(GatheredSeries::capacity).sum();
        (gathered + self.times.capacity()) * size_of::<Sample>()
    }

    /// Samples scanned so far.
    #[must_use]
    pub fn samples(&self) -> u64 {
        self.samples
    }

    /// Empties the buffers of so many series.
    pub(crate) fn begin_series(&mut self, count: usize) {
        self.gathered.resize_with(count.max(self.gathered.len()), GatheredSeries::default);
        self.gathered.iter_mut().take(count.max(self.used_count)).for_each(GatheredSeries::clear);
        self.used_count = count;
    }

    /// Returns the number of samples that are gathered.
    pub(crate) fn held(&self) -> usize {
        self.gathered.iter().take(self.used_count).map(GatheredSeries::len).sum()
    }

    /// Fills `times` and `values` from one gathered series. Returns whether it has any samples.
    pub(crate) fn finish_series(&mut self, series: usize) -> Result<bool, StoreError> {
        let Some(gathered) = self.gathered.get_mut(series) else { return Ok(false) };

        gathered.drain_sorted(&mut self.times, &mut self.values);
        self.count_samples(self.times.len())?;
        Ok(!self.times.is_empty())
    }

    /// How many more samples may be held.
    pub(crate) fn room(&self) -> usize {
        let room = self.limits.samples_max.saturating_sub(self.samples);
        usize::try_from(room).unwrap_or(usize::MAX)
    }

    /// Fails if holding `held` samples would exceed either limit.
    pub(crate) fn check_room(&self, held: usize) -> Result<(), StoreError> {
        if self.bytes_max / size_of::<Sample>() < held {
            return Err(StoreError::ScanBytesMax { max: self.bytes_max });
        }

        let held = u64::try_from(held).unwrap_or(u64::MAX);
        if self.limits.samples_max < self.samples.saturating_add(held) {
            return Err(StoreError::SamplesMax { max: self.limits.samples_max });
        }
        Ok(())
    }

    pub(crate) fn count_samples(&mut self, samples: usize) -> Result<(), StoreError> {
        self.samples = self.samples.saturating_add(u64::try_from(samples).unwrap_or(u64::MAX));
        if self.limits.samples_max < self.samples {
            return Err(StoreError::SamplesMax { max: self.limits.samples_max });
        }
        Ok(())
    }
}
