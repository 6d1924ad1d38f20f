//! Estimates from the buckets of a native histogram. Within an exponential bucket, observations are taken to be spread
//! evenly on a logarithmic scale, and within any other on a linear one.

use std::ops::Range;
use strobe_formats::native_histogram::{BucketScale, HistogramBucket, NativeHistogram};

pub(crate) fn quantile(histogram: &NativeHistogram, phi: f64) -> f64 {
    if !phi.is_nan() && !(0.0..=1.0).contains(&phi) {
        return f64::INFINITY.copysign(phi);
    }
    if phi.is_nan() || histogram.count == 0.0 {
        return f64::NAN;
    }

    // A rank in a gap between buckets goes to the side from which it is counted. Observations of NaN are in no
    // bucket, and rank above all others.
    let is_from_below = phi < 0.5 || histogram.sum.is_nan();
    let rank = histogram.count * if is_from_below { phi } else { 1.0 - phi };
    let mut buckets = bounded_buckets(histogram);
    let mut passed = 0.0;
    while let Some(bucket) = if is_from_below { buckets.next() } else { buckets.next_back() } {
        passed += bucket.count;
        if passed >= rank {
            let beyond = (passed - rank) / bucket.count;
            return value_at(&bucket, if is_from_below { 1.0 - beyond } else { beyond });
        }
    }
    f64::NAN
}

pub(crate) fn fraction(histogram: &NativeHistogram, range: &Range<f64>) -> f64 {
    if histogram.count == 0.0 || range.start.is_nan() || range.end.is_nan() {
        return f64::NAN;
    }
    if range.is_empty() {
        return 0.0;
    }

    // Classic buckets may fall, so that one has more observations than there are in all.
    let rank = |value: f64| {
        let below = bounded_buckets(histogram).map(|it| it.count * share_below(&it, value));
        below.sum::<f64>().min(histogram.count)
    };
    (rank(range.end) - rank(range.start)) / histogram.count
}

pub(crate) fn variance(histogram: &NativeHistogram) -> f64 {
    let mean = histogram.sum / histogram.count;
    let squares = histogram.buckets.iter().map(|bucket| {
        let middle = match bucket.scale {
            BucketScale::Exponential { .. } => {
                (bucket.lower * bucket.upper).sqrt().copysign(bucket.lower)
            }
            BucketScale::Zero | BucketScale::Custom => f64::midpoint(bucket.lower, bucket.upper),
        };
        bucket.count * (middle - mean).powi(2)
    });
    squares.sum::<f64>() / histogram.count
}

/// Returns the buckets, but ends the outermost one at zero if all others lie on one side of it.
fn bounded_buckets(
    histogram: &NativeHistogram,
) -> impl DoubleEndedIterator<Item = HistogramBucket> {
    let last = histogram.buckets.len().saturating_sub(1);
    histogram.buckets.iter().enumerate().map(move |(index, &bucket)| match bucket.scale {
        BucketScale::Zero if index == 0 && last > 0 => HistogramBucket { lower: 0.0, ..bucket },
        BucketScale::Zero if index == last && last > 0 => HistogramBucket { upper: 0.0, ..bucket },
        BucketScale::Custom if bucket.lower.is_infinite() && bucket.upper > 0.0 => {
            HistogramBucket { lower: 0.0, ..bucket }
        }
        _ => bucket,
    })
}

fn value_at(bucket: &HistogramBucket, share: f64) -> f64 {
    let HistogramBucket { lower, upper, scale, .. } = *bucket;
    match scale {
        BucketScale::Exponential { .. } => lower * (upper / lower).powf(share),
        _ if lower.is_infinite() => upper,
        _ if upper.is_infinite() => lower,
        _ => lower + (upper - lower) * share,
    }
}

fn share_below(bucket: &HistogramBucket, value: f64) -> f64 {
    let HistogramBucket { lower, upper, scale, .. } = *bucket;
    match scale {
        _ if value <= lower => 0.0,
        _ if value >= upper || lower.is_infinite() => 1.0,
        BucketScale::Exponential { .. } => (value / lower).log(upper / lower),
        _ => (value - lower) / (upper - lower),
    }
}
