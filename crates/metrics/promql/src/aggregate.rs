//! Aggregation operators such as `sum by (..)`. Series are grouped once by their labels; each group is then
//! folded step by step.

use crate::deadline::WorkMeter;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::statistics::{CompensatedSum, mean, quantile};
use crate::value::{ABSENT, SeriesLabels, StepSeries, Vector, drop_empty, is_absent, number};
use crate::version::PromQlVersion;
use promql_parser::parser::LabelModifier;
use promql_parser::parser::token::{
    T_AVG, T_BOTTOMK, T_COUNT, T_GROUP, T_MAX, T_MIN, T_QUANTILE, T_STDDEV, T_STDVAR, T_SUM,
    T_TOPK, TokenId,
};
use std::cmp::Ordering;
use std::collections::HashMap;

/// An operator that aggregates the series of a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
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

/// One group: its labels, and the indices of its members in the input.
struct SeriesGroup {
    labels: SeriesLabels,
    members: Vec<usize>,
}

/// A member of a group that has a sample at the step being ranked.
struct RankedMember {
    /// Index into [`SeriesGroup::members`].
    position: usize,
    value: f64,
}

impl Aggregation {
    pub(crate) fn in_version(self, version: PromQlVersion) -> Self {
        match (self, version) {
            (Self::Sum, PromQlVersion::V3) => Self::CompensatedSum,
            (Self::Avg, PromQlVersion::V3) => Self::CompensatedAvg,
            _ => self,
        }
    }

    /// Returns `None` for those of `aggregate_limit`, and for [`count_values`], which takes a string.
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

/// Aggregates `vector`. `parameter` holds `k` or φ for each step, and is empty if the operator takes none.
///
/// # Errors
/// `k` does not fit 64 bits, or the query is out of time or memory.
pub(crate) fn aggregate(
    aggregation: Aggregation,
    vector: Vector,
    modifier: Option<&LabelModifier>,
    parameter: &[f64],
    meter: &WorkMeter<'_>,
) -> Result<Vector, QueryError> {
    let groups = group_series(&vector, modifier);

    // These two return some of their input series; all others make one new series for each group.
    if matches!(aggregation, Aggregation::Topk | Aggregation::Bottomk) {
        return select_k(aggregation, vector, &groups, parameter, meter);
    }

    let mut out = Vec::with_capacity(groups.len());
    for group in groups {
        meter.spend(group.members.len())?;
        let members: Vec<&[f64]> =
            group.members.iter().filter_map(|at| vector.get(*at)).map(|s| &s.values[..]).collect();
        let values = fold(aggregation, &members, parameter, meter)?;

        let series = StepSeries { labels: group.labels, values };
        meter.memory.charge(series.bytes())?;
        out.push(series);
    }
    Ok(out)
}

/// Computes `count_values("name", v)`: one series for each distinct value in a group.
///
/// # Errors
/// The query is out of time or memory.
pub(crate) fn count_values(
    name: &str,
    vector: &Vector,
    modifier: Option<&LabelModifier>,
    meter: &WorkMeter<'_>,
) -> Result<Vector, QueryError> {
    let mut indices: HashMap<SeriesLabels, usize> = HashMap::new();
    let mut out: Vector = Vec::new();

    for group in group_series(vector, modifier) {
        for series in group.members.iter().filter_map(|at| vector.get(*at)) {
            for (step, &value) in series.values.iter().enumerate() {
                if is_absent(value) {
                    continue;
                }

                meter.spend(RANKING_WORK)?;
                let mut labels = group.labels.clone();
                labels.set(name, number(value));
                let out_index = *indices.entry(labels.clone()).or_insert(out.len());
                if out.len() <= out_index {
                    // Every distinct value makes a series, so the output can be far larger than the input.
                    meter.check_vector_size(out_index + 1, series.values.len())?;
                    let new = StepSeries { labels, values: vec![ABSENT; series.values.len()] };
                    meter.memory.charge(new.bytes())?;
                    out.push(new);
                }

                if let Some(slot) = out.get_mut(out_index).and_then(|s| s.values.get_mut(step)) {
                    *slot = if is_absent(*slot) { 1.0 } else { *slot + 1.0 };
                }
            }
        }
    }
    Ok(out)
}

/// Groups the series. Groups are in the order in which their first members appear.
fn group_series(vector: &Vector, modifier: Option<&LabelModifier>) -> Vec<SeriesGroup> {
    let mut indices: HashMap<SeriesLabels, usize> = HashMap::new();
    let mut groups: Vec<SeriesGroup> = Vec::new();

    for (index, series) in vector.iter().enumerate() {
        let labels = group_labels(&series.labels, modifier);
        let out_index = *indices.entry(labels.clone()).or_insert(groups.len());
        match groups.get_mut(out_index) {
            Some(group) => group.members.push(index),
            None => groups.push(SeriesGroup { labels, members: vec![index] }),
        }
    }
    groups
}

/// Returns the labels of the group that a series belongs to.
#[must_use]
pub(crate) fn group_labels(
    labels: &SeriesLabels,
    modifier: Option<&LabelModifier>,
) -> SeriesLabels {
    match modifier {
        None => SeriesLabels::default(),
        Some(LabelModifier::Include(names)) => labels.only(&names.labels),
        Some(LabelModifier::Exclude(names)) => labels.without(&names.labels),
    }
}

/// Folds the columns of a group's members into one column.
pub(crate) fn fold(
    aggregation: Aggregation,
    members: &[&[f64]],
    parameter: &[f64],
    meter: &WorkMeter<'_>,
) -> Result<Vec<f64>, QueryError> {
    match aggregation {
        Aggregation::Sum => {
            accumulate(
                members,
                meter,
                |sum, value| if is_absent(sum) { value } else { sum + value },
            )
        }
        Aggregation::Count => {
            accumulate(members, meter, |count, _| if is_absent(count) { 1.0 } else { count + 1.0 })
        }
        Aggregation::Group => accumulate(members, meter, |_, _| 1.0),

        // Any number replaces a NaN, as in Prometheus. `ABSENT` is a NaN, so this takes the first value too.
        Aggregation::Min => {
            accumulate(
                members,
                meter,
                |min, value| {
                    if value < min || min.is_nan() { value } else { min }
                },
            )
        }
        Aggregation::Max => {
            accumulate(
                members,
                meter,
                |max, value| {
                    if max < value || max.is_nan() { value } else { max }
                },
            )
        }

        Aggregation::CompensatedSum | Aggregation::CompensatedAvg => {
            compensated(aggregation, members, meter)
        }
        Aggregation::Avg => moments(members, meter, |step| step.mean),
        Aggregation::Stddev => moments(members, meter, |step| (step.squares / step.n).sqrt()),
        Aggregation::Stdvar => moments(members, meter, |step| step.squares / step.n),
        Aggregation::Quantile => quantiles(members, parameter, meter),
        Aggregation::Topk | Aggregation::Bottomk => {
            Err(QueryError::Internal("topk and bottomk select series, they do not fold them"))
        }
    }
}

/// Applies `combine(result so far, value)` to every sample. Each step starts as [`ABSENT`].
fn accumulate(
    members: &[&[f64]],
    meter: &WorkMeter<'_>,
    combine: impl Fn(f64, f64) -> f64,
) -> Result<Vec<f64>, QueryError> {
    let steps = step_count(members);
    let mut out = vec![ABSENT; steps];

    // One pass for each member, so that memory is read in order.
    for values in members {
        meter.spend(steps)?;
        for (slot, &value) in out.iter_mut().zip(*values) {
            if !is_absent(value) {
                *slot = combine(*slot, value);
            }
        }
    }
    Ok(out)
}

fn compensated(
    aggregation: Aggregation,
    members: &[&[f64]],
    meter: &WorkMeter<'_>,
) -> Result<Vec<f64>, QueryError> {
    let mut by_step = vec![(CompensatedSum::default(), 0.0); step_count(members)];
    for values in members {
        meter.spend(values.len())?;
        for ((sum, n), &value) in by_step.iter_mut().zip(*values).filter(|it| !is_absent(*it.1)) {
            sum.add(value);
            *n += 1.0;
        }
    }

    let results = by_step.into_iter().enumerate().map(|(step, (sum, n))| match aggregation {
        _ if n == 0.0 => ABSENT,
        Aggregation::CompensatedSum => sum.value(),
        _ => sum.divided_by(n).unwrap_or_else(|| mean(&Vec::from_iter(at_step(members, step)))),
    });
    Ok(results.collect())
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

/// Computes mean and variance by running updates, which neither overflow nor cancel.
fn moments(
    members: &[&[f64]],
    meter: &WorkMeter<'_>,
    finish: impl Fn(RunningMoments) -> f64,
) -> Result<Vec<f64>, QueryError> {
    let steps = step_count(members);
    let mut by_step = vec![RunningMoments::default(); steps];

    // With the steps in the inner loop, no division has to wait for the result of the one before.
    for values in members {
        meter.spend(steps)?;
        for (moments, &value) in by_step.iter_mut().zip(*values) {
            if !is_absent(value) {
                moments.add(value);
            }
        }
    }

    Ok(by_step.into_iter().map(|step| if step.n == 0.0 { ABSENT } else { finish(step) }).collect())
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

/// Computes `topk` or `bottomk`. Series keep their labels, and lose the samples that are not among the k.
fn select_k(
    aggregation: Aggregation,
    mut vector: Vector,
    groups: &[SeriesGroup],
    parameter: &[f64],
    meter: &WorkMeter<'_>,
) -> Result<Vector, QueryError> {
    let steps = vector.first().map_or(0, |series| series.values.len());
    let mut out_order: Vec<usize> = Vec::new();
    for group in groups {
        // The k are chosen anew at every step, so a range query can return more than k series.
        meter.memory.charge(group.members.len() * steps)?;
        let mut keep = vec![vec![false; steps]; group.members.len()];
        for step in 0..steps {
            meter.spend(group.members.len() * RANKING_WORK)?;
            let ranked = rank_members(aggregation, &vector, group, step);
            let k = k_as_count(parameter.get(step).copied().unwrap_or(0.0))?;
            for member in ranked.iter().take(k) {
                if let Some(slot) = keep.get_mut(member.position).and_then(|row| row.get_mut(step))
                {
                    *slot = true;
                }
            }
            if steps == 1 {
                let members = ranked.iter().take(k);
                out_order.extend(members.filter_map(|member| group.members.get(member.position)));
            }
        }

        for (position, &member) in group.members.iter().enumerate() {
            let Some(series) = vector.get_mut(member) else { continue };
            for (value, keep) in
                series.values.iter_mut().zip(keep.get(position).into_iter().flatten())
            {
                if !keep {
                    *value = ABSENT;
                }
            }
        }
    }

    // Only a single step has one ranking, and an instant query returns the series in that order.
    if steps == 1 {
        return Ok(out_order.into_iter().filter_map(|at| vector.get(at).cloned()).collect());
    }
    Ok(drop_empty(vector))
}

/// Ranks the members that have a sample at `step`: best first, NaN last, ties in input order.
fn rank_members(
    aggregation: Aggregation,
    vector: &Vector,
    group: &SeriesGroup,
    step: usize,
) -> Vec<RankedMember> {
    let members = group.members.iter().enumerate().filter_map(|(position, index)| {
        Some(RankedMember { position, value: *vector.get(*index)?.values.get(step)? })
    });
    let mut present: Vec<_> = members.filter(|member| !is_absent(member.value)).collect();

    // `total_cmp` would rank 0 above -0, which PromQL takes for a tie.
    present.sort_by(|a, b| match (a.value.is_nan(), b.value.is_nan()) {
        (false, false) if aggregation == Aggregation::Topk => {
            b.value.partial_cmp(&a.value).unwrap_or(Ordering::Equal)
        }
        (false, false) => a.value.partial_cmp(&b.value).unwrap_or(Ordering::Equal),
        (a_nan, b_nan) => a_nan.cmp(&b_nan),
    });
    present
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "k was checked to be at least 1 and below 2^63; more than usize::MAX is all"
)]
pub(crate) fn k_as_count(k: f64) -> Result<usize, QueryError> {
    // This is 2^63. No range contains NaN, so NaN is refused as well.
    const LIMIT: f64 = 9_223_372_036_854_775_808.0;
    if !(-LIMIT..LIMIT).contains(&k) {
        return Err(QueryError::Execution(format!("Scalar value {} overflows int64", number(k))));
    }
    Ok(if k < 1.0 { 0 } else { k as usize })
}

/// Work units charged for ranking one value, or for turning one value into a label.
const RANKING_WORK: usize = 16;
