//! Aggregation operators such as `sum by (..)`. Series are grouped once by their labels; each group is then
//! folded step by step.

use crate::deadline::WorkMeter;
use crate::error::QueryError;
pub(crate) use crate::fold::{Aggregation, fold};
use crate::memory::HeldBytes;
use crate::value::{ABSENT, SeriesLabels, StepSeries, Vector, drop_empty, is_absent, number};
use promql_parser::parser::LabelModifier;
use std::collections::HashMap;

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
            let k = k_as_count(parameter.get(step).copied().unwrap_or(0.0))?;
            let ranked = rank_members(aggregation, &vector, group, step, k);
            for member in &ranked {
                if let Some(slot) = keep.get_mut(member.position).and_then(|row| row.get_mut(step))
                {
                    *slot = true;
                }
            }
            if steps == 1 {
                let members = ranked.iter();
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

/// Returns the best `k` of the members that have a sample at `step`: best first, NaN last, ties in input order.
fn rank_members(
    aggregation: Aggregation,
    vector: &Vector,
    group: &SeriesGroup,
    step: usize,
    k: usize,
) -> Vec<RankedMember> {
    let members = group.members.iter().enumerate().filter_map(|(position, index)| {
        Some(RankedMember { position, value: *vector.get(*index)?.values.get(step)? })
    });

    // `total_cmp` would rank 0 above -0, which PromQL takes for a tie.
    let compare = |a: &RankedMember, b: &RankedMember| {
        let by_value = match a.value.partial_cmp(&b.value) {
            Some(order) if aggregation == Aggregation::Topk => order.reverse(),
            Some(order) => order,
            None => a.value.is_nan().cmp(&b.value.is_nan()),
        };
        by_value.then(a.position.cmp(&b.position))
    };

    let mut present = Vec::with_capacity(group.members.len());
    present.extend(members.filter(|member| !is_absent(member.value)));
    if k < present.len() {
        present.select_nth_unstable_by(k, compare);
        present.truncate(k);
    }
    present.sort_unstable_by(compare);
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
