//! The series that `absent` and `absent_over_time` make up for one that is missing.

use crate::error::QueryError;
use crate::series_labels::NAME;
use crate::step_values::ABSENT;
use crate::syntax::{matchers, without_parens};
use crate::value::{SeriesLabels, StepSeries, Vector, drop_empty};
use promql_parser::parser::Expr;
use strobe_store::MatchOp;

/// Yields 1 at the steps where no series of `vector`, the value of `argument`, has a sample.
pub(crate) fn absent(vector: &Vector, argument: &Expr, steps: usize) -> Result<Vector, QueryError> {
    let mut values = vec![1.0; steps];
    for (step, _) in vector.iter().flat_map(|series| series.values.samples()) {
        values[step] = ABSENT;
    }

    Ok(drop_empty(vec![StepSeries { labels: absent_labels(argument)?, values: values.into() }]))
}

/// Returns what is known of the missing series: the labels that its selector fixes.
fn absent_labels(argument: &Expr) -> Result<SeriesLabels, QueryError> {
    let selector = match without_parens(argument) {
        Expr::VectorSelector(selector) => selector,
        Expr::MatrixSelector(matrix) => &matrix.vs,
        _ => return Ok(SeriesLabels::default()),
    };

    let matchers = matchers(selector)?;
    let mut labels = SeriesLabels::default();
    for (index, matcher) in matchers.iter().enumerate().filter(|(_, m)| m.name != NAME) {
        // As in Prometheus, a label counts only if its one matcher is an equality.
        let is_repeated = matchers.iter().take(index).any(|before| before.name == matcher.name);
        let is_fixed = matcher.op == MatchOp::Equal && !is_repeated;
        labels.set(&matcher.name, if is_fixed { matcher.value.clone() } else { String::new() });
    }
    Ok(labels)
}
