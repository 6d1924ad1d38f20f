//! Walks a metric query, and evaluates it over all steps at once.

use super::operators::{aggregation_token, binary_modifier, binary_token, grouping_modifier};
use super::range::RangeEvaluation;
use super::scan::{SampleRequest, range_aggregations};
use super::steps::StepRange;
use crate::cluster::gather::QueryRun;
use crate::error::LogQueryError;
use crate::limits::MemoryBudget;
use crate::response::{ResultPoint, ResultSeries};
use crate::syntax::ast::{
    BinaryExpr, Grouping, LabelReplace, MetricExpr, RangeAggregation, RangeFunction,
    VectorAggregation, VectorFunction,
};
use strobe_promql::operators::{
    ExpressionValue, LabelReplacement, StepSeries, VectorOperators, sort_by_value,
};
use strobe_promql::{QueryError, SeriesLabels};
use strobe_store::compile_pattern;
use strobe_wire::logs::LogLabel;

/// One metric query being evaluated. Its methods take what is left of the memory while they run.
struct MetricEvaluation<'a, 'r> {
    run: &'a mut QueryRun<'r>,
    query: &'a str,
    root: &'a MetricExpr,
    steps: StepRange,
    /// Whether an operator has put the series into an order of its own.
    is_ordered: bool,
}

/// Evaluates `root`, which is the parsed `query`. A scalar becomes a series without labels.
pub(crate) fn evaluate(
    run: &mut QueryRun<'_>,
    query: &str,
    root: &MetricExpr,
    steps: StepRange,
) -> Result<Vec<ResultSeries>, LogQueryError> {
    let limits = run.engine.limits;
    let mut evaluation = MetricEvaluation { run, query, root, steps, is_ordered: false };
    let mut vector = evaluation.vector(root, limits.memory())?;
    if !evaluation.is_ordered {
        vector.sort_by(|a, b| a.labels.cmp(&b.labels));
    }

    let points = vector.iter().flat_map(|series| series.values.samples());
    limits.check_series(vector.len())?;
    limits.check_output(points.count() * POINT_BYTES_MIN)?;

    let to_result = |StepSeries { labels, values }| {
        let present = values.samples();
        ResultSeries {
            labels: labels.iter().map(|(name, value)| LogLabel::new(name, value)).collect(),
            points: present
                .map(|(it, value)| ResultPoint {
                    time_ns: steps.at(u32::try_from(it).unwrap_or(u32::MAX)),
                    value,
                })
                .collect(),
        }
    };
    Ok(vector.into_iter().map(to_result).collect())
}

impl MetricEvaluation<'_, '_> {
    fn value(
        &mut self,
        expr: &MetricExpr,
        budget: MemoryBudget,
    ) -> Result<ExpressionValue, LogQueryError> {
        self.run.engine.elapsed_ms()?;
        let is_result = std::ptr::eq(expr, self.root);
        Ok(ExpressionValue::Vector(match expr {
            MetricExpr::Number(number) => {
                return Ok(ExpressionValue::Scalar(vec![*number; self.steps.len()]));
            }
            MetricExpr::Binary(binary) => return self.binary(binary, budget),
            MetricExpr::Vector(number) => unlabelled(vec![*number; self.steps.len()]),
            MetricExpr::Range(range) => self.range(range, None, is_result, budget)?,
            MetricExpr::Aggregation(aggregation) => {
                self.aggregate(aggregation, is_result, budget)?
            }
            MetricExpr::LabelReplace(replace) => {
                VectorOperators::merge_equal_labels(self.replace_label(replace, budget)?)?
            }
        }))
    }

    fn vector(
        &mut self,
        expr: &MetricExpr,
        budget: MemoryBudget,
    ) -> Result<Vec<StepSeries>, LogQueryError> {
        Ok(match self.value(expr, budget)? {
            ExpressionValue::Vector(vector) => vector,
            ExpressionValue::Scalar(values) => unlabelled(values),
            ExpressionValue::Text(_) => Vec::new(),
        })
    }

    fn range(
        &mut self,
        range: &RangeAggregation,
        grouping: Option<Grouping>,
        is_result: bool,
        budget: MemoryBudget,
    ) -> Result<Vec<StepSeries>, LogQueryError> {
        let index = range_aggregations(self.root).iter().position(|it| std::ptr::eq(*it, range));
        let index = index.expect("the range aggregation is part of the query");
        let query = self.query.to_owned();
        let request = SampleRequest { query, index, grouping, steps: self.steps, is_result };
        RangeEvaluation { run: self.run, range, request, budget }.evaluate()
    }

    fn aggregate(
        &mut self,
        aggregation: &VectorAggregation,
        is_result: bool,
        mut budget: MemoryBudget,
    ) -> Result<Vec<StepSeries>, LogQueryError> {
        let VectorAggregation { function, parameter, grouping, inner } = aggregation;
        let mut vector = match inner {
            MetricExpr::Range(range) if can_group_samples(*function, range) => {
                self.range(range, Some(grouping.clone().unwrap_or_default()), is_result, budget)?
            }
            MetricExpr::LabelReplace(replace)
                if parameter.is_none() && aggregation_token(*function).is_some() =>
            {
                self.replace_label(replace, budget)?
            }
            _ => self.vector(inner, budget)?,
        };

        let Some(token) = aggregation_token(*function) else {
            match function {
                VectorFunction::SortDesc => sort_by_value(&mut vector, |a, b| b.total_cmp(a)),
                _ => sort_by_value(&mut vector, f64::total_cmp),
            }
            self.is_ordered = true;
            return Ok(vector);
        };

        self.is_ordered = parameter.is_some();
        budget.charge(vector_bytes(&vector))?;
        let parameter = parameter.map_or(Vec::new(), |k| vec![f64::from(k); self.steps.len()]);
        let modifier = grouping.as_ref().map(grouping_modifier);
        self.operate(budget, |it| it.aggregate(token, vector, modifier.as_ref(), &parameter))
    }

    fn binary(
        &mut self,
        binary: &BinaryExpr,
        mut budget: MemoryBudget,
    ) -> Result<ExpressionValue, LogQueryError> {
        let left = self.value(&binary.left, budget)?;
        budget.charge(value_bytes(&left))?;
        let right = self.value(&binary.right, budget)?;
        budget.charge(value_bytes(&right))?;

        let token = binary_token(binary.operator);
        self.operate(budget, |it| it.combine(token, &binary_modifier(binary), [left, right]))
    }

    /// Several series may have the same labels afterwards. An aggregation takes them all.
    fn replace_label(
        &mut self,
        replace: &LabelReplace,
        mut budget: MemoryBudget,
    ) -> Result<Vec<StepSeries>, LogQueryError> {
        let LabelReplace { inner, destination, replacement, source, regex } = replace;
        let regex = compile_pattern(regex).map_err(|why| {
            LogQueryError::Invalid(format!("invalid regular expression in label_replace: {why}"))
        })?;
        let mut vector = match inner {
            MetricExpr::LabelReplace(replace) => self.replace_label(replace, budget)?,
            _ => self.vector(inner, budget)?,
        };

        let rewrite = LabelReplacement { destination, replacement, source, regex: &regex };
        budget.charge(vector_bytes(&vector) + rewrite.added_bytes_max(&vector))?;
        rewrite.apply(&mut vector);
        Ok(vector)
    }

    fn operate<T>(
        &self,
        budget: MemoryBudget,
        apply: impl FnOnce(&VectorOperators<'_>) -> Result<T, QueryError>,
    ) -> Result<T, LogQueryError> {
        let operators = VectorOperators::new(self.run.engine.deadline, budget.remaining);
        apply(&operators).map_err(|why| match why {
            QueryError::Limit { .. } => budget.exceeded(),
            other => other.into(),
        })
    }
}

/// Returns whether grouping the samples before the range aggregation leaves the result of `outer` as it is.
fn can_group_samples(outer: VectorFunction, range: &RangeAggregation) -> bool {
    use RangeFunction::{Bytes, BytesRate, Count, Max, Min, Rate, Sum};
    range.grouping.is_none()
        && matches!(
            (outer, range.function),
            (VectorFunction::Sum, Count | Rate | Bytes | BytesRate | Sum)
                | (VectorFunction::Max, Max)
                | (VectorFunction::Min, Min)
        )
}

fn unlabelled(values: Vec<f64>) -> Vec<StepSeries> {
    vec![StepSeries { labels: SeriesLabels::default(), values: values.into() }]
}

fn value_bytes(value: &ExpressionValue) -> usize {
    match value {
        ExpressionValue::Vector(vector) => vector_bytes(vector),
        ExpressionValue::Scalar(values) => size_of_val(&values[..]),
        ExpressionValue::Text(text) => text.len(),
    }
}

fn vector_bytes(vector: &[StepSeries]) -> usize {
    let bytes = |series: &StepSeries| {
        let labels = series.labels.iter().map(|it| size_of::<LogLabel>() + it.0.len() + it.1.len());
        size_of::<StepSeries>()
            + labels.sum::<usize>()
            + series.values.steps().len() * size_of::<f64>()
    };
    vector.iter().map(bytes).sum()
}

/// The size of a point in JSON, at least.
const POINT_BYTES_MIN: usize = r#"[1700000000,"1"],"#.len();
