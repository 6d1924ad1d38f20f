//! Quantiles and fractions of classic histograms, whose buckets are series with an `le` label.

use crate::native_histograms::fraction;
use crate::step_values::{ABSENT, StepValues, is_absent, spanning};
use crate::value::{SeriesLabels, StepSeries, Vector, drop_empty};
use std::collections::HashMap;
use std::ops::Range;
use strobe_formats::native_histogram::{BucketScale, HistogramBucket, NativeHistogram};

/// The result of `histogram_quantile`.
pub(crate) struct HistogramQuantiles {
    /// One series for each histogram, still with its metric name.
    pub(crate) vector: Vector,
    /// Whether [`BucketQuantile::is_falling`] held for any histogram at any step.
    pub(crate) is_falling: bool,
}

/// The series that differ only in their `le` label.
struct ClassicHistogram<'a> {
    labels: SeriesLabels,
    buckets: Vec<BucketSeries<'a>>,
}

struct BucketSeries<'a> {
    upper_bound: f64,
    counts_by_step: &'a StepValues,
}

/// One bucket at one step. Its count includes those of all lower buckets.
#[derive(Clone, Copy)]
pub(crate) struct CumulativeBucket {
    pub(crate) upper_bound: f64,
    pub(crate) count: f64,
}

/// The quantile of one histogram at one step.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct BucketQuantile {
    pub(crate) value: f64,
    /// Counts fell from one bucket to the next, by more than rounding explains: histograms with different
    /// bounds were summed, or a target's are wrong. The higher count was taken.
    pub(crate) is_falling: bool,
}

impl ClassicHistogram<'_> {
    fn steps(&self) -> Range<usize> {
        spanning(self.buckets.iter().map(|bucket| bucket.counts_by_step.steps()))
    }
}

/// Computes the φ-quantile of every histogram in `vector`. `phi` has one value for each step.
#[must_use]
pub(crate) fn quantiles(phi: &[f64], vector: &Vector) -> HistogramQuantiles {
    let histograms = group_histograms(vector);
    let mut out = Vec::with_capacity(histograms.len());
    let mut is_falling = false;

    for histogram in histograms {
        let values = StepValues::from_fn(histogram.steps(), |step| {
            // A bucket's series may be absent at some steps, so each step has its own set of buckets.
            let mut buckets = buckets_at(&histogram, step);
            if buckets.is_empty() {
                return ABSENT;
            }
            let quantile = bucket_quantile(phi[step], &mut buckets);
            is_falling |= quantile.is_falling;
            quantile.value
        });
        out.push(StepSeries { values, labels: histogram.labels });
    }
    HistogramQuantiles { vector: drop_empty(out), is_falling }
}

/// Estimates the share of every histogram's observations that lie in a range. There is one range for each step.
pub(crate) fn fractions(ranges: &[Range<f64>], vector: &Vector) -> Vector {
    let series = group_histograms(vector).into_iter().map(|histogram| {
        let values = StepValues::from_fn(histogram.steps(), |step| {
            bucket_fraction(&ranges[step], buckets_at(&histogram, step))
        });
        StepSeries { values, labels: histogram.labels }
    });
    drop_empty(series.collect())
}

fn bucket_fraction(range: &Range<f64>, mut buckets: Vec<CumulativeBucket>) -> f64 {
    if buckets.is_empty() {
        return ABSENT;
    }
    let Some(count) = sort_buckets(&mut buckets) else { return f64::NAN };

    let mut below = CumulativeBucket { upper_bound: f64::NEG_INFINITY, count: 0.0 };
    let buckets = buckets.into_iter().map(|bucket| {
        let below = std::mem::replace(&mut below, bucket);
        HistogramBucket {
            lower: below.upper_bound,
            upper: bucket.upper_bound,
            scale: BucketScale::Custom,
            count: bucket.count - below.count,
        }
    });
    fraction(&NativeHistogram { count, sum: 0.0, buckets: buckets.collect() }, range)
}

fn group_histograms(vector: &Vector) -> Vec<ClassicHistogram<'_>> {
    let mut indices: HashMap<SeriesLabels, usize> = HashMap::new();
    let mut histograms: Vec<ClassicHistogram<'_>> = Vec::new();

    for series in vector {
        // A series without a numeric bound is no bucket, and Prometheus ignores it too.
        let Ok(upper_bound) = series.labels.value("le").parse() else { continue };
        let bucket = BucketSeries { upper_bound, counts_by_step: &series.values };

        // The metric name stays in the key: histograms of different names must not be mixed, even where
        // their results will have the same labels.
        let mut labels = series.labels.clone();
        labels.set("le", String::new());
        let index = *indices.entry(labels.clone()).or_insert(histograms.len());
        match histograms.get_mut(index) {
            Some(histogram) => histogram.buckets.push(bucket),
            None => histograms.push(ClassicHistogram { labels, buckets: vec![bucket] }),
        }
    }

    // The buckets of each step are sorted again, which costs little if they are in order already.
    for histogram in &mut histograms {
        histogram.buckets.sort_by(|a, b| a.upper_bound.total_cmp(&b.upper_bound));
    }
    histograms
}

fn buckets_at(histogram: &ClassicHistogram<'_>, step: usize) -> Vec<CumulativeBucket> {
    let present = histogram.buckets.iter().filter_map(|series| {
        let count = series.counts_by_step.at(step);
        (!is_absent(count)).then_some(CumulativeBucket { upper_bound: series.upper_bound, count })
    });
    let mut buckets = Vec::with_capacity(histogram.buckets.len());
    buckets.extend(present);
    buckets
}

/// Computes the φ-quantile of buckets in any order.
pub(crate) fn bucket_quantile(phi: f64, buckets: &mut Vec<CumulativeBucket>) -> BucketQuantile {
    let plain = |value| BucketQuantile { value, is_falling: false };
    if phi.is_nan() {
        return plain(f64::NAN);
    }
    if phi < 0.0 {
        return plain(f64::NEG_INFINITY);
    }
    if 1.0 < phi {
        return plain(f64::INFINITY);
    }

    if sort_buckets(buckets).is_none() {
        return plain(f64::NAN);
    }

    // Interpolation needs counts that never fall, so each is raised to the highest one before it.
    let (mut highest, mut is_falling) = (f64::NEG_INFINITY, false);
    for CumulativeBucket { count, .. } in buckets.iter_mut() {
        highest = if highest < *count || highest == f64::NEG_INFINITY { *count } else { highest };
        is_falling |= (highest + *count) * ROUNDING < highest - *count;
        *count = if *count < highest { highest } else { *count };
    }

    BucketQuantile { value: interpolate(phi, buckets), is_falling }
}

/// Sorts buckets, and returns the number of observations.
fn sort_buckets(buckets: &mut Vec<CumulativeBucket>) -> Option<f64> {
    // Without a `+Inf` bucket the number of observations is unknown.
    buckets.sort_by(|a, b| a.upper_bound.total_cmp(&b.upper_bound));
    if buckets.last().is_none_or(|last| last.upper_bound != f64::INFINITY) {
        return None;
    }

    // Different series can be the same bucket, such as `le="1"` and `le="1.0"`.
    buckets.dedup_by(|later, kept| {
        #[expect(clippy::float_cmp, reason = "equal bounds were parsed from equal numbers")]
        let is_same = later.upper_bound == kept.upper_bound;
        if is_same {
            kept.count += later.count;
        }
        is_same
    });

    buckets.last().map(|last| last.count)
}

/// Computes the φ-quantile of sorted buckets whose counts do not fall, linearly within a bucket.
fn interpolate(phi: f64, buckets: &[CumulativeBucket]) -> f64 {
    let [finite @ .., total] = buckets else { return f64::NAN };
    let Some(highest_finite) = finite.last() else { return f64::NAN };
    if total.count == 0.0 {
        return f64::NAN;
    }

    // Nothing can be interpolated in the `+Inf` bucket, so a rank there yields the bucket's lower bound.
    let rank = phi * total.count;
    let found = finite.iter().enumerate().find(|(_, bucket)| rank <= bucket.count);
    let Some((index, bucket)) = found else { return highest_finite.upper_bound };

    // The lowest bucket is taken to begin at 0, unless it ends there or below.
    let below = match index.checked_sub(1).and_then(|index| finite.get(index)) {
        Some(below) => *below,
        None if bucket.upper_bound <= 0.0 => return bucket.upper_bound,
        None => CumulativeBucket { upper_bound: 0.0, count: 0.0 },
    };

    let fraction = (rank - below.count) / (bucket.count - below.count);
    below.upper_bound + (bucket.upper_bound - below.upper_bound) * fraction
}

/// A fall by less than this fraction of the two counts' sum is rounding. Prometheus ignores the same.
const ROUNDING: f64 = 1e-12;

#[cfg(test)]
mod tests {
    use super::*;

    fn cumulative(buckets: &[(f64, f64)]) -> Vec<CumulativeBucket> {
        buckets
            .iter()
            .map(|&(upper_bound, count)| CumulativeBucket { upper_bound, count })
            .collect()
    }

    #[test]
    fn quantiles_of_buckets() {
        let inf = f64::INFINITY;
        let check = |phi: f64, buckets: &[(f64, f64)], wanted: f64| {
            let got = bucket_quantile(phi, &mut cumulative(buckets)).value;
            let same = got.to_bits() == wanted.to_bits() || got.is_nan() && wanted.is_nan();
            assert!(same, "{phi} of {buckets:?}: {got}, not {wanted}");
        };
        check(0.5, &[(1.0, 10.0), (2.0, 20.0), (inf, 20.0)], 1.0);
        check(0.75, &[(1.0, 10.0), (2.0, 20.0), (inf, 20.0)], 1.5);
        check(1.0, &[(1.0, 10.0), (2.0, 20.0), (inf, 30.0)], 2.0);
        check(0.5, &[(1.0, 10.0), (2.0, 20.0)], f64::NAN);
        check(0.5, &[(inf, 20.0)], f64::NAN);
        check(0.1, &[(-1.0, 10.0), (2.0, 20.0), (inf, 20.0)], -1.0);
        check(2.0, &[(1.0, 10.0), (inf, 20.0)], inf);
        check(0.9, &[(1.0, 10.0), (2.0, 5.0), (inf, 10.0)], 0.9);
        let falls =
            |buckets: &[(f64, f64)]| bucket_quantile(0.5, &mut cumulative(buckets)).is_falling;
        assert!(falls(&[(1.0, 10.0), (2.0, 5.0), (inf, 10.0)]));
        assert!(!falls(&[(1.0, 10.0), (2.0, 10.0 - 1e-13), (inf, 10.0)]));
    }
}
