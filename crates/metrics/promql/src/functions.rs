//! Functions of instant vectors and scalars: maths, dates, labels, sorting, histograms. Those that take a
//! range vector are in [`crate::range_functions`].
//!
//! To add one, add an entry to [`FUNCTIONS`]; no other file knows any of them by name. An entry gives the
//! name, whether the result keeps the metric name, and how it is computed from a [`FunctionCall`]. The parser
//! has checked the number and the types of the arguments. If promql-parser does not know the function,
//! give its [`InstantFunction::signature`] too: `InstantFunction { signature: Some(..), ..entry(..) }`.

use crate::call_arguments::FunctionCall;
use crate::error::QueryError;
use crate::histogram;
use crate::info::info;
use crate::label_order::sort_by_label;
use crate::native_histograms::{self as native, HistogramOperand};
use crate::operators::{LabelReplacement, sort_by_value};
use crate::reduce::StepReducer;
use crate::series_labels::NAME;
use crate::step_values::{ABSENT, is_absent};
use crate::value::{ExpressionValue, SeriesLabels, StepSeries, map_samples};
use MetricName::{Dropped, Kept};
use promql_parser::parser::Expr;
use promql_parser::parser::value::ValueType;
use std::cmp::Ordering;
use std::f64::consts::PI;
use strobe_store::compile_pattern;

/// Every function that takes no range vector, in alphabetical order.
pub(crate) const FUNCTIONS: &[InstantFunction] = &[
    per_sample("abs", |call| call.map(f64::abs)),
    entry("absent", Dropped, absent),
    per_sample("acos", |call| call.map(f64::acos)),
    per_sample("acosh", |call| call.map(f64::acosh)),
    per_sample("asin", |call| call.map(f64::asin)),
    per_sample("asinh", |call| call.map(f64::asinh)),
    per_sample("atan", |call| call.map(f64::atan)),
    per_sample("atanh", |call| call.map(f64::atanh)),
    per_sample("ceil", |call| call.map(f64::ceil)),
    per_sample("clamp", |call| call.map_with(clamp)),
    per_sample("clamp_max", |call| call.map_with(clamp_max)),
    per_sample("clamp_min", |call| call.map_with(clamp_min)),
    per_sample("cos", |call| call.map(f64::cos)),
    per_sample("cosh", |call| call.map(f64::cosh)),
    entry("day_of_month", Dropped, |call| call.map_date(|date| date.day_of_month)),
    entry("day_of_week", Dropped, |call| call.map_date(|date| date.day_of_week)),
    entry("day_of_year", Dropped, |call| call.map_date(|date| date.day_of_year)),
    entry("days_in_month", Dropped, |call| call.map_date(|date| date.days_in_month)),
    per_sample("deg", |call| call.map(|radians| radians * 180.0 / PI)),
    per_sample("exp", |call| call.map(f64::exp)),
    per_sample("floor", |call| call.map(f64::floor)),
    entry("histogram_avg", Dropped, |call| call.map_native(|it| it.sum / it.count)),
    entry("histogram_count", Dropped, |call| call.map_native(|it| it.count)),
    entry("histogram_fraction", Dropped, histogram_fraction),
    InstantFunction {
        shape: FunctionShape::BucketQuantile,
        ..entry("histogram_quantile", Dropped, histogram_quantile)
    },
    entry("histogram_stddev", Dropped, |call| call.map_native(|it| native::variance(it).sqrt())),
    entry("histogram_stdvar", Dropped, |call| call.map_native(native::variance)),
    entry("histogram_sum", Dropped, |call| call.map_native(|it| it.sum)),
    entry("hour", Dropped, |call| call.map_date(|date| date.hour)),
    entry("info", Kept, info),
    entry("label_join", Kept, label_join),
    entry("label_replace", Kept, label_replace),
    per_sample("ln", |call| call.map(f64::ln)),
    per_sample("log10", |call| call.map(f64::log10)),
    per_sample("log2", |call| call.map(f64::log2)),
    entry("minute", Dropped, |call| call.map_date(|date| date.minute)),
    entry("month", Dropped, |call| call.map_date(|date| date.month)),
    entry("pi", Dropped, |call| Ok(ExpressionValue::Scalar(vec![PI; call.steps.count]))),
    per_sample("rad", |call| call.map(|degrees| degrees * PI / 180.0)),
    per_sample("round", round),
    entry("scalar", Dropped, scalar),
    per_sample("sgn", |call| call.map(sgn)),
    per_sample("sin", |call| call.map(f64::sin)),
    per_sample("sinh", |call| call.map(f64::sinh)),
    entry("sort", Kept, |call| sort(call, f64::total_cmp)),
    entry("sort_by_label", Kept, |call| sort_by_label(call, |order| order)),
    entry("sort_by_label_desc", Kept, |call| sort_by_label(call, Ordering::reverse)),
    entry("sort_desc", Kept, |call| sort(call, |a, b| b.total_cmp(a))),
    per_sample("sqrt", |call| call.map(f64::sqrt)),
    per_sample("tan", |call| call.map(f64::tan)),
    per_sample("tanh", |call| call.map(f64::tanh)),
    entry("time", Dropped, |call| Ok(ExpressionValue::Scalar(call.steps.seconds()))),
    entry("timestamp", Dropped, timestamp),
    entry("vector", Dropped, vector),
    entry("year", Dropped, |call| call.map_date(|date| date.year)),
];

/// All there is to know about one function of instant vectors and scalars.
pub(crate) struct InstantFunction {
    pub(crate) name: &'static str,
    metric_name: MetricName,
    pub(crate) shape: FunctionShape,
    pub(crate) compute: fn(&FunctionCall<'_>) -> Result<ExpressionValue, QueryError>,
    /// Needed only if promql-parser does not know the function.
    pub(crate) signature: Option<FunctionSignature>,
}

/// How a function's series follow from those of its argument. Rules compute the first two without labels.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FunctionShape {
    /// Each sample of the first argument is mapped on its own, whatever its labels and its time.
    PerSample,
    BucketQuantile,
    Other,
}

/// The types that a function takes and returns.
#[derive(Clone, Copy)]
pub(crate) struct FunctionSignature {
    pub(crate) arguments: &'static [ValueType],
    pub(crate) result: ValueType,
}

/// What happens to the metric name of the series that a function returns.
#[derive(PartialEq, Eq)]
enum MetricName {
    Dropped,
    Kept,
}

const fn entry(
    name: &'static str,
    metric_name: MetricName,
    compute: fn(&FunctionCall<'_>) -> Result<ExpressionValue, QueryError>,
) -> InstantFunction {
    InstantFunction { name, metric_name, shape: FunctionShape::Other, compute, signature: None }
}

const fn per_sample(
    name: &'static str,
    compute: fn(&FunctionCall<'_>) -> Result<ExpressionValue, QueryError>,
) -> InstantFunction {
    InstantFunction { shape: FunctionShape::PerSample, ..entry(name, Dropped, compute) }
}

impl InstantFunction {
    pub(crate) fn named(name: &str) -> Option<&'static Self> {
        FUNCTIONS.iter().find(|function| function.name == name)
    }

    pub(crate) fn keeps_name(&self) -> bool {
        self.metric_name == Kept
    }
}

fn sgn(value: f64) -> f64 {
    // `f64::signum` would give 1 for zero.
    if value < 0.0 {
        -1.0
    } else if 0.0 < value {
        1.0
    } else {
        value
    }
}

/// `round(v, to_nearest = 1)`
fn round(call: &FunctionCall<'_>) -> Result<ExpressionValue, QueryError> {
    if call.argument_count() == 1 {
        call.map(|value| round_to(value, [1.0]))
    } else {
        call.map_with(round_to)
    }
}

fn round_to(value: f64, [nearest]: [f64; 1]) -> f64 {
    // Halves go up. The inverse is taken first, so that 0.1 and its like round cleanly.
    let inverse = 1.0 / nearest;
    (value * inverse + 0.5).floor() / inverse
}

fn clamp(value: f64, [min, max]: [f64; 2]) -> f64 {
    // PromQL defines the result as empty if the bounds are the wrong way round.
    if max < min { ABSENT } else { greater(min, lesser(max, value)) }
}

fn clamp_min(value: f64, [min]: [f64; 1]) -> f64 {
    greater(value, min)
}

fn clamp_max(value: f64, [max]: [f64; 1]) -> f64 {
    lesser(value, max)
}

/// `scalar(v)`: the sample of a step that has exactly one, and otherwise NaN.
fn scalar(call: &FunctionCall<'_>) -> Result<ExpressionValue, QueryError> {
    let mut by_step = vec![ABSENT; call.steps.count];
    for (step, value) in call.vector(0)?.iter().flat_map(|series| series.values.samples()) {
        by_step[step] = if is_absent(by_step[step]) { value } else { f64::NAN };
    }
    by_step.iter_mut().filter(|value| is_absent(**value)).for_each(|value| *value = f64::NAN);
    Ok(ExpressionValue::Scalar(by_step))
}

fn vector(call: &FunctionCall<'_>) -> Result<ExpressionValue, QueryError> {
    let series = StepSeries { labels: SeriesLabels::default(), values: call.scalar(0)?.into() };
    Ok(ExpressionValue::Vector(vec![series]))
}

fn absent(call: &FunctionCall<'_>) -> Result<ExpressionValue, QueryError> {
    let vector = crate::absent::absent(&call.vector(0)?, call.argument(0)?, call.steps.count)?;
    Ok(ExpressionValue::Vector(vector))
}

fn timestamp(call: &FunctionCall<'_>) -> Result<ExpressionValue, QueryError> {
    // Only a stored sample has a time of its own. A computed one has the time of its step.
    let vector = if let Expr::VectorSelector(selector) = call.argument(0)? {
        call.evaluation.read_leaf(selector, call.steps, StepReducer::NewestTime)?
    } else {
        let seconds = call.steps.seconds();
        map_samples(call.vector(0)?, |_, step| seconds.get(step).copied().unwrap_or(ABSENT))
    };
    Ok(ExpressionValue::Vector(vector))
}

/// Sorts series by value. NaN comes last in either direction.
fn sort(
    call: &FunctionCall<'_>,
    compare: impl Fn(&f64, &f64) -> Ordering,
) -> Result<ExpressionValue, QueryError> {
    let mut vector = call.vector(0)?;
    sort_by_value(&mut vector, compare);
    Ok(ExpressionValue::Vector(vector))
}

/// `histogram_quantile(φ, v)`
fn histogram_quantile(call: &FunctionCall<'_>) -> Result<ExpressionValue, QueryError> {
    let phi = call.scalar(0)?;
    call.evaluation.annotate_quantile(&phi);
    let HistogramOperand { mut computed, floats: buckets } =
        call.histograms(1, |it, step| native::quantile(it, phi[step]))?;

    call.evaluation.annotate_buckets(&buckets);
    let quantiles = histogram::quantiles(&phi, &buckets);
    if quantiles.is_falling {
        call.evaluation.notes.add(crate::RemarkKind::Info, "histogram_quantile: some buckets have lower counts than the buckets below them, so the \
             higher count was used. Were histograms with different bounds summed?",
        );
    }
    computed.extend(quantiles.vector);
    Ok(ExpressionValue::Vector(computed))
}

/// `histogram_fraction(lower, upper, v)`
fn histogram_fraction(call: &FunctionCall<'_>) -> Result<ExpressionValue, QueryError> {
    let ranges = Vec::from_iter(
        call.scalar(0)?.into_iter().zip(call.scalar(1)?).map(|(lower, upper)| lower..upper),
    );
    let HistogramOperand { mut computed, floats: buckets } =
        call.histograms(2, |it, step| native::fraction(it, &ranges[step]))?;

    call.evaluation.annotate_buckets(&buckets);
    computed.extend(histogram::fractions(&ranges, &buckets));
    Ok(ExpressionValue::Vector(computed))
}

/// `label_replace(v, destination, replacement, source, regex)`
fn label_replace(call: &FunctionCall<'_>) -> Result<ExpressionValue, QueryError> {
    let (destination, replacement) = (call.text(1)?, call.text(2)?);
    let (source, pattern) = (call.text(3)?, call.text(4)?);
    let mut vector = call.vector(0)?;

    let regex = compile_pattern(pattern).map_err(|why| {
        QueryError::Execution(format!("invalid regular expression in label_replace(): {why}"))
    })?;
    check_label_name(call, destination, "label_replace")?;

    let rewrite = LabelReplacement { destination, replacement, source, regex: &regex };
    call.evaluation.meter.announce(rewrite.added_bytes_max(&vector).saturating_mul(2))?;
    rewrite.apply(&mut vector);
    Ok(ExpressionValue::Vector(vector))
}

/// `label_join(v, destination, separator, source…)`
fn label_join(call: &FunctionCall<'_>) -> Result<ExpressionValue, QueryError> {
    let (destination, separator) = (call.text(1)?, call.text(2)?);
    let sources = (3..call.argument_count()).map(|index| call.text(index));
    let sources = sources.collect::<Result<Vec<_>, _>>()?;
    let mut vector = call.vector(0)?;

    if let Some(name) = sources.iter().find(|name| !call.evaluation.version.is_label_name(name)) {
        return Err(QueryError::Execution(format!(
            "invalid source label name in label_join(): {name}"
        )));
    }
    check_label_name(call, destination, "label_join")?;

    for series in &mut vector {
        let values: Vec<&str> = sources.iter().map(|name| series.labels.value(name)).collect();
        let bytes: usize = values.iter().map(|value| value.len() + separator.len()).sum();
        // The label is a copy of the joined text.
        call.evaluation.meter.announce(bytes.saturating_mul(2))?;
        let joined = values.join(separator);
        series.labels.set(destination, joined);
    }
    Ok(ExpressionValue::Vector(vector))
}

fn check_label_name(call: &FunctionCall<'_>, name: &str, function: &str) -> Result<(), QueryError> {
    if call.evaluation.version.is_label_name(name) || name == NAME {
        return Ok(());
    }
    Err(QueryError::Execution(format!("invalid destination label name in {function}(): {name}")))
}

/// Returns the greater number, or NaN if either is NaN (unlike `f64::max`).
fn greater(a: f64, b: f64) -> f64 {
    if a.is_nan() || b.is_nan() { f64::NAN } else { a.max(b) }
}

fn lesser(a: f64, b: f64) -> f64 {
    if a.is_nan() || b.is_nan() { f64::NAN } else { a.min(b) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounding_and_clamping() {
        let check = |got: f64, wanted: f64| {
            let same = got.to_bits() == wanted.to_bits() || (got - wanted).abs() < 1e-15;
            assert!(same, "{got}, not {wanted}");
        };
        check(round_to(2.5, [1.0]), 3.0);
        check(round_to(-2.5, [1.0]), -2.0);
        check(round_to(0.26, [0.1]), 0.3);
        check(clamp(5.0, [1.0, 3.0]), 3.0);
        check(clamp(5.0, [3.0, 1.0]), ABSENT);
        check(sgn(-3.0), -1.0);
        assert!(clamp_min(f64::NAN, [1.0]).is_nan());
    }
}
