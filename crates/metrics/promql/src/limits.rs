//! The limits of a query, and their defaults.

use strobe_store::ScanLimits;

/// The resources that one query may use.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct QueryLimits {
    /// Steps of a range query.
    pub steps_max: usize,
    /// Series one selector matches.
    pub series_max: usize,
    /// Samples scanned in all.
    pub samples_max: u64,
    /// Points of a result, and values that one (sub)expression holds at once: 8 bytes each.
    pub values_max: usize,
    /// Total bytes that the query holds at once.
    pub memory_max: usize,
    /// Bytes of an answer's body.
    pub output_bytes_max: usize,
    /// Milliseconds of evaluation; a request's `timeout` may only lower it.
    pub time_ms_max: u64,
}

impl QueryLimits {
    /// Returns the limits of a default installation.
    #[must_use]
    pub fn usual() -> Self {
        Self {
            steps_max: 11_000,
            series_max: 200_000,
            samples_max: 100_000_000,
            values_max: 20_000_000,
            memory_max: 512 << 20,
            output_bytes_max: 15 << 20,
            time_ms_max: 30_000,
        }
    }

    /// Returns what all standing queries together may keep between rounds. With the default, that is about
    /// twice what 1,000 different rules over 1,000 hosts need.
    pub(crate) fn standing_bytes_max(&self) -> usize {
        self.memory_max.saturating_mul(2)
    }

    /// Returns how many values a vector may have before its steps are evaluated in runs. An operator holds three
    /// vectors, beside the answer so far. A single step of a selector always fits.
    pub(crate) fn run_values_max(&self) -> usize {
        (self.memory_max / 8 / size_of::<f64>()).max(self.series_max).min(self.values_max)
    }

    /// Returns what the cached results of range queries may take together.
    pub(crate) fn cache_bytes_max(&self) -> usize {
        self.memory_max / 8
    }

    /// Returns the limits that the store enforces itself.
    pub fn store(&self) -> ScanLimits {
        ScanLimits { series_max: self.series_max, samples_max: self.samples_max }
    }
}
