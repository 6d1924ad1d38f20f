//! Folds the columns of a group's members into one column, a member at a time.

use crate::deadline::WorkMeter;
use crate::error::QueryError;
use crate::statistics::{CompensatedSum, mean, quantile};
use crate::value::{ABSENT, is_absent};
use crate::version::PromQlVersion;
use promql_parser::parser::token::{
    T_AVG, T_BOTTOMK, T_COUNT, T_GROUP, T_MAX, T_MIN, T_QUANTILE, T_STDDEV, T_STDVAR, T_SUM,
    T_TOPK, TokenId,
};
use serde::{Deserialize, Serialize};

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

/// What has become of the members so far, for each step.
pub(crate) struct RunningFold {
    aggregation: Aggregation,
    state: FoldState,
}

enum FoldState {
    /// The result itself, which is [`ABSENT`] before the first sample.
    Values(Vec<f64>),
    /// In separate arrays, so that several steps are added with one instruction.
    Sums {
        sums: Vec<f64>,
        lost: Vec<f64>,
        counts: Vec<f64>,
    },
    Moments(Vec<RunningMoments>),
}

impl Aggregation {
    pub(crate) fn in_version(self, version: PromQlVersion) -> Self {
        match (self, version) {
            (Self::Sum, PromQlVersion::V3) => Self::CompensatedSum,
            (Self::Avg, PromQlVersion::V3) => Self::CompensatedAvg,
            _ => self,
        }
    }

    /// Returns whether its results for parts of a group give that for the whole.
    pub(crate) fn has_partial_results(self) -> bool {
        matches!(
            self,
            Self::Sum | Self::CompensatedSum | Self::Count | Self::Group | Self::Min | Self::Max
        )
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
    /// Returns `None` for an aggregation that needs all members at once.
    pub(crate) fn new(aggregation: Aggregation, steps: usize) -> Option<Self> {
        use Aggregation::{Avg, Count, Group, Max, Min, Stddev, Stdvar, Sum};
        let state = match aggregation {
            Sum | Count | Group | Min | Max => FoldState::Values(vec![ABSENT; steps]),
            Aggregation::CompensatedSum => FoldState::sums(steps),
            Avg | Stddev | Stdvar => FoldState::Moments(vec![RunningMoments::default(); steps]),
            _ => return None,
        };
        Some(Self { aggregation, state })
    }

    /// Returns the most bytes that one takes.
    pub(crate) fn bytes_for(steps: usize) -> usize {
        steps * size_of::<RunningMoments>()
    }

    pub(crate) fn add(&mut self, member: &[f64]) {
        match &mut self.state {
            FoldState::Values(results) => {
                match self.aggregation {
                    Aggregation::Sum => accumulate(results, member, |sum, value| {
                        if is_absent(sum) { value } else { sum + value }
                    }),
                    Aggregation::Count => accumulate(results, member, |count, _| {
                        if is_absent(count) { 1.0 } else { count + 1.0 }
                    }),

                    // Any number replaces a NaN, as in Prometheus. `ABSENT` is a NaN, so this takes the first value too.
                    Aggregation::Min => accumulate(results, member, |min, value| {
                        if value < min || min.is_nan() { value } else { min }
                    }),
                    Aggregation::Max => accumulate(results, member, |max, value| {
                        if max < value || max.is_nan() { value } else { max }
                    }),
                    _ => accumulate(results, member, |_, _| 1.0),
                }
            }
            FoldState::Sums { sums, lost, counts } => {
                for (((sum, lost), count), &value) in
                    sums.iter_mut().zip(lost).zip(counts).zip(member)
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
            FoldState::Moments(by_step) => {
                let present =
                    by_step.iter_mut().zip(member).filter(|(_, value)| !is_absent(**value));
                present.for_each(|(moments, &value)| moments.add(value));
            }
        }
    }

    pub(crate) fn finish(self) -> Vec<f64> {
        let aggregation = self.aggregation;
        match self.state {
            FoldState::Values(results) => results,
            sums @ FoldState::Sums { .. } => sums.map_sums(|_, total, _| total.value()),
            FoldState::Moments(by_step) => {
                let result = |step: RunningMoments| match aggregation {
                    _ if step.n == 0.0 => ABSENT,
                    Aggregation::Avg => step.mean,
                    Aggregation::Stddev => (step.squares / step.n).sqrt(),
                    _ => step.squares / step.n,
                };
                Vec::from_iter(by_step.iter().copied().map(result))
            }
        }
    }
}

impl FoldState {
    fn sums(steps: usize) -> Self {
        Self::Sums { sums: vec![0.0; steps], lost: vec![0.0; steps], counts: vec![0.0; steps] }
    }

    /// Returns `finish(step, sum, count)` for each step that has a sample.
    fn map_sums(self, finish: impl Fn(usize, CompensatedSum, f64) -> f64) -> Vec<f64> {
        let Self::Sums { sums, lost, counts } = self else { unreachable!("only sums are mapped") };
        let result = |(step, &count): (usize, &f64)| match count == 0.0 {
            true => ABSENT,
            false => finish(step, CompensatedSum { sum: sums[step], lost: lost[step] }, count),
        };
        counts.iter().enumerate().map(result).collect()
    }
}

/// Folds the columns of a group's members into one column.
pub(crate) fn fold(
    aggregation: Aggregation,
    members: &[&[f64]],
    parameter: &[f64],
    meter: &WorkMeter<'_>,
) -> Result<Vec<f64>, QueryError> {
    let steps = step_count(members);
    let mut running = match aggregation {
        Aggregation::Quantile => return quantiles(members, parameter, meter),
        Aggregation::CompensatedAvg => RunningFold { aggregation, state: FoldState::sums(steps) },
        _ => RunningFold::new(aggregation, steps)
            .ok_or(QueryError::Internal("topk and bottomk select series, they do not fold them"))?,
    };
    for member in members {
        meter.spend(steps)?;
        running.add(member);
    }
    if aggregation != Aggregation::CompensatedAvg {
        return Ok(running.finish());
    }

    // Where the sum has overflowed, the mean is found from the members again.
    Ok(running.state.map_sums(|step, total, count| {
        total.divided_by(count).unwrap_or_else(|| mean(&Vec::from_iter(at_step(members, step))))
    }))
}

/// Applies `combine(result so far, value)` to every sample. It has no branch, so that it compiles to vector instructions.
fn accumulate(results: &mut [f64], member: &[f64], combine: impl Fn(f64, f64) -> f64) {
    for (result, &value) in results.iter_mut().zip(member) {
        let combined = combine(*result, value);
        *result = if is_absent(value) { *result } else { combined };
    }
}

fn quantiles(
    members: &[&[f64]],
    phi_by_step: &[f64],
    meter: &WorkMeter<'_>,
) -> Result<Vec<f64>, QueryError> {
    let steps = step_count(members);
    let mut out = Vec::with_capacity(steps);

    // A quantile needs all values of a step at once, so this reads across the columns.
    for step in 0..steps {
        meter.spend(members.len())?;
        let mut present: Vec<f64> = at_step(members, step).collect();
        let phi = phi_by_step.get(step).copied().unwrap_or(f64::NAN);
        out.push(if present.is_empty() { ABSENT } else { quantile(phi, &mut present) });
    }
    Ok(out)
}

fn step_count(members: &[&[f64]]) -> usize {
    members.first().map_or(0, |values| values.len())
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

fn at_step(members: &[&[f64]], step: usize) -> impl Iterator<Item = f64> {
    members
        .iter()
        .filter_map(move |values| values.get(step).copied())
        .filter(|value| !is_absent(*value))
}
