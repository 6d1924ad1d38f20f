//! Operators, aggregations and histograms over listed vectors. Labels are built only for a new mapping.
//!
//! The arithmetic and the rules for labels are those of [`crate::binary`] and [`crate::aggregate`]. Where
//! those would report an error, these return `None`.

use super::round::{MappingKey, StandingRound};
use super::series_list::{ListedVector, SeriesMapping};
use crate::aggregate::{Aggregation, fold, group_labels};
use crate::binary::VectorMatching;
use crate::context::Evaluation;
use crate::error::QueryError;
use crate::histogram::{CumulativeBucket, bucket_quantile};
use crate::step_values::{ABSENT, StepSlice, is_absent};
use crate::version::PromQlVersion;
use promql_parser::parser::LabelModifier;
use std::sync::Arc;

/// The two sides of an operator.
pub(super) struct OperandPair {
    pub(super) left: ListedVector,
    pub(super) right: ListedVector,
}

/// The inputs of a mapping, ordered by their targets.
struct GroupMembers {
    inputs: Vec<usize>,
    /// Where the inputs of each target begin, and last where they all end.
    starts: Vec<usize>,
}

impl StandingRound<'_> {
    pub(super) fn aggregate(
        &self,
        evaluation: &Evaluation<'_>,
        aggregation: Aggregation,
        modifier: Option<&LabelModifier>,
        parameter: &[f64],
        vector: &ListedVector,
    ) -> Result<Option<ListedVector>, QueryError> {
        let key =
            MappingKey { operation: format!("group {modifier:?}"), inputs: vec![vector.list.id] };
        let results = || vector.list.labels.iter().map(|it| group_labels(it, modifier)).collect();
        let Some(groups) = self.mapping(key, evaluation, results) else { return Ok(None) };

        let members = GroupMembers::new(&groups.targets, groups.output.labels.len());
        let mut values = Vec::with_capacity(groups.output.labels.len());
        let mut columns = Vec::new();
        for group in 0..groups.output.labels.len() {
            columns.clear();
            columns.extend(
                members
                    .of(group)
                    .iter()
                    .map(|at| StepSlice { first_step: 0, stored: &vector.values[*at..=*at] }),
            );
            values.push(fold(aggregation, &columns, parameter, &evaluation.meter)?.at(0));
        }
        Ok(Some(ListedVector { name: String::new(), list: Arc::clone(&groups.output), values }))
    }

    /// Returns `None` for buckets whose counts fall, about which the ordinary evaluator makes a remark.
    pub(super) fn bucket_quantiles(
        &self,
        evaluation: &Evaluation<'_>,
        phi: f64,
        vector: &ListedVector,
    ) -> Option<ListedVector> {
        let (labels, bound) = (&vector.list.labels, ["le".to_owned()]);
        let key = MappingKey { operation: "histograms".to_owned(), inputs: vec![vector.list.id] };
        let groups =
            self.mapping(key, evaluation, || labels.iter().map(|it| it.without(&bound)).collect())?;

        let members = GroupMembers::new(&groups.targets, groups.output.labels.len());
        let mut values = vec![ABSENT; groups.output.labels.len()];
        let mut buckets = Vec::new();
        for (group, value) in values.iter_mut().enumerate() {
            buckets.clear();
            buckets.extend(members.of(group).iter().filter_map(|&at| {
                let (upper_bound, count) =
                    (labels[at].value("le").parse().ok()?, vector.values[at]);
                (!is_absent(count)).then_some(CumulativeBucket { upper_bound, count })
            }));
            if !buckets.is_empty() {
                *value =
                    Some(bucket_quantile(phi, &mut buckets)).filter(|it| !it.is_falling)?.value;
            }
        }
        Some(ListedVector { name: String::new(), list: Arc::clone(&groups.output), values })
    }

    /// Computes `and` if `keeps_matches` is set, and otherwise `unless`.
    pub(super) fn filter(
        &self,
        evaluation: &Evaluation<'_>,
        matching: &VectorMatching<'_>,
        keeps_matches: bool,
        OperandPair { mut left, right }: OperandPair,
    ) -> Option<ListedVector> {
        let groups = self.match_groups(evaluation, matching, [&left, &right])?;
        let (of_left, of_right) = groups.targets.split_at(left.values.len());

        let mut is_present = vec![false; groups.output.labels.len()];
        for (value, group) in right.values.iter().zip(of_right) {
            is_present[*group] |= !is_absent(*value);
        }
        for (value, group) in left.values.iter_mut().zip(of_left) {
            if is_present[*group] != keeps_matches {
                *value = ABSENT;
            }
        }
        Some(left)
    }

    /// Computes arithmetic or a comparison between two vectors.
    pub(super) fn combine(
        &self,
        evaluation: &Evaluation<'_>,
        matching: &VectorMatching<'_>,
        OperandPair { left, right }: &OperandPair,
    ) -> Option<ListedVector> {
        let (many, one) = if matching.is_swapped() { (right, left) } else { (left, right) };
        let groups = self.match_groups(evaluation, matching, [many, one])?;
        let (of_many, of_one) = groups.targets.split_at(many.values.len());

        // A match group may list several series of the "one" side, as long as only one has a value.
        let mut is_taken = vec![false; groups.output.labels.len()];
        for (value, group) in one.values.iter().zip(of_one) {
            if !is_absent(*value) && std::mem::replace(&mut is_taken[*group], true) {
                return None;
            }
        }

        // Every pair that could match is mapped, so that the mapping does not depend on the values.
        let partners = GroupMembers::new(of_one, is_taken.len());
        let pair_count: usize = of_many.iter().map(|group| partners.of(*group).len()).sum();
        if PAIRS_PER_SERIES_MAX * groups.targets.len() < pair_count {
            return None;
        }
        let mut pairs = Vec::with_capacity(pair_count);
        for (index, group) in of_many.iter().enumerate() {
            pairs.extend(partners.of(*group).iter().map(|partner| (index, *partner)));
        }

        let operation = format!("combine {}", matching.label_rules());
        let key = MappingKey { operation, inputs: vec![many.list.id, one.list.id] };
        let results = self.mapping(key, evaluation, || {
            let (many, one) = (&many.list.labels, &one.list.labels);
            pairs.iter().map(|&(a, b)| matching.result_labels(&many[a], &one[b])).collect()
        })?;

        let mut values = vec![ABSENT; results.output.labels.len()];
        let mut is_matched = vec![false; values.len()];
        for (&(index, partner), target) in pairs.iter().zip(&results.targets) {
            // In PromQL 3, a pair that a comparison filters out has matched all the same.
            if evaluation.version == PromQlVersion::V3
                && !is_absent(many.values[index])
                && !is_absent(one.values[partner])
                && std::mem::replace(&mut is_matched[*target], true)
            {
                return None;
            }
            let value = matching.value(many.values[index], one.values[partner]);
            // Two results with equal labels are an error, which the ordinary evaluator reports.
            if !is_absent(value) && !is_absent(std::mem::replace(&mut values[*target], value)) {
                return None;
            }
        }

        let name = if matching.keeps_name() { many.name.clone() } else { String::new() };
        Some(ListedVector { name, list: Arc::clone(&results.output), values })
    }

    /// Maps the series of the first side, and then those of the second, to their match groups.
    fn match_groups(
        &self,
        evaluation: &Evaluation<'_>,
        matching: &VectorMatching<'_>,
        sides: [&ListedVector; 2],
    ) -> Option<Arc<SeriesMapping>> {
        let operation = format!("match {}", matching.label_rules());
        let key = MappingKey { operation, inputs: sides.map(|side| side.list.id).to_vec() };
        self.mapping(key, evaluation, || {
            let all = sides.iter().flat_map(|side| &side.list.labels);
            all.map(|labels| matching.signature(labels)).collect()
        })
    }
}

impl GroupMembers {
    fn new(targets: &[usize], group_count: usize) -> Self {
        // This is a counting sort. Each entry first becomes the end of its group, and then counts down.
        let mut starts = vec![0; group_count + 1];
        targets.iter().for_each(|target| starts[*target] += 1);
        for group in 1..starts.len() {
            starts[group] += starts[group - 1];
        }

        let mut inputs = vec![0; targets.len()];
        // Groups fill from their ends, so going backwards keeps their inputs in order.
        for (input, target) in targets.iter().enumerate().rev() {
            starts[*target] -= 1;
            inputs[starts[*target]] = input;
        }
        Self { inputs, starts }
    }

    fn of(&self, group: usize) -> &[usize] {
        &self.inputs[self.starts[group]..self.starts[group + 1]]
    }
}

/// Keeps the work linear where a filter leaves one of many series in each match group.
const PAIRS_PER_SERIES_MAX: usize = 4;
