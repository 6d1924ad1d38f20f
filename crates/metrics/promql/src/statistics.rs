//! Sums, means, extremes and quantiles of numbers, with PromQL's rules for NaN and infinity.

use crate::step_values::is_absent;
use crate::value::count;

/// Returns the compensated (Neumaier) sum.
#[must_use]
pub(crate) fn sum(values: &[f64]) -> f64 {
    let mut total = CompensatedSum::default();
    for &value in values {
        total.add(value);
    }
    total.value()
}

/// Returns the arithmetic mean, as the running mean that Prometheus 2.42 computes.
#[must_use]
pub(crate) fn mean(values: &[f64]) -> f64 {
    let mut mean = CompensatedSum::default();
    let mut n = 0.0;
    for &value in values {
        n += 1.0;
        // Subtracting an infinite mean would give NaN, which is right only for NaN or the opposite infinity.
        if mean.sum.is_infinite() {
            mean.sum += value;
        } else {
            mean.add(value / n - mean.sum / n);
        }
    }
    mean.value()
}

/// Returns the mean as Prometheus 3 computes it: of a compensated sum, unless that overflows.
pub(crate) fn direct_mean(values: &[f64]) -> f64 {
    let mut total = CompensatedSum::default();
    values.iter().for_each(|value| total.add(*value));
    total.divided_by(count(values.len())).unwrap_or_else(|| mean(values))
}

/// Returns the smallest value, which is NaN only if all are.
#[must_use]
pub(crate) fn smallest(values: &[f64]) -> f64 {
    values.iter().fold(f64::NAN, |least, &v| if v < least || least.is_nan() { v } else { least })
}

/// Returns the largest value, which is NaN only if all are.
#[must_use]
pub(crate) fn largest(values: &[f64]) -> f64 {
    values.iter().fold(f64::NAN, |most, &v| if most < v || most.is_nan() { v } else { most })
}

/// Returns the population variance, by Welford's recurrence with compensated sums.
#[must_use]
pub(crate) fn variance(values: &[f64]) -> f64 {
    let (mut mean, mut squares) = (CompensatedSum::default(), CompensatedSum::default());
    let mut n = 0.0;
    for &value in values {
        n += 1.0;
        let deviation = value - mean.value();
        mean.add(deviation / n);
        squares.add(deviation * (value - mean.value()));
    }
    squares.value() / n
}

/// Sorts `values`, NaN first, and returns their φ-quantile with linear interpolation.
#[must_use]
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "0 ≤ rank ≤ len - 1 once φ is in [0, 1]"
)]
pub fn quantile(phi: f64, values: &mut [f64]) -> f64 {
    // PromQL defines a result for every φ, so one outside [0, 1] is no error.
    if values.is_empty() || phi.is_nan() {
        return f64::NAN;
    }
    if phi < 0.0 {
        return f64::NEG_INFINITY;
    }
    if 1.0 < phi {
        return f64::INFINITY;
    }

    values.sort_unstable_by(|a, b| match (a.is_nan(), b.is_nan()) {
        (false, false) => a.total_cmp(b),
        (a_nan, b_nan) => b_nan.cmp(&a_nan),
    });

    // The rank usually lies between two values, and its fraction is the weight of the upper one.
    let rank = phi * count(values.len() - 1);
    let lower = rank.floor() as usize;
    let upper = (lower + 1).min(values.len() - 1);
    let weight = rank - rank.floor();
    match (values.get(lower), values.get(upper)) {
        (Some(low), Some(high)) => low * (1.0 - weight) + high * weight,
        _ => f64::NAN,
    }
}

/// Returns whether going from `a` to `b` counts as a change.
#[expect(clippy::float_cmp, reason = "a change is any change")]
pub(crate) fn differ(a: f64, b: f64) -> bool {
    debug_assert!(!is_absent(a));

    // NaN is unequal to itself, but a series that stays NaN has not changed.
    a != b && !(a.is_nan() && b.is_nan())
}

/// A sum that keeps track of what rounding loses.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct CompensatedSum {
    pub(crate) sum: f64,
    pub(crate) lost: f64,
}

impl CompensatedSum {
    pub(crate) fn of(value: f64) -> Self {
        // An empty sum is +0, which turns -0 into +0 as well.
        Self { sum: 0.0 + value, lost: 0.0 }
    }

    /// Returns `None` unless the sum is finite.
    pub(crate) fn divided_by(self, n: f64) -> Option<f64> {
        self.sum.is_finite().then(|| self.sum / n + self.lost / n)
    }

    pub(crate) fn plus(mut self, other: Self) -> Self {
        self.add(other.sum);
        self.lost += other.lost;
        self
    }

    #[inline]
    pub(crate) fn add(&mut self, value: f64) {
        let total = self.sum + value;

        // Rounding drops low bits of the smaller operand, and subtracting from the larger one recovers
        // them. With an infinite total that subtraction would give NaN.
        let is_sum_larger = value.abs() <= self.sum.abs();
        let [larger, smaller] = if is_sum_larger { [self.sum, value] } else { [value, self.sum] };
        let lost = self.lost + ((larger - total) + smaller);
        self.lost = if total.is_infinite() { 0.0 } else { lost };
        self.sum = total;
    }

    #[must_use]
    pub(crate) fn value(&self) -> f64 {
        if self.sum.is_infinite() { self.sum } else { self.sum + self.lost }
    }
}
