//! Aggregation operators such as `sum by (..)`. Series are grouped once by their labels; each group is then
//! folded step by step.

use crate::deadline::WorkMeter;
use crate::error::QueryError;
pub(crate) use crate::fold::{Aggregation, fold};
use crate::memory::HeldBytes;
use crate::step_values::{ABSENT, StepValues, is_absent, spanning};
use crate::value::sort_by_labels;
use crate::value::{SeriesLabels, StepSeries, Vector, drop_empty, number};
use foldhash::{HashMap, HashMapExt};
use promql_parser::parser::LabelModifier;
use std::cmp::Ordering;
use std::collections::BinaryHeap;
use std::ops::Range;

/// One group: its labels, and the indices of its members in the input.
struct SeriesGroup {
    labels: SeriesLabels,
    members: Vec<usize>,
}

/// A sample at the step being ranked. The best is the least: NaN comes last, and ties are in input order.
#[derive(Clone, Copy)]
struct RankedMember {
    /// The value, which `topk` negates.
    key: f64,
    /// The index of its series in the input.
    index: usize,
}

impl Ord for RankedMember {
    fn cmp(&self, other: &Self) -> Ordering {
        // `total_cmp` would rank 0 above -0, which PromQL takes for a tie.
        let nan_last = || self.key.is_nan().cmp(&other.key.is_nan());
        self.key.partial_cmp(&other.key).unwrap_or_else(nan_last).then(self.index.cmp(&other.index))
    }
}

impl PartialOrd for RankedMember {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for RankedMember {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for RankedMember {}

impl SeriesGroup {
    fn steps(&self, vector: &Vector) -> Range<usize> {
        spanning(self.members.iter().map(|index| vector[*index].values.steps()))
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

    // A group also has the steps between its members' lives.
    meter.check_vector_size(groups.iter().map(|group| group.steps(&vector).len()).sum())?;

    let mut out = Vec::with_capacity(groups.len());
    for group in groups {
        meter.spend(group.members.len())?;
        let members =
            Vec::from_iter(group.members.iter().map(|index| vector[*index].values.as_slice()));
        let values = fold(aggregation, &members, parameter, meter)?;

        let series = StepSeries { labels: group.labels, values };
        meter.memory.charge(series.bytes())?;
        out.push(series);
    }
    Ok(out)
}

/// Folds the series that have equal labels into one. The result is sorted by labels.
pub(crate) fn fold_equal_labels(
    aggregation: Aggregation,
    mut vector: Vector,
    meter: &WorkMeter<'_>,
) -> Result<Vector, QueryError> {
    sort_by_labels(&mut vector);
    let mut value_count = 0;
    let folded = vector.chunk_by(|a, b| a.labels == b.labels).map(|equal| {
        let members = Vec::from_iter(equal.iter().map(|series| series.values.as_slice()));
        let values = fold(aggregation, &members, &[], meter)?;
        value_count += values.stored.len();
        meter.check_vector_size(value_count)?;
        Ok(StepSeries { labels: equal[0].labels.clone(), values })
    });
    folded.collect()
}

/// Computes `count_values("name", v)`: one series for each distinct value in a group.
///
/// # Errors
/// The query is out of time or memory.
pub(crate) fn count_values(
    name: &str,
    vector: &Vector,
    modifier: Option<&LabelModifier>,
    text: &dyn Fn(f64) -> String,
    meter: &WorkMeter<'_>,
) -> Result<Vector, QueryError> {
    let mut indices: HashMap<SeriesLabels, usize> = HashMap::new();
    let mut out: Vector = Vec::new();
    let mut value_count = 0;

    for group in group_series(vector, modifier) {
        for series in group.members.iter().filter_map(|at| vector.get(*at)) {
            for (step, value) in series.values.samples() {
                meter.spend(RANKING_WORK)?;
                let mut labels = group.labels.clone();
                labels.set(name, text(value));
                let out_index = *indices.entry(labels.clone()).or_insert(out.len());
                if out.len() <= out_index {
                    let new = StepSeries { labels, values: StepValues::default() };
                    meter.memory.charge(new.bytes())?;
                    out.push(new);
                }

                let counts = &mut out[out_index].values;
                let length_before = counts.stored.len();
                let slot = counts.slot(step);
                *slot = if is_absent(*slot) { 1.0 } else { *slot + 1.0 };

                // Every distinct value makes a series, so the output can be far larger than the input.
                let added = counts.stored.len() - length_before;
                value_count += added;
                meter.check_vector_size(value_count)?;
                meter.memory.charge(added * size_of::<f64>())?;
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
        let group = *indices.entry(labels).or_insert_with_key(|labels| {
            groups.push(SeriesGroup { labels: labels.clone(), members: Vec::new() });
            groups.len() - 1
        });
        groups[group].members.push(index);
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

/// Computes `topk` or `bottomk`. Series keep their labels, and lose the samples that are not among the k.
fn select_k(
    aggregation: Aggregation,
    mut vector: Vector,
    groups: &[SeriesGroup],
    parameter: &[f64],
    meter: &WorkMeter<'_>,
) -> Result<Vector, QueryError> {
    if vector.is_empty() {
        return Ok(vector);
    }
    let k_by_step = parameter.iter().copied().map(k_as_count).collect::<Result<Vec<_>, _>>()?;
    let sign = if aggregation == Aggregation::Topk { -1.0 } else { 1.0 };
    let mut in_rank_order = Vector::new();

    for group in groups {
        // The k are chosen anew at every step, so a range query can return more than k series.
        let steps = group.steps(&vector);
        meter.spend(steps.len())?;
        let mut best: Vec<BinaryHeap<RankedMember>> = vec![BinaryHeap::new(); steps.len()];
        for &index in &group.members {
            meter.spend(vector[index].values.stored.len() * RANKING_WORK)?;
            for (step, value) in vector[index].values.samples() {
                offer(
                    &mut best[step - steps.start],
                    RankedMember { key: sign * value, index },
                    k_by_step[step],
                );
            }
        }

        // Only a single step has one ranking, and an instant query returns the series in that order.
        if parameter.len() == 1 {
            let ranked = best.into_iter().flat_map(BinaryHeap::into_sorted_vec);
            in_rank_order.extend(ranked.map(|member| vector[member.index].clone()));
            continue;
        }
        for &index in &group.members {
            for (step, value) in vector[index].values.samples_mut() {
                let member = RankedMember { key: sign * *value, index };
                if best[step - steps.start].peek().is_none_or(|worst| member > *worst) {
                    *value = ABSENT;
                }
            }
        }
    }
    Ok(if parameter.len() == 1 { in_rank_order } else { drop_empty(vector) })
}

/// Adds a member to the `k` best, if it belongs among them.
fn offer(best: &mut BinaryHeap<RankedMember>, member: RankedMember, k: usize) {
    if best.len() < k {
        best.push(member);
    } else if let Some(mut worst) = best.peek_mut().filter(|worst| member < **worst) {
        *worst = member;
    }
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
