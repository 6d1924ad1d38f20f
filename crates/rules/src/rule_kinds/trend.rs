//! `trend`: fires when a value will reach a number within some time, at its present rate.

use super::condition::{CompiledCondition, finite_number, one_key_of};
use super::metric::{operand, read_metric};
use crate::duration::format_ms;
use crate::yaml::{FileProblem, YamlNode};
use promql_parser::parser::Expr;

pub(super) fn compile(node: &YamlNode) -> Result<CompiledCondition, FileProblem> {
    node.check_keys("a trend", &["metric", "where", "falls_to", "rises_to", "within", "based_on"])?;
    let expr = read_metric(node)?;
    let direction = one_key_of(node, &["falls_to", "rises_to"])?;
    let target = finite_number(node.required(direction)?)?;

    let within_ms = node.required("within")?.duration_ms()?;
    let window_ms = node
        .optional("based_on", YamlNode::duration_ms)?
        .unwrap_or_else(|| WINDOW_MS_MIN.max(within_ms / 4));
    if within_ms == 0 || window_ms < WINDOW_MS_MIN {
        return Err(node.problem("`within` must be greater than 0, and `based_on` at least 4s"));
    }

    // Only a plain selector takes a range and an offset. Anything else needs a subquery.
    let metric = operand(&expr);
    let [window, quarter, step] =
        [window_ms, window_ms / 4, (window_ms / STEPS).max(1000)].map(format_ms);
    let (range, earlier) = match &expr {
        Expr::VectorSelector(it) if it.offset.is_none() && it.at.is_none() => {
            (format!("{metric}[{window}]"), format!("{metric} offset {quarter}"))
        }
        _ => (
            format!("{metric}[{window}:{step}]"),
            format!("last_over_time({metric}[{step}:{step}] offset {quarter})"),
        ),
    };

    // The second half keeps the first seconds of a new series from being extended over hours, and ends the alert
    // as soon as somebody has made room.
    let sign = if direction == "falls_to" { "<=" } else { ">=" };
    let seconds = within_ms as f64 / 1000.0;
    let expression =
        format!("predict_linear({range}, {seconds}) {sign} {target} and {metric} {sign} {earlier}");
    Ok(CompiledCondition {
        chart_expression: Some(expr.to_string()),
        ..CompiledCondition::new(expression)
    })
}

const WINDOW_MS_MIN: i64 = 4_000;
/// The points of a subquery that the line is fitted to.
const STEPS: i64 = 60;
