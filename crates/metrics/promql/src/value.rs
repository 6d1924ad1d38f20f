//! What an expression evaluates to: whole columns of steps, not one step at a time.
//!
//! A [`Vector`] is a list of series, each with one `f64` for every step of its life. A step without a sample holds
//! [`ABSENT`], the bit pattern of a stale marker: arithmetic never makes it (it is a signalling
//! NaN, results are quiet ones), and stale samples never get this far.

use crate::series_labels::NAME;
pub(crate) use crate::series_labels::SeriesLabels;
use crate::step_values::{StepValues, is_absent};
use std::ops::Range;

/// The steps an expression is evaluated at.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct StepGrid {
    /// The time of the first step, in ms since 1970.
    pub start_ms: i64,
    /// The distance between steps; at least 1.
    pub step_ms: i64,
    pub count: usize,
}

/// One series over all steps.
#[derive(Clone, PartialEq, Debug)]
pub struct StepSeries {
    /// Its labels, `__name__` among them unless it was dropped.
    pub labels: SeriesLabels,
    pub values: StepValues,
}

/// Raw samples of one series.
#[derive(Clone, PartialEq, Debug)]
pub struct RawSeries {
    pub labels: SeriesLabels,
    /// Milliseconds since 1970, ascending.
    pub times: Vec<i64>,
    /// One value for each time.
    pub values: Vec<f64>,
}

/// One point of a result.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Sample {
    /// Milliseconds since 1970.
    pub at_ms: i64,
    pub value: f64,
}

/// Instant vectors over all steps.
pub(crate) type Vector = Vec<StepSeries>;

/// Series with equal labels keep their order.
pub(crate) fn sort_by_labels(vector: &mut [StepSeries]) {
    vector.sort_by(|a, b| a.labels.cmp(&b.labels));
}

/// A value of one of PromQL's types; range vectors exist only as arguments and as final results.
#[derive(Clone, PartialEq, Debug)]
pub enum ExpressionValue {
    /// One number a step.
    Scalar(Vec<f64>),
    /// Any number of series.
    Vector(Vector),
    /// A string literal.
    Text(String),
}

/// Formats a number as Prometheus does in labels: in the shortest form, never with an exponent.
#[must_use]
pub fn number(value: f64) -> String {
    if value.is_nan() {
        "NaN".to_owned()
    } else if value == f64::INFINITY {
        "+Inf".to_owned()
    } else if value == f64::NEG_INFINITY {
        "-Inf".to_owned()
    } else {
        format!("{value}")
    }
}

/// Returns whether `name` is a valid label name.
#[must_use]
pub(crate) fn is_label_name(name: &str) -> bool {
    let mut letters = name.chars();
    letters.next().is_some_and(|first| first.is_ascii_alphabetic() || first == '_')
        && letters.all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}

/// Removes the series that have no sample at any step.
#[must_use]
pub(crate) fn drop_empty(mut vector: Vector) -> Vector {
    vector.retain(|series| series.values.has_samples());
    vector
}

/// Removes the metric name from every series, which can leave two with equal labels.
#[must_use]
pub(crate) fn drop_names(mut vector: Vector) -> Vector {
    for series in &mut vector {
        series.labels.set(NAME, String::new());
    }
    vector
}

/// Replaces every sample by `function(value, step index)`. A result of [`ABSENT`] removes the sample.
#[must_use]
pub(crate) fn map_samples(mut vector: Vector, function: impl Fn(f64, usize) -> f64) -> Vector {
    for series in &mut vector {
        for (step, value) in series.values.samples_mut() {
            *value = function(*value, step);
        }
    }
    drop_empty(vector)
}

pub(crate) fn value_count(vector: &[StepSeries]) -> usize {
    vector.iter().map(|series| series.values.stored.len()).sum()
}

impl StepSeries {
    /// Lists the samples with their times.
    pub(crate) fn into_points(self, steps: StepGrid) -> RawSeries {
        // Counting first gives exact capacities; a growing vector could take more memory than was charged.
        let count = self.values.samples().count();
        let mut times = Vec::with_capacity(count);
        times.extend(self.values.samples().map(|(step, _)| steps.at(step)));

        let mut values = self.values.stored;
        if count < values.len() {
            values.retain(|value| !is_absent(*value));
            values.shrink_to_fit();
        }
        RawSeries { labels: self.labels, times, values }
    }
}

impl ExpressionValue {
    /// Returns how many values it holds.
    #[must_use]
    pub(crate) fn size(&self) -> usize {
        match self {
            Self::Scalar(values) => values.len(),
            Self::Vector(vector) => value_count(vector),
            Self::Text(_) => 1,
        }
    }
}

impl StepGrid {
    /// Returns the grid of an instant query: a single step.
    #[must_use]
    pub(crate) fn once(at_ms: i64) -> Self {
        Self { start_ms: at_ms, step_ms: 1, count: 1 }
    }

    /// The time of a step.
    #[must_use]
    pub(crate) fn at(&self, index: usize) -> i64 {
        let index = i64::try_from(index).unwrap_or(i64::MAX);
        self.start_ms.saturating_add(self.step_ms.saturating_mul(index))
    }

    /// Returns the grid of some of its steps.
    #[must_use]
    pub(crate) fn part(self, steps: Range<usize>) -> Self {
        Self { start_ms: self.at(steps.start), count: steps.len(), ..self }
    }

    /// All times, in seconds.
    #[must_use]
    pub(crate) fn seconds(&self) -> Vec<f64> {
        (0..self.count).map(|index| seconds(self.at(index))).collect()
    }
}

/// Converts milliseconds to seconds. Exact below 2^53 ms, which is the year 287396.
#[must_use]
#[expect(clippy::cast_precision_loss, reason = "times are far below 2^53 ms")]
pub(crate) fn seconds(ms: i64) -> f64 {
    ms as f64 / 1000.0
}

/// Converts a count to a sample value.
#[must_use]
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub fn count(n: usize) -> f64 {
    n as f64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::step_values::ABSENT;

    #[test]
    fn labels_stay_sorted_and_drop_empty_values() {
        let pair = |a: &str, b: &str| (a.to_owned(), b.to_owned());
        let mut labels = SeriesLabels::from_pairs([
            pair("z", "1"),
            pair("a", "2"),
            pair("m", ""),
            pair(NAME, "up"),
        ]);
        assert_eq!(labels.to_string(), r#"up{a="2", z="1"}"#);
        labels.set("a", String::new());
        labels.set("b", "x".to_owned());
        assert_eq!(labels.without_name().to_string(), r#"{b="x", z="1"}"#);
        assert_eq!(labels.only(&["z".to_owned()]).to_string(), r#"{z="1"}"#);
        assert_eq!(labels.value("nope"), "");
    }

    #[test]
    fn numbers_print_as_prometheus_does() {
        for (value, wanted) in
            [(0.5, "0.5"), (1e21, "1000000000000000000000"), (f64::INFINITY, "+Inf"), (-0.0, "-0")]
        {
            assert_eq!(number(value), wanted);
        }
        assert!(is_absent(ABSENT) && !is_absent(f64::NAN));
    }
}
