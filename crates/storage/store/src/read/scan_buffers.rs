//! A scan's buffers and limits.

use super::block_cache::CacheAdmission;
use crate::StoreError;
use crate::block::Sample;
use serde::{Deserialize, Serialize};
use strobe_wire::schema::STALE;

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
    pub(crate) gathered: Vec<Vec<Sample>>,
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
    #[doc(hidden)]
    pub fn set_ignores_sums(&mut self, ignores_sums: bool) {
        self.ignores_sums = ignores_sums;
    }

    /// Returns the allocated bytes, which are kept for the next scan.
    pub fn bytes(&self) -> usize {
        let gathered: usize = self.gathered.iter().map(Vec::capacity).sum();
        (gathered + self.times.capacity()) * size_of::<Sample>()
    }

    /// Samples scanned so far.
    #[must_use]
    pub fn samples(&self) -> u64 {
        self.samples
    }

    /// Fills `times` and `values` from one gathered series. Returns whether it has any samples.
    pub(crate) fn finish_series(&mut self, series: usize) -> Result<bool, StoreError> {
        let Some(gathered) = self.gathered.get_mut(series) else { return Ok(false) };

        // Usually all that is out of order is the head, which is read first.
        let ascends = |a: &Sample, b: &Sample| a.time_ms < b.time_ms;
        let first_run = gathered.chunk_by(ascends).next().map_or(0, <[_]>::len);
        let (head, rest) = gathered.split_at(first_run);
        let is_rotated = rest.is_sorted_by(ascends)
            && rest.last().zip(head.first()).is_none_or(|(a, b)| ascends(a, b));

        // The head, segments and peers may overlap. The sort is stable, so the first gathered sample wins,
        // unless it is a stale marker: a row that comes late may have the very time of one.
        if is_rotated {
            gathered.rotate_left(first_run);
        } else {
            gathered.sort_by_key(|sample| (sample.time_ms, sample.value.to_bits() == STALE));
            gathered.dedup_by_key(|sample| sample.time_ms);
        }

        self.times.clear();
        self.values.clear();
        self.times.extend(gathered.iter().map(|sample| sample.time_ms));
        self.values.extend(gathered.iter().map(|sample| sample.value));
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
