//! Binary operators: arithmetic, comparison, and the set operators, over whole columns.
//!
//! Which series can match depends on their labels alone, and is worked out once. Which of them do match is
//! decided step by step, because a series may be absent at a step where another of the same match group is
//! present.

use crate::deadline::WorkMeter;
use crate::error::QueryError;
use crate::memory::HeldBytes;
use crate::series_labels::NAME;
use crate::step_values::{ABSENT, StepValues, is_absent, spanning};
use crate::value::{SeriesLabels, StepSeries, Vector, drop_empty};
use foldhash::fast::RandomState;
use foldhash::{HashMap, HashMapExt};
use promql_parser::parser::token::{
    T_ADD, T_ATAN2, T_DIV, T_EQLC, T_GTE, T_GTR, T_LAND, T_LOR, T_LSS, T_LTE, T_LUNLESS, T_MOD,
    T_MUL, T_NEQ, T_POW, T_SUB, TokenId,
};
use promql_parser::parser::{BinModifier, LabelModifier, VectorMatchCardinality};
use std::hash::BuildHasher;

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
        for (step, value) in series.values.samples_mut() {
            let number = scalar[step];
            let (left, right) = match order {
                OperandOrder::VectorFirst => (*value, number),
                OperandOrder::ScalarFirst => (number, *value),
            };
            *value = operator.apply(left, right, *value, compare);
        }

        if operator.drops_name() || compare == ComparisonMode::Bool {
            series.labels.set(NAME, String::new());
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
    matched(&VectorMatching::new(operator, modifier), left, right, meter)
}

/// Like [`vectors`].
pub(crate) fn matched(
    matching: &VectorMatching<'_>,
    left: &Vector,
    right: &Vector,
    meter: &WorkMeter<'_>,
) -> Result<Vector, QueryError> {
    // `group_right` is `group_left` with the sides swapped; the rest only knows a "many" and a "one" side.
    let swapped = matching.is_swapped();
    let (many, one) = if swapped { (right, left) } else { (left, right) };
    let mut groups: HashMap<SeriesLabels, Vec<&StepSeries>> = HashMap::new();
    for series in one {
        groups.entry(matching.signature(&series.labels)).or_default().push(series);
    }

    // Two series of the "one" side at the same step are an error even if nothing matches them, as long as
    // both sides have a sample at that step.
    let mut live = None;
    for (signature, group) in
        groups.iter().filter(|(_, group)| 1 < group.len() && !meter.tolerates_duplicates)
    {
        let live = live.get_or_insert_with(|| live_steps(many));
        meter.spend(group.iter().map(|series| series.values.stored.len()).sum())?;
        check_one_side(group, live, signature, if swapped { "left" } else { "right" })?;
    }

    let mut member_counts: HashMap<SeriesLabels, usize> = HashMap::new();
    if matches!(matching.cardinality, Cardinality::OneToOne) && !meter.tolerates_duplicates {
        for series in many {
            *member_counts.entry(matching.signature(&series.labels)).or_default() += 1;
        }
    }

    let mut results = MatchedSeries::new(meter);
    let mut matched_steps: HashMap<SeriesLabels, StepValues> = HashMap::new();
    for series in many {
        let signature = matching.signature(&series.labels);

        // The group may have several series: the check above leaves those that take turns over time.
        let Some(group) = groups.get(&signature) else { continue };
        meter.spend(group.len())?;
        for other in group {
            let Some(values) = matching.values(&series.values, &other.values) else { continue };
            meter.spend(values.stored.len())?;

            // The two may never have a sample at the same step, or a comparison may have filtered out all.
            if !values.has_samples() {
                continue;
            }

            // Without a group modifier, each match group may yield only one sample at a step.
            if member_counts.get(&signature).is_some_and(|count| *count > 1)
                && results
                    .merger
                    .merge(matched_steps.entry(signature.clone()).or_default(), &values)?
            {
                return Err(QueryError::Execution(IMPLICIT_GROUP.to_owned()));
            }

            let labels = matching.result_labels(&series.labels, &other.labels);
            meter.memory.charge(labels.bytes() + values.bytes())?;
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
    meter: &WorkMeter<'_>,
) -> Result<Vector, QueryError> {
    // Only the match groups are needed, so any operator will do.
    let matching = VectorMatching::new(BinaryOperator::Equal, modifier);

    // All three filter one side by the presence of the other. `a or b` is `a` together with `b unless a`.
    let (mask, mut filtered) = if token == T_LOR { (left, right) } else { (right, left) };
    let mut present: HashMap<SeriesLabels, StepValues> = HashMap::new();
    let mut merger = ValueMerger::new(meter);
    for series in &mask {
        merger.merge(
            present.entry(matching.signature(&series.labels)).or_default(),
            &series.values,
        )?;
    }

    let keeps_matches = match token {
        T_LAND => true,
        T_LOR | T_LUNLESS => false,
        _ => return Err(QueryError::Unsupported(format!("binary operator {token}"))),
    };
    for series in &mut filtered {
        let seen = present.get(&matching.signature(&series.labels));
        for (step, value) in series.values.samples_mut() {
            if seen.is_some_and(|seen| !is_absent(seen.at(step))) != keeps_matches {
                *value = ABSENT;
            }
        }
    }

    if token != T_LOR {
        return Ok(drop_empty(filtered));
    }

    // The right side may fill the gaps of a left series with the same labels; the two become one series.
    let mut results = MatchedSeries::new(meter);
    for series in mask.into_iter().chain(drop_empty(filtered)) {
        results.add(series.labels, series.values, DUPLICATE_LABELS)?;
    }
    Ok(results.vector)
}

/// Merges series with equal labels, which dropping or changing labels can produce.
///
/// # Errors
/// Two of them have a sample at the same step.
pub(crate) fn merge_equal_labels(
    vector: Vector,
    meter: &WorkMeter<'_>,
) -> Result<Vector, QueryError> {
    let mut results = MatchedSeries::new(meter);
    for series in vector {
        results.add(series.labels, series.values, DUPLICATE_LABELS)?;
    }
    Ok(results.vector)
}

/// Prometheus' wording for this error.
pub(crate) const DUPLICATE_LABELS: &str = "vector cannot contain metrics with the same labelset";

/// Collects series, and merges those with equal labels. The index holds no copy of the labels.
struct MatchedSeries<'a> {
    merger: ValueMerger<'a>,
    vector: Vector,
    /// Indices into `vector`, by the hash of a series' labels and of the number of collisions before it.
    indices: HashMap<u64, usize>,
    hasher: RandomState,
}

/// Bounds what merging adds: two short series that lie far apart also get all the steps between them.
struct ValueMerger<'a> {
    meter: &'a WorkMeter<'a>,
    gap_count: usize,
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
    /// Takes the operator's place for a left and a right sample.
    compute: Option<&'a dyn Fn(f64, f64) -> f64>,
}

#[derive(Debug)]
enum Cardinality {
    OneToOne,
    ManyToOne,
    OneToMany,
}

impl<'a> ValueMerger<'a> {
    fn new(meter: &'a WorkMeter<'a>) -> Self {
        Self { meter, gap_count: 0 }
    }

    /// Like [`StepValues::merge`].
    fn merge(&mut self, known: &mut StepValues, other: &StepValues) -> Result<bool, QueryError> {
        let length = spanning([known.steps(), other.steps()]).len();
        self.gap_count += length.saturating_sub(known.stored.len() + other.stored.len());
        self.meter.check_vector_size(self.gap_count)?;
        Ok(known.merge(other))
    }
}

impl<'a> MatchedSeries<'a> {
    fn new(meter: &'a WorkMeter<'a>) -> Self {
        Self {
            merger: ValueMerger::new(meter),
            vector: Vector::new(),
            indices: HashMap::new(),
            hasher: RandomState::default(),
        }
    }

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
        values: StepValues,
        error_text: &str,
    ) -> Result<(), QueryError> {
        let index = self.index_of(&labels);
        let Some(known) = self.vector.get_mut(index) else {
            self.vector.push(StepSeries { labels, values });
            return Ok(());
        };

        if self.merger.merge(&mut known.values, &values)? && !self.merger.meter.tolerates_duplicates
        {
            return Err(QueryError::Execution(format!("{error_text}: {}", known.labels)));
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
        Self { operator, compare, cardinality, is_on: on, names, include, compute: None }
    }

    /// Has `compute` combine the samples. The operator still decides the labels.
    pub(crate) fn computing(self, compute: &'a dyn Fn(f64, f64) -> f64) -> Self {
        Self { compute: Some(compute), ..self }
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

    /// Returns `None` if one of the two ends before the other begins.
    fn values(&self, many: &StepValues, one: &StepValues) -> Option<StepValues> {
        let steps = many.first_step.max(one.first_step)..many.steps().end.min(one.steps().end);
        if steps.is_empty() {
            return None;
        }

        // Joins and ratios get loops of their own, which compile to vector instructions.
        let columns = [many.within(&steps), one.within(&steps)];
        let stored = match self.operator {
            _ if self.compute.is_some() => map_pairs(columns, |many, one| self.value(many, one)),
            BinaryOperator::Mul => map_pairs(columns, |many, one| many * one),
            BinaryOperator::Div if !self.is_swapped() => map_pairs(columns, |many, one| many / one),
            _ => map_pairs(columns, |many, one| self.value(many, one)),
        };
        Some(StepValues { first_step: steps.start, stored })
    }

    pub(crate) fn value(&self, many: f64, one: f64) -> f64 {
        let (left, right) = if self.is_swapped() { (one, many) } else { (many, one) };
        if is_absent(left) || is_absent(right) {
            return ABSENT;
        }
        match self.compute {
            Some(compute) => compute(left, right),
            None => self.operator.apply(left, right, left, self.compare),
        }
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

/// Combines two columns at the steps where both have a sample.
fn map_pairs([first, second]: [&[f64]; 2], combine: impl Fn(f64, f64) -> f64) -> Vec<f64> {
    let values = first.iter().zip(second).map(|(&first, &second)| {
        let combined = combine(first, second);
        if is_absent(first) || is_absent(second) { ABSENT } else { combined }
    });
    values.collect()
}

/// Returns values that have a sample wherever any series has one.
fn live_steps(vector: &Vector) -> StepValues {
    let mut live = StepValues::default();
    for series in vector {
        live.merge(&series.values);
    }
    live
}

/// Refuses a match group of the "one" side that has two samples at a live step.
fn check_one_side(
    group: &[&StepSeries],
    live: &StepValues,
    signature: &SeriesLabels,
    side: &str,
) -> Result<(), QueryError> {
    let mut seen = StepValues::default();
    for second in group {
        let is_taken = |step: usize| !is_absent(seen.at(step)) && !is_absent(live.at(step));
        if let Some((step, _)) = second.values.samples().find(|(step, _)| is_taken(*step))
            && let Some(first) = group.iter().find(|series| !is_absent(series.values.at(step)))
        {
            return Err(QueryError::Execution(format!(
                "found duplicate series for the match group {signature} on the {side} hand-side of \
                 the operation: [{}, {}]; many-to-many matching not allowed: matching labels must \
                 be unique on one side",
                first.labels, second.labels
            )));
        }
        seen.merge(&second.values);
    }
    Ok(())
}

const IMPLICIT_GROUP: &str =
    "multiple matches for labels: many-to-one matching must be explicit (group_left/group_right)";
