//! Prometheus' native and OpenTelemetry's exponential histograms, and how they are stored.
//!
//! ```text
//! x{__bucket__="count"}  x{__bucket__="sum"}  x{__bucket__="0.5...1"}  x{__bucket__="0.25~2.5"}
//!                                             exponential, or zero      custom
//! ```
//!
//! A bucket has its own observations only, and no sample while it is empty. The samples of one time are one
//! histogram. So storing needs no state, and a reader sees resets and changes of resolution as the sender made them.

#[cfg_attr(not(feature = "log-push"), expect(dead_code, reason = "no agent decodes histograms"))]
mod layout;

#[cfg(feature = "log-push")]
pub(crate) use layout::{BucketLayout, BucketSign, BucketSpan, CUSTOM_SCHEMA};

use std::cmp::Ordering;
use std::fmt;

/// A distribution of observations.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct NativeHistogram {
    pub count: f64,
    pub sum: f64,
    /// Ascending, and none empty.
    pub buckets: Vec<HistogramBucket>,
}

/// One sample of a histogram series.
#[derive(Clone, PartialEq, Debug)]
pub struct TimedHistogram {
    pub at_ms: i64,
    pub histogram: NativeHistogram,
}

/// The observations between two bounds.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct HistogramBucket {
    pub lower: f64,
    pub upper: f64,
    pub scale: BucketScale,
    pub count: f64,
}

/// Where a bucket's bounds come from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BucketScale {
    /// One bound is 2^(`width` / 256) times the other.
    Exponential {
        width: u16,
    },
    Zero,
    Custom,
}

/// One number of a histogram. It displays as its value of [`PART_LABEL`].
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum HistogramPart {
    Count(f64),
    Sum(f64),
    Bucket(HistogramBucket),
}

/// Why a histogram cannot be stored or added.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum HistogramError {
    #[error("its schema or scale is not supported")]
    Schema,
    #[error("its buckets do not match its spans or bounds")]
    Layout,
    #[error("its buckets are negative, or do not add up to its count")]
    Counts,
    #[error("it has more than {BUCKETS_MAX} buckets")]
    Large,
    #[error("native histograms with exponential and with custom buckets cannot be combined")]
    Mixed,
    #[error("it is not valid protobuf")]
    Malformed(#[from] crate::protobuf::MalformedProtobuf),
}

impl NativeHistogram {
    /// Returns the marker that ends a series.
    #[must_use]
    pub fn stale() -> Self {
        Self { count: STALE, sum: STALE, buckets: Vec::new() }
    }

    /// Returns whether it is such a marker.
    #[must_use]
    pub fn is_stale(&self) -> bool {
        self.sum.to_bits() == STALE.to_bits()
    }

    /// Returns its numbers, the count first.
    pub fn parts(&self) -> impl Iterator<Item = HistogramPart> {
        let buckets = self.buckets.iter().copied().map(HistogramPart::Bucket);
        [HistogramPart::Count(self.count), HistogramPart::Sum(self.sum)].into_iter().chain(buckets)
    }

    /// Gives a part a value. Call [`Self::sort`] after the last.
    pub fn insert(&mut self, part: HistogramPart, value: f64) {
        match part {
            HistogramPart::Count(_) => self.count = value,
            HistogramPart::Sum(_) => self.sum = value,
            HistogramPart::Bucket(bucket) => {
                self.buckets.push(HistogramBucket { count: value, ..bucket });
            }
        }
    }

    /// Sorts the buckets, joins those that overlap, and removes the empty ones.
    pub fn sort(&mut self) {
        self.buckets.sort_by(|a, b| a.lower.total_cmp(&b.lower));
        self.buckets.dedup_by(|later, kept| {
            let overlaps = later.lower < kept.upper || later.upper <= kept.upper;
            if overlaps {
                kept.count += later.count;
                kept.upper = kept.upper.max(later.upper);
                kept.scale =
                    if later.scale == BucketScale::Zero { later.scale } else { kept.scale };
            }
            overlaps
        });
        self.buckets.retain(|bucket| bucket.count != 0.0);
    }

    /// Adds another histogram, at the lower of the two resolutions.
    ///
    /// # Errors
    /// Only one of them has custom buckets. This one is then unchanged.
    pub fn add(&mut self, other: &Self) -> Result<(), HistogramError> {
        let is_custom = |it: &Self| Some(it.buckets.first()?.scale == BucketScale::Custom);
        if is_custom(self).zip(is_custom(other)).is_some_and(|(a, b)| a != b) {
            return Err(HistogramError::Mixed);
        }

        self.count += other.count;
        self.sum += other.sum;
        self.buckets.extend(&other.buckets);
        self.widen(self.buckets.iter().filter_map(HistogramBucket::width).max().unwrap_or(1));
        Ok(())
    }

    /// Lowers its resolution to that of buckets of this width.
    pub(crate) fn widen(&mut self, width: u16) {
        self.buckets.iter_mut().for_each(|bucket| bucket.widen(width));
        self.sort();
    }

    /// Multiplies all counts and the sum.
    #[must_use]
    pub fn times(mut self, factor: f64) -> Self {
        self.count *= factor;
        self.sum *= factor;
        self.buckets.iter_mut().for_each(|bucket| bucket.count *= factor);
        self
    }

    /// Returns whether its count, or that of any bucket, is lower than `before`.
    #[must_use]
    pub fn is_reset_from(&self, before: &Self) -> bool {
        let mut change = before.clone().times(-1.0);
        change.add(self).is_err()
            || change.count < 0.0
            || change.buckets.iter().any(|it| it.count < 0.0)
    }

    /// Compares the total of the buckets with the count.
    #[must_use]
    pub fn balance(&self) -> Ordering {
        let excess = self.buckets.iter().map(|it| it.count).sum::<f64>() - self.count;
        // An observation of NaN is in no bucket.
        let is_explained =
            excess.abs() <= ROUNDING * self.count || excess < 0.0 && self.sum.is_nan();
        if is_explained || self.is_stale() { Ordering::Equal } else { excess.total_cmp(&0.0) }
    }

    /// Returns its size in memory.
    #[must_use]
    pub fn bytes(&self) -> usize {
        size_of::<Self>() + self.buckets.capacity() * size_of::<HistogramBucket>()
    }
}

impl HistogramPart {
    /// Reads a value of [`PART_LABEL`].
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "count" => return Some(Self::Count(0.0)),
            "sum" => return Some(Self::Sum(0.0)),
            _ => {}
        }
        let custom = text.split_once('~');
        let (lower, upper) = custom.or_else(|| text.split_once("..."))?;
        let lower: f64 = lower.parse().ok()?;
        let upper: f64 = upper.parse().ok().filter(|upper| *upper >= lower)?;
        let scale = match custom {
            Some(_) => BucketScale::Custom,
            None if lower <= 0.0 && upper >= 0.0 => BucketScale::Zero,
            None => BucketScale::Exponential {
                width: layout::steps_of(upper / lower).unsigned_abs().try_into().ok()?,
            },
        };
        Some(Self::Bucket(HistogramBucket { lower, upper, scale, count: 0.0 }))
    }

    /// Returns the sample that stands for it.
    #[must_use]
    pub fn value(self) -> f64 {
        match self {
            Self::Count(value)
            | Self::Sum(value)
            | Self::Bucket(HistogramBucket { count: value, .. }) => value,
        }
    }
}

impl fmt::Display for HistogramPart {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bound = |it: f64| {
            if it == 0.0 || (1e-9..1e15).contains(&it.abs()) {
                it.to_string()
            } else {
                format!("{it:e}")
            }
        };
        match self {
            Self::Count(_) => out.write_str("count"),
            Self::Sum(_) => out.write_str("sum"),
            Self::Bucket(it) => {
                let between = if it.scale == BucketScale::Custom { "~" } else { "..." };
                write!(out, "{}{between}{}", bound(it.lower), bound(it.upper))
            }
        }
    }
}

/// The label that tells the series of one histogram apart.
pub const PART_LABEL: &str = "__bucket__";
/// Prometheus' stale marker.
pub(crate) const STALE: f64 = f64::from_bits(0x7ff0_0000_0000_0002);
/// The most buckets with observations, after the resolution is lowered.
const BUCKETS_MAX: usize = 1024;
/// The share by which counts that are not whole numbers may fail to add up.
const ROUNDING: f64 = 1e-11;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn observed(schema: i64, values: &[f64]) -> NativeHistogram {
        let mut histogram = NativeHistogram::default();
        let layout = BucketLayout { schema, ..BucketLayout::default() };
        for value in values {
            let index =
                (value.abs().log2() * (schema as f64).exp2()).ceil().to_string().parse().unwrap();
            let sign = if *value < 0.0 { BucketSign::Negative } else { BucketSign::Positive };
            layout
                .fill(
                    &mut histogram,
                    sign,
                    &[BucketSpan { offset: index, length: 1 }],
                    [1.0].into_iter(),
                )
                .unwrap();
            histogram.count += 1.0;
        }
        layout.finish(histogram, 0.0).unwrap()
    }

    #[test]
    fn labels_are_the_bounds() {
        let labels = Vec::from_iter(observed(1, &[-3.0, 1.0]).parts().map(|it| it.to_string()));
        assert_eq!(labels, ["count", "sum", "-4...-2.82842712474619", "0.7071067811865475...1"]);
    }

    #[test]
    fn a_fine_scale_is_kept_unless_it_makes_too_many_buckets() {
        let ratio =
            |histogram: NativeHistogram| histogram.buckets[0].upper / histogram.buckets[0].lower;
        assert!((ratio(observed(20, &[0.257])) - (1.0_f64 / 256.0).exp2()).abs() < 1e-12);

        let spread = Vec::from_iter((0..3000).map(|step| (f64::from(step) / 256.0 + 1e-9).exp2()));
        assert_eq!(observed(8, &spread), observed(6, &spread));
    }

    #[test]
    fn a_bucket_that_falls_is_a_reset_although_the_count_rises() {
        assert!(observed(3, &[1.0, 1.0]).is_reset_from(&observed(3, &[9.0])));
    }

    proptest! {
        #[test]
        fn resolutions_combine_and_labels_read_back(fine in 0..20_i64, coarse in -4..=0_i64, values in prop::collection::vec(-1e6..1e6, 2..50)) {
            let (early, late) = values.split_at(values.len() / 2);
            let mut sum = NativeHistogram::default();
            for part in observed(fine, early).parts() {
                sum.insert(HistogramPart::parse(&part.to_string()).unwrap(), part.value());
            }
            prop_assert!(!observed(coarse, &values).is_reset_from(&sum));
            sum.add(&observed(coarse, late)).unwrap();
            prop_assert_eq!(sum, observed(coarse, &values));
        }
    }
}
