//! Folds the columns of a group's members into one column, a member at a time.

use crate::deadline::WorkMeter;
use crate::error::QueryError;
use crate::statistics::{CompensatedSum, mean, quantile};
use crate::step_values::{ABSENT, StepSlice, StepValues, is_absent, spanning};
use crate::version::PromQlVersion;
use promql_parser::parser::token::{
    T_AVG, T_BOTTOMK, T_COUNT, T_GROUP, T_MAX, T_MIN, T_QUANTILE, T_STDDEV, T_STDVAR, T_SUM,
    T_TOPK, TokenId,
};
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// An operator that aggregates the series of a group. Brokers send each other the names of its variants.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Aggregation {
    Sum,
    Avg,
    /// PromQL 3's `sum`, which keeps what rounding loses.
    CompensatedSum,
    CompensatedAvg,
    Min,
    Max,
    Count,
    /// The constant 1 for each group.
    Group,
    /// Population standard deviation.
    Stddev,
    /// Population variance.
    Stdvar,
    /// The quantile that the parameter names.
    Quantile,
    /// The k largest series.
    Topk,
    /// The k smallest series.
    Bottomk,
}

/// What has become of the members so far, for each step from their first to their last.
pub(crate) struct RunningFold {
    aggregation: Aggregation,
    /// As [`FoldKind`] says. They are separate, so that several steps are added with one instruction.
    columns: [StepValues; 3],
}

/// What a fold keeps for each step.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FoldKind {
    /// The result itself, which is [`ABSENT`] before the first sample.
    Value,
    /// The count, the sum, and what rounding has lost of that.
    Sum,
    /// The fields of [`RunningMoments`].
    Moments,
}

impl Aggregation {
    pub(crate) fn in_version(self, version: PromQlVersion) -> Self {
        match (self, version) {
            (Self::Sum, PromQlVersion::V3) => Self::CompensatedSum,
            (Self::Avg, PromQlVersion::V3) => Self::CompensatedAvg,
            _ => self,
        }
    }

    /// Returns whether a [`RunningFold`] computes it. The others need all members at once.
    pub(crate) fn has_partial_results(self) -> bool {
        !matches!(self, Self::Quantile | Self::Topk | Self::Bottomk)
    }

    /// Returns how many columns [`RunningFold::into_partial`] gives.
    pub(crate) fn partial_width(self) -> usize {
        if self.fold_kind() == FoldKind::Value || self == Self::CompensatedSum { 1 } else { 3 }
    }

    /// Returns whether a running fold's result may be wrong, because the sum behind a mean has overflowed.
    pub(crate) fn may_have_overflowed(self, result: &StepValues) -> bool {
        self == Self::CompensatedAvg && result.stored.iter().any(|mean| mean.is_infinite())
    }

    fn fold_kind(self) -> FoldKind {
        match self {
            Self::CompensatedSum | Self::CompensatedAvg => FoldKind::Sum,
            Self::Avg | Self::Stddev | Self::Stdvar => FoldKind::Moments,
            _ => FoldKind::Value,
        }
    }

    /// Returns `None` for those of `aggregate_limit`, and for `count_values`, which takes a string.
    #[must_use]
    pub(crate) fn from_token(token: TokenId) -> Option<Self> {
        Some(match token {
            T_SUM => Self::Sum,
            T_AVG => Self::Avg,
            T_MIN => Self::Min,
            T_MAX => Self::Max,
            T_COUNT => Self::Count,
            T_GROUP => Self::Group,
            T_STDDEV => Self::Stddev,
            T_STDVAR => Self::Stdvar,
            T_QUANTILE => Self::Quantile,
            T_TOPK => Self::Topk,
            T_BOTTOMK => Self::Bottomk,
            _ => return None,
        })
    }
}

impl RunningFold {
    /// `aggregation` must [have partial results](Aggregation::has_partial_results).
    pub(crate) fn new(aggregation: Aggregation) -> Self {
        assert!(aggregation.has_partial_results());
        Self { aggregation, columns: Default::default() }
    }

    /// Returns the most bytes that one takes.
    pub(crate) fn bytes_for(steps: usize) -> usize {
        steps * size_of::<RunningMoments>()
    }

    pub(crate) fn add(&mut self, member: StepSlice<'_>) {
        match self.aggregation.fold_kind() {
            FoldKind::Value => self.add_to_values(member),
            FoldKind::Sum => {
                let [counts, sums, lost] = self.cover(member.steps());
                for (((sum, lost), count), &value) in
                    sums.iter_mut().zip(lost).zip(counts).zip(member.stored)
                {
                    // A sum starts at +0, so adding another changes nothing.
                    let [value, weight] = if is_absent(value) { [0.0; 2] } else { [value, 1.0] };
                    let mut total = CompensatedSum { sum: *sum, lost: *lost };
                    total.add(value);
                    CompensatedSum { sum: *sum, lost: *lost } = total;
                    *count += weight;
                }
            }
            // With the steps in the inner loop, no division has to wait for the result of the one before.
            FoldKind::Moments => {
                let [counts, means, squares] = self.cover(member.steps());
                for (((n, mean), squares), &value) in
                    counts.iter_mut().zip(means).zip(squares).zip(member.stored)
                {
                    if !is_absent(value) {
                        let mut moments = RunningMoments { n: *n, mean: *mean, squares: *squares };
                        moments.add(value);
                        RunningMoments { n: *n, mean: *mean, squares: *squares } = moments;
                    }
                }
            }
        }
    }

    /// Returns what [`Self::add_partial`] takes on another broker.
    pub(crate) fn into_partial(self) -> Vec<StepValues> {
        if self.aggregation.partial_width() == 1 {
            vec![self.finish()]
        } else {
            self.columns.into()
        }
    }

    /// Adds the members of another fold.
    pub(crate) fn add_partial(&mut self, partial: &[StepSlice<'_>]) {
        match *partial {
            [counts] if self.aggregation == Aggregation::Count => {
                let add = |sum, count| if is_absent(sum) { count } else { sum + count };
                accumulate(self.columns[0].cover(counts.steps(), ABSENT), counts.stored, add);
            }
            [counts, second, third] => {
                let kind = self.aggregation.fold_kind();
                let [own_counts, own_second, own_third] = self.cover(counts.steps());
                for (index, step) in counts.steps().enumerate() {
                    let own = [own_counts[index], own_second[index], own_third[index]];
                    let other = [counts, second, third].map(|column| column.at(step));
                    [own_counts[index], own_second[index], own_third[index]] =
                        if kind == FoldKind::Sum {
                            join_sums(own, other)
                        } else {
                            join_moments(own, other)
                        };
                }
            }
            _ => partial.iter().for_each(|results| self.add(*results)),
        }
    }

    pub(crate) fn finish(self) -> StepValues {
        let [mut results, second, third] = self.columns;
        for ((result, second), third) in
            results.stored.iter_mut().zip(second.stored).zip(third.stored)
        {
            let count = *result;
            let total = CompensatedSum { sum: second, lost: third };
            *result = match self.aggregation {
                _ if count == 0.0 => ABSENT,
                Aggregation::CompensatedSum => total.value(),
                Aggregation::CompensatedAvg => total.divided_by(count).unwrap_or(total.sum),
                Aggregation::Avg => second,
                Aggregation::Stddev => (third / count).sqrt(),
                _ => third / count,
            };
        }
        results
    }

    fn cover(&mut self, steps: Range<usize>) -> [&mut [f64]; 3] {
        let [first, second, third] = &mut self.columns;
        [first.cover(steps.clone(), 0.0), second.cover(steps.clone(), 0.0), third.cover(steps, 0.0)]
    }

    fn add_to_values(&mut self, member: StepSlice<'_>) {
        let results = self.columns[0].cover(member.steps(), ABSENT);
        let member = member.stored;
        let sum = |sum: f64, value| if is_absent(sum) { value } else { sum + value };
        let count = |count: f64, _| if is_absent(count) { 1.0 } else { count + 1.0 };

        // Any number replaces a NaN, as in Prometheus. `ABSENT` is a NaN, so this takes the first value too.
        let min = |min: f64, value| if value < min || min.is_nan() { value } else { min };
        let max = |max: f64, value| if max < value || max.is_nan() { value } else { max };
        match self.aggregation {
            Aggregation::Sum => accumulate(results, member, sum),
            Aggregation::Count => accumulate(results, member, count),
            Aggregation::Min => accumulate(results, member, min),
            Aggregation::Max => accumulate(results, member, max),
            _ => accumulate(results, member, |_, _| 1.0),
        }
    }
}

/// Folds the columns of a group's members into one column.
pub(crate) fn fold(
    aggregation: Aggregation,
    members: &[StepSlice<'_>],
    parameter: &[f64],
    meter: &WorkMeter<'_>,
) -> Result<StepValues, QueryError> {
    if aggregation == Aggregation::Quantile {
        return quantiles(members, parameter, meter);
    }
    if !aggregation.has_partial_results() {
        return Err(QueryError::Internal("topk and bottomk select series, they do not fold them"));
    }

    let mut running = RunningFold::new(aggregation);
    for member in members {
        meter.spend(member.stored.len())?;
        running.add(*member);
    }
    let mut result = running.finish();

    // Where the sum has overflowed, the mean is found from the members again.
    if aggregation == Aggregation::CompensatedAvg {
        for (step, value) in result.samples_mut().filter(|(_, value)| !value.is_finite()) {
            meter.spend(members.len())?;
            *value = mean(&at_step(members, step));
        }
    }
    Ok(result)
}

fn join_sums(
    [count, sum, lost]: [f64; 3],
    [other_count, other_sum, other_lost]: [f64; 3],
) -> [f64; 3] {
    let total =
        CompensatedSum { sum, lost }.plus(CompensatedSum { sum: other_sum, lost: other_lost });
    [count + other_count, total.sum, total.lost]
}

/// Combines the moments of two sets of values, by the formula of Chan, Golub and LeVeque.
fn join_moments(own: [f64; 3], other: [f64; 3]) -> [f64; 3] {
    let [count, mean, squares] = own;
    let [other_count, other_mean, other_squares] = other;
    if count == 0.0 || other_count == 0.0 {
        return if count == 0.0 { other } else { own };
    }

    let total = count + other_count;
    if !mean.is_finite() || !other_mean.is_finite() {
        return [total, mean + other_mean, f64::NAN];
    }
    let share = other_count / total;
    let between = (other_mean - mean).powi(2) * count * share;
    [total, mean + (other_mean * share - mean * share), squares + other_squares + between]
}

/// Applies `combine(result so far, value)` to every sample. It has no branch, so that it compiles to vector instructions.
fn accumulate(results: &mut [f64], member: &[f64], combine: impl Fn(f64, f64) -> f64) {
    for (result, &value) in results.iter_mut().zip(member) {
        let combined = combine(*result, value);
        *result = if is_absent(value) { *result } else { combined };
    }
}

fn quantiles(
    members: &[StepSlice<'_>],
    phi_by_step: &[f64],
    meter: &WorkMeter<'_>,
) -> Result<StepValues, QueryError> {
    let steps = spanning(members.iter().map(|member| member.steps()));
    let mut out = StepValues { first_step: steps.start, stored: Vec::with_capacity(steps.len()) };

    // A quantile needs all values of a step at once, so this reads across the columns of the members that exist then.
    let mut waiting = members.to_vec();
    waiting.sort_by_key(|member| member.first_step);
    let mut waiting = waiting.into_iter().peekable();
    let mut alive = Vec::new();
    for step in steps {
        alive.extend(std::iter::from_fn(|| waiting.next_if(|member| member.first_step <= step)));
        alive.retain(|member| step < member.steps().end);
        meter.spend(alive.len())?;

        let mut present = at_step(&alive, step);
        let phi = phi_by_step.get(step).copied().unwrap_or(f64::NAN);
        out.stored.push(if present.is_empty() { ABSENT } else { quantile(phi, &mut present) });
    }
    Ok(out)
}

/// The state of Welford's recurrence for the values of one step.
#[derive(Clone, Copy, Default)]
struct RunningMoments {
    n: f64,
    mean: f64,
    /// Sum of the squared deviations from the mean.
    squares: f64,
}

impl RunningMoments {
    fn add(&mut self, value: f64) {
        self.n += 1.0;
        let deviation = value - self.mean;

        // An infinite mean stays what it is, or every later difference would be NaN.
        if self.mean.is_infinite()
            && (value.is_finite() || is_infinity_of_same_sign(self.mean, value))
        {
            self.squares = f64::NAN;
            return;
        }

        // Dividing before subtracting keeps two large values of opposite sign from overflowing.
        self.mean += value / self.n - self.mean / self.n;
        self.squares += deviation * (value - self.mean);
    }
}

fn is_infinity_of_same_sign(a: f64, b: f64) -> bool {
    b.is_infinite() && (0.0 < a) == (0.0 < b)
}

fn at_step(members: &[StepSlice<'_>], step: usize) -> Vec<f64> {
    members.iter().map(|member| member.at(step)).filter(|value| !is_absent(*value)).collect()
}
