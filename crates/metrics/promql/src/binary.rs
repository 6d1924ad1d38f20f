//! Binary operators: arithmetic, comparison, and the set operators, over whole columns.
//!
//! Which series can match depends on their labels alone, and is worked out once. Which of them do match is
//! decided step by step, because a series may be absent at a step where another of the same match group is
//! present.

use crate::deadline::WorkMeter;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::value::{ABSENT, NAME, SeriesLabels, StepSeries, Vector, drop_empty, is_absent};
use promql_parser::parser::token::{
    T_ADD, T_ATAN2, T_DIV, T_EQLC, T_GTE, T_GTR, T_LAND, T_LOR, T_LSS, T_LTE, T_LUNLESS, T_MOD,
    T_MUL, T_NEQ, T_POW, T_SUB, TokenId,
};
use promql_parser::parser::{BinModifier, LabelModifier, VectorMatchCardinality};
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};

/// An arithmetic or comparison operator.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum BinaryOperator {
    /// `+`
    Add,
    /// `-`
    Sub,
    /// `*`
    Mul,
    /// `/`
    Div,
    /// `%`
    Mod,
    /// `^`
    Pow,
    /// `atan2`
    Atan2,
    /// `==`
    Equal,
    /// `!=`
    NotEqual,
    /// `<`
    Less,
    /// `<=`
    LessEqual,
    /// `>`
    Greater,
    /// `>=`
    GreaterEqual,
}

/// What a comparison yields; the `bool` modifier decides.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ComparisonMode {
    /// Keeps the left value where it holds.
    Filter,
    /// Gives 0 or 1.
    Bool,
}

impl BinaryOperator {
    /// Returns `None` for the set operators.
    #[must_use]
    pub(crate) fn from_token(token: TokenId) -> Option<Self> {
        Some(match token {
            T_ADD => Self::Add,
            T_SUB => Self::Sub,
            T_MUL => Self::Mul,
            T_DIV => Self::Div,
            T_MOD => Self::Mod,
            T_POW => Self::Pow,
            T_ATAN2 => Self::Atan2,
            T_EQLC => Self::Equal,
            T_NEQ => Self::NotEqual,
            T_LSS => Self::Less,
            T_LTE => Self::LessEqual,
            T_GTR => Self::Greater,
            T_GTE => Self::GreaterEqual,
            _ => return None,
        })
    }

    /// Returns whether the result loses its metric name. Prometheus 2.42 keeps it for `atan2`.
    #[must_use]
    pub(crate) fn drops_name(self) -> bool {
        matches!(self, Self::Add | Self::Sub | Self::Mul | Self::Div | Self::Mod | Self::Pow)
    }

    /// Computes the value at one step. A filter yields `kept` where it holds, and [`ABSENT`] elsewhere.
    #[expect(clippy::float_cmp, reason = "PromQL's == is exact")]
    pub(crate) fn apply(self, left: f64, right: f64, kept: f64, compare: ComparisonMode) -> f64 {
        let comparison = |holds: bool| match compare {
            ComparisonMode::Bool => f64::from(u8::from(holds)),
            ComparisonMode::Filter if holds => kept,
            ComparisonMode::Filter => ABSENT,
        };

        match self {
            Self::Add => left + right,
            Self::Sub => left - right,
            Self::Mul => left * right,
            Self::Div => left / right,
            Self::Mod => left % right,
            Self::Pow => left.powf(right),
            Self::Atan2 => left.atan2(right),
            Self::Equal => comparison(left == right),
            Self::NotEqual => comparison(left != right),
            Self::Less => comparison(left < right),
            Self::LessEqual => comparison(left <= right),
            Self::Greater => comparison(left > right),
            Self::GreaterEqual => comparison(left >= right),
        }
    }
}

/// Combines two scalars. Comparisons give 0 or 1, since the parser insists on `bool`.
#[must_use]
pub(crate) fn scalars(operator: BinaryOperator, left: &[f64], right: &[f64]) -> Vec<f64> {
    let pairs = left.iter().zip(right);
    pairs.map(|(&l, &r)| operator.apply(l, r, l, ComparisonMode::Bool)).collect()
}

/// Combines a vector and a scalar. In either order, a filter lets the vector's value through.
#[must_use]
pub(crate) fn with_scalar(
    operator: BinaryOperator,
    mut vector: Vector,
    scalar: &[f64],
    order: OperandOrder,
    compare: ComparisonMode,
) -> Vector {
    for series in &mut vector {
        for (value, &number) in series.values.iter_mut().zip(scalar) {
            // Arithmetic would turn the marker into an ordinary NaN, which counts as a sample.
            if is_absent(*value) {
                continue;
            }
            let (left, right) = match order {
                OperandOrder::VectorFirst => (*value, number),
                OperandOrder::ScalarFirst => (number, *value),
            };
            *value = operator.apply(left, right, *value, compare);
        }

        if operator.drops_name() || compare == ComparisonMode::Bool {
            series.labels = series.labels.without_name();
        }
    }
    vector
}

/// Which operand is the vector.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OperandOrder {
    /// `vector op scalar`
    VectorFirst,
    /// `scalar op vector`
    ScalarFirst,
}

/// Combines the series of two vectors that are in the same match group.
///
/// # Errors
/// A match group has several series where only one is allowed.
pub(crate) fn vectors(
    operator: BinaryOperator,
    left: &Vector,
    right: &Vector,
    modifier: Option<&BinModifier>,
    meter: &WorkMeter<'_>,
) -> Result<Vector, QueryError> {
    let matching = VectorMatching::new(operator, modifier);

    // `group_right` is `group_left` with the sides swapped; the rest only knows a "many" and a "one" side.
    let swapped = matching.is_swapped();
    let (many, one) = if swapped { (right, left) } else { (left, right) };
    let mut groups: HashMap<SeriesLabels, Vec<&StepSeries>> = HashMap::new();
    for series in one {
        groups.entry(matching.signature(&series.labels)).or_default().push(series);
    }

    // Two series of the "one" side at the same step are an error even if nothing matches them, as long as
    // both sides have a sample at that step.
    let live = live_steps(many);
    for (signature, group) in groups.iter().filter(|(_, group)| 1 < group.len()) {
        meter.spend(group.len() * live.len())?;
        check_one_side(group, &live, signature, if swapped { "left" } else { "right" })?;
    }

    let mut results = MatchedSeries::default();
    let mut matched_steps: HashMap<SeriesLabels, Vec<bool>> = HashMap::new();
    for series in many {
        let signature = matching.signature(&series.labels);

        // The group may have several series: the check above leaves those that take turns over time.
        let Some(group) = groups.get(&signature) else { continue };
        for other in group {
            meter.spend(series.values.len())?;
            let values = matching.values(series, other);

            // The two may never have a sample at the same step, or a comparison may have filtered out all.
            if values.iter().copied().all(is_absent) {
                continue;
            }

            // Without a group modifier, each match group may yield only one sample at a step.
            if matches!(matching.cardinality, Cardinality::OneToOne) {
                let matched = matched_steps.entry(signature.clone());
                claim_steps(matched.or_insert_with(|| vec![false; values.len()]), &values)?;
            }

            let labels = matching.result_labels(&series.labels, &other.labels);
            meter.memory.charge(labels.bytes() + size_of_val(&values[..]))?;
            results.add(
                labels,
                values,
                "multiple matches for labels: grouping labels must ensure unique matches",
            )?;
        }
    }
    Ok(results.vector)
}

/// Computes `and`, `or` or `unless`.
///
/// # Errors
/// The token is none of them, or `or` yields two samples with the same labels at one step.
pub(crate) fn sets(
    token: TokenId,
    left: Vector,
    right: Vector,
    modifier: Option<&BinModifier>,
) -> Result<Vector, QueryError> {
    // Only the match groups are needed, so any operator will do.
    let matching = VectorMatching::new(BinaryOperator::Equal, modifier);
    let steps = left.iter().chain(&right).map(|series| series.values.len()).max().unwrap_or(0);

    // All three filter one side by the presence of the other. `a or b` is `a` together with `b unless a`.
    let (mask, mut filtered) = if token == T_LOR { (left, right) } else { (right, left) };
    let mut present: HashMap<SeriesLabels, Vec<bool>> = HashMap::new();
    for series in &mask {
        let seen =
            present.entry(matching.signature(&series.labels)).or_insert_with(|| vec![false; steps]);
        for (seen, value) in seen.iter_mut().zip(&series.values) {
            *seen |= !is_absent(*value);
        }
    }

    let keeps_matches = match token {
        T_LAND => true,
        T_LOR | T_LUNLESS => false,
        _ => return Err(QueryError::Unsupported(format!("binary operator {token}"))),
    };
    for series in &mut filtered {
        let seen = present.get(&matching.signature(&series.labels));
        for (index, value) in series.values.iter_mut().enumerate() {
            let seen = seen.and_then(|seen| seen.get(index)).copied().unwrap_or(false);
            if seen != keeps_matches {
                *value = ABSENT;
            }
        }
    }

    if token != T_LOR {
        return Ok(drop_empty(filtered));
    }

    // The right side may fill the gaps of a left series with the same labels; the two become one series.
    let mut results = MatchedSeries::default();
    for series in mask.into_iter().chain(drop_empty(filtered)) {
        results.add(series.labels, series.values, DUPLICATE_LABELS)?;
    }
    Ok(results.vector)
}

/// Merges series with equal labels, which dropping or changing labels can produce.
///
/// # Errors
/// Two of them have a sample at the same step.
pub(crate) fn merge_equal_labels(vector: Vector) -> Result<Vector, QueryError> {
    let mut results = MatchedSeries::default();
    for series in vector {
        results.add(series.labels, series.values, DUPLICATE_LABELS)?;
    }
    Ok(results.vector)
}

/// Prometheus' wording for this error.
pub(crate) const DUPLICATE_LABELS: &str = "vector cannot contain metrics with the same labelset";

/// Collects series, and merges those with equal labels. The index holds no copy of the labels.
#[derive(Default)]
struct MatchedSeries {
    vector: Vector,
    /// Indices into `vector`, by the hash of a series' labels and of the number of collisions before it.
    indices: HashMap<u64, usize>,
    hasher: RandomState,
}

/// The modifiers of an operator between two vectors.
pub(crate) struct VectorMatching<'a> {
    operator: BinaryOperator,
    compare: ComparisonMode,
    cardinality: Cardinality,
    /// Whether `names` come from `on (..)`; otherwise they come from `ignoring (..)`.
    is_on: bool,
    names: &'a [String],
    /// The labels of `group_left (..)` or `group_right (..)`, which are copied from the "one" side.
    include: &'a [String],
}

#[derive(Debug)]
enum Cardinality {
    OneToOne,
    ManyToOne,
    OneToMany,
}

impl MatchedSeries {
    /// Returns the index of the series with these labels, or reserves the next index for it.
    fn index_of(&mut self, labels: &SeriesLabels) -> usize {
        // If a hash is taken by other labels, hashing again with the next count finds another slot.
        for collisions in 0_u64.. {
            let hash = self.hasher.hash_one((labels, collisions));
            let index = *self.indices.entry(hash).or_insert(self.vector.len());
            if self.vector.get(index).is_none_or(|known| known.labels == *labels) {
                return index;
            }
        }
        self.vector.len()
    }

    fn add(
        &mut self,
        labels: SeriesLabels,
        values: Vec<f64>,
        error_text: &str,
    ) -> Result<(), QueryError> {
        let index = self.index_of(&labels);
        let Some(known) = self.vector.get_mut(index) else {
            self.vector.push(StepSeries { labels, values });
            return Ok(());
        };

        for (slot, value) in known.values.iter_mut().zip(values) {
            if is_absent(value) {
                continue;
            }
            if !is_absent(*slot) {
                return Err(QueryError::Execution(format!("{error_text}: {}", known.labels)));
            }
            *slot = value;
        }
        Ok(())
    }
}

impl<'a> VectorMatching<'a> {
    pub(crate) fn new(operator: BinaryOperator, modifier: Option<&'a BinModifier>) -> Self {
        let (on, names): (bool, &[String]) = match modifier.and_then(|m| m.matching.as_ref()) {
            Some(LabelModifier::Include(names)) => (true, &names.labels),
            Some(LabelModifier::Exclude(names)) => (false, &names.labels),
            None => (false, &[]),
        };
        let (cardinality, include): (_, &[String]) = match modifier.map(|m| &m.card) {
            Some(VectorMatchCardinality::ManyToOne(include)) => {
                (Cardinality::ManyToOne, &include.labels)
            }
            Some(VectorMatchCardinality::OneToMany(include)) => {
                (Cardinality::OneToMany, &include.labels)
            }
            _ => (Cardinality::OneToOne, &[]),
        };

        let bool_asked = modifier.is_some_and(|modifier| modifier.return_bool);
        let compare = if bool_asked { ComparisonMode::Bool } else { ComparisonMode::Filter };
        Self { operator, compare, cardinality, is_on: on, names, include }
    }

    pub(crate) fn signature(&self, labels: &SeriesLabels) -> SeriesLabels {
        if self.is_on { labels.only(self.names) } else { labels.without(self.names) }
    }

    /// Returns whether the "many" side is the right one.
    pub(crate) fn is_swapped(&self) -> bool {
        matches!(self.cardinality, Cardinality::OneToMany)
    }

    /// Describes all that decides match groups and the labels of results, apart from the metric name.
    pub(crate) fn label_rules(&self) -> String {
        format!("{:?}", (&self.cardinality, self.is_on, self.names, self.include))
    }

    /// Returns whether results have the metric name of the "many" side.
    pub(crate) fn keeps_name(&self) -> bool {
        let named = SeriesLabels::from_pairs([(NAME.to_owned(), "any".to_owned())]);
        self.result_labels(&named, &SeriesLabels::default()) == named
    }

    fn values(&self, many: &StepSeries, one: &StepSeries) -> Vec<f64> {
        many.values.iter().zip(&one.values).map(|(&many, &one)| self.value(many, one)).collect()
    }

    pub(crate) fn value(&self, many: f64, one: f64) -> f64 {
        let (left, right) = if self.is_swapped() { (one, many) } else { (many, one) };
        if is_absent(left) || is_absent(right) {
            return ABSENT;
        }
        self.operator.apply(left, right, left, self.compare)
    }

    pub(crate) fn result_labels(&self, many: &SeriesLabels, one: &SeriesLabels) -> SeriesLabels {
        let mut labels = many.clone();
        if self.operator.drops_name() {
            labels.set(NAME, String::new());
        }

        // A one-to-one result keeps only the labels that it was matched on.
        if matches!(self.cardinality, Cardinality::OneToOne) {
            if self.is_on {
                labels = labels.only(self.names);
            } else {
                for name in self.names {
                    labels.set(name, String::new());
                }
            }
        }

        // A label that the "one" side lacks reads as empty, and so is removed from the result.
        for name in self.include {
            labels.set(name, one.value(name).to_owned());
        }

        // This comes last because the included labels may have brought a metric name back.
        if self.compare == ComparisonMode::Bool {
            labels.set(NAME, String::new());
        }
        labels
    }
}

/// Marks the steps at which `values` has a sample, and refuses a step that is marked already.
fn claim_steps(claimed: &mut [bool], values: &[f64]) -> Result<(), QueryError> {
    for (claimed, value) in claimed.iter_mut().zip(values) {
        if !is_absent(*value) && std::mem::replace(claimed, true) {
            return Err(QueryError::Execution(
                "multiple matches for labels: many-to-one matching must be explicit \
                 (group_left/group_right)"
                    .to_owned(),
            ));
        }
    }
    Ok(())
}

/// Returns for each step whether any series has a sample there.
fn live_steps(vector: &Vector) -> Vec<bool> {
    let steps = vector.first().map_or(0, |series| series.values.len());
    let mut live = vec![false; steps];
    for series in vector {
        for (live, value) in live.iter_mut().zip(&series.values) {
            *live |= !is_absent(*value);
        }
    }
    live
}

/// Refuses a match group of the "one" side that has two samples at a live step.
fn check_one_side(
    group: &[&StepSeries],
    live: &[bool],
    signature: &SeriesLabels,
    side: &str,
) -> Result<(), QueryError> {
    for (step, _) in live.iter().enumerate().filter(|(_, live)| **live) {
        let here = |series: &&&StepSeries| series.values.get(step).is_some_and(|v| !is_absent(*v));
        let mut present = group.iter().filter(here);
        if let (Some(first), Some(second)) = (present.next(), present.next()) {
            return Err(QueryError::Execution(format!(
                "found duplicate series for the match group {signature} on the {side} hand-side of \
                 the operation: [{}, {}]; many-to-many matching not allowed: matching labels must \
                 be unique on one side",
                first.labels, second.labels
            )));
        }
    }
    Ok(())
}
