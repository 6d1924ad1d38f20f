//! `threshold`: fires beyond one number, and ends beyond another.

use super::condition::{CompiledCondition, ThresholdHysteresis, finite_number, one_key_of};
use super::metric::{operand, read_metric};
use crate::yaml::{FileProblem, YamlNode};

pub(super) fn compile(node: &YamlNode) -> Result<CompiledCondition, FileProblem> {
    node.check_keys("a threshold", &["metric", "where", "above", "below", "ends_at"])?;
    let metric = operand(&read_metric(node)?);
    let side = one_key_of(node, &["above", "below"])?;
    let (threshold, is_upper) = (finite_number(node.required(side)?)?, side == "above");

    let sign = if is_upper { '>' } else { '<' };
    let mut condition = CompiledCondition::new(format!("{metric} {sign} {threshold}"));
    let Some(end_node) = node.field("ends_at") else { return Ok(condition) };

    // Reaching `ends_at` ends the alert, so that `ends_at: 0` works for what cannot be negative.
    let end = finite_number(end_node)?;
    let hysteresis = ThresholdHysteresis {
        holding_query: format!("{metric} {sign} {end}"),
        threshold,
        is_upper,
    };
    if hysteresis.fires_at(end) {
        return Err(end_node
            .problem(format!("`ends_at` must not be {side} {threshold}, where the alert fires")));
    }
    condition.hysteresis = Some(hysteresis);
    Ok(condition)
}
