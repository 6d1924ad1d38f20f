//! From the numbered buckets that senders have to buckets with bounds, at most 256 for each power of two.
//!
//! That is the finest resolution of Prometheus. Bounds and widths are counted in those *steps*.

use super::{BUCKETS_MAX, BucketScale, HistogramBucket, HistogramError, NativeHistogram};

/// What the numbers of buckets mean. Call [`Self::fill`] for each sign, and then [`Self::finish`].
#[derive(Debug, Default)]
pub(crate) struct BucketLayout {
    /// Bucket `i` ends at 2^(`i` / 2^`schema`), unless this is [`CUSTOM_SCHEMA`].
    pub schema: i64,
    pub zero_threshold: f64,
    pub custom_bounds: Vec<f64>,
}

/// Consecutive buckets, which begin `offset` behind the end of the span before.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BucketSpan {
    pub offset: i64,
    pub length: u64,
}

/// The side of zero on which buckets lie.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum BucketSign {
    Positive,
    Negative,
}

impl BucketLayout {
    /// Adds buckets to a histogram.
    ///
    /// # Errors
    /// They are invalid or too many.
    pub(crate) fn fill(
        &self,
        histogram: &mut NativeHistogram,
        sign: BucketSign,
        spans: &[BucketSpan],
        mut counts: impl Iterator<Item = f64>,
    ) -> Result<(), HistogramError> {
        let mut index = 0_i64;
        for span in spans {
            index = index.saturating_add(span.offset);
            for _ in 0..span.length {
                let count = counts.next().ok_or(HistogramError::Layout)?;
                if !(0.0..f64::INFINITY).contains(&count) {
                    return Err(HistogramError::Counts);
                }
                if count > 0.0 {
                    let mut bucket = self.bucket(sign, index, count)?;
                    bucket.widen(width_of(histogram).unwrap_or(1));
                    match histogram.buckets.last_mut() {
                        Some(last) if last.upper.to_bits() == bucket.upper.to_bits() => {
                            last.count += count;
                        }
                        _ => histogram.buckets.push(bucket),
                    }
                }
                while histogram.buckets.len() > BUCKETS_MAX {
                    let width = width_of(histogram).filter(|width| *width < FORCED_WIDTH_MAX);
                    histogram.widen(2 * width.ok_or(HistogramError::Large)?);
                }
                index = index.saturating_add(1);
            }
        }
        counts.next().map_or(Ok(()), |_| Err(HistogramError::Layout))
    }

    /// Adds the zero bucket, and checks the whole.
    ///
    /// # Errors
    /// The counts do not add up.
    pub(crate) fn finish(
        &self,
        mut histogram: NativeHistogram,
        zero_count: f64,
    ) -> Result<NativeHistogram, HistogramError> {
        if histogram.is_stale() {
            return Ok(NativeHistogram::stale());
        }
        if zero_count > 0.0 && self.schema != CUSTOM_SCHEMA {
            let upper = self.zero_threshold.max(0.0);
            histogram.buckets.push(HistogramBucket {
                lower: -upper,
                upper,
                scale: BucketScale::Zero,
                count: zero_count,
            });
        }
        histogram.sort();
        if histogram.count.is_finite() && histogram.balance().is_eq() {
            Ok(histogram)
        } else {
            Err(HistogramError::Counts)
        }
    }

    fn bucket(
        &self,
        sign: BucketSign,
        index: i64,
        count: f64,
    ) -> Result<HistogramBucket, HistogramError> {
        let (end, width) = match self.schema {
            CUSTOM_SCHEMA => {
                return self
                    .custom_bucket(index, count)
                    .filter(|_| sign == BucketSign::Positive)
                    .ok_or(HistogramError::Layout);
            }
            -4..=8 => (index.saturating_mul(1 << (8 - self.schema)), 1 << (8 - self.schema)),
            9..=52 => ((index.saturating_sub(1) >> (self.schema - 8)) + 1, 1),
            _ => return Err(HistogramError::Schema),
        };
        Ok(HistogramBucket::exponential(sign, end, width, count))
    }

    fn custom_bucket(&self, index: i64, count: f64) -> Option<HistogramBucket> {
        let (below, above) = self.custom_bounds.split_at_checked(index.try_into().ok()?)?;
        let lower = below.last().copied().unwrap_or(f64::NEG_INFINITY);
        let upper = above.first().copied().unwrap_or(f64::INFINITY);
        (lower < upper).then_some(HistogramBucket {
            lower,
            upper,
            scale: BucketScale::Custom,
            count,
        })
    }
}

impl HistogramBucket {
    /// Returns the bucket whose outer bound is ±2^(`end` / 256).
    fn exponential(sign: BucketSign, end: i64, width: u16, count: f64) -> Self {
        let end = end.clamp(-END_MAX, END_MAX);
        let [inner, outer] = [end - i64::from(width), end].map(power_of_two);
        let [lower, upper] =
            if sign == BucketSign::Positive { [inner, outer] } else { [-outer, -inner] };
        Self { lower, upper, scale: BucketScale::Exponential { width }, count }
    }

    pub(super) fn width(&self) -> Option<u16> {
        if let BucketScale::Exponential { width } = self.scale { Some(width) } else { None }
    }

    /// Makes an exponential bucket the wider one that contains it.
    pub(super) fn widen(&mut self, width: u16) {
        if self.width().is_some_and(|own| own < width) {
            let end = steps_of(self.upper.max(-self.lower));
            let sign = if self.lower < 0.0 { BucketSign::Negative } else { BucketSign::Positive };
            *self =
                Self::exponential(sign, end + (-end).rem_euclid(width.into()), width, self.count);
        }
    }
}

/// The inverse of [`power_of_two`].
#[expect(clippy::cast_possible_truncation, reason = "it saturates")]
pub(super) fn steps_of(value: f64) -> i64 {
    ((value.log2() * 256.0).round() as i32).into()
}

fn width_of(histogram: &NativeHistogram) -> Option<u16> {
    histogram.buckets.first()?.width()
}

/// Returns 2^(`steps` / 256). Bounds are stored in labels, so they must not depend on the machine's `exp2`. Up to
/// schema 3, they are Prometheus' to the last bit.
fn power_of_two(steps: i64) -> f64 {
    // These are for 1, 2, 4, 8 and 16 steps.
    const ROOTS: [f64; 5] = [
        1.002_711_275_050_202_5,
        1.005_429_901_112_802_7,
        1.010_889_286_051_700_5,
        1.021_897_148_654_116_6,
        1.044_273_782_427_413_8,
    ];
    const HALVES: [f64; 8] = [
        0.5,
        0.545_253_866_332_628_8,
        0.594_603_557_501_360_5,
        0.648_419_777_325_504_8,
        0.707_106_781_186_547_5,
        0.771_105_412_703_970_4,
        0.840_896_415_253_714_4,
        0.917_004_043_204_671_1,
    ];
    let [fraction, ..] = steps.to_le_bytes();
    let roots = (0..).zip(ROOTS).filter(|(bit, _)| fraction >> bit & 1 == 1);
    let half = roots.fold(HALVES[usize::from(fraction >> 5)], |half, (_, root)| half * root);
    half * f64::from_bits(((steps >> 8) + 1024).cast_unsigned() << 52)
}

/// The schema of a histogram that lists its bounds.
pub(crate) const CUSTOM_SCHEMA: i64 = -53;
/// Keeps both bounds of the widest bucket normal numbers.
const END_MAX: i64 = 976 * 256;
/// A histogram with too many buckets gets wider ones, up to those of schema 3.
const FORCED_WIDTH_MAX: u16 = 32;
