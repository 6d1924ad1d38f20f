//! `new_pattern` and `pattern_anomaly`: conditions on the series that brokers keep of log patterns.
//!
//! Both keep the labels of the streams, so that label rights and routes work on their alerts.

use super::condition::{CompiledCondition, finite_number, parse_expression, quote};
use super::log_lines::read_levels;
use super::metric::narrow;
use crate::duration::format_ms;
use crate::labels::HOST_LABELS;
use crate::log_rules::analysis::{NEW_PATTERN, PATTERN_LINES};
use crate::yaml::{FileProblem, YamlNode};

pub(super) fn compile_new(node: &YamlNode) -> Result<CompiledCondition, FileProblem> {
    node.check_keys("a new pattern rule", &["where", "levels", "only_problems"])?;

    // Whoever names levels has said what matters.
    let is_usual = node.field("levels").is_none();
    let only_problems = node.optional("only_problems", YamlNode::boolean)?.unwrap_or(is_usual);
    let patterns = select(NEW_PATTERN, only_problems.then_some("kind=\"problem\""), node)?;
    Ok(CompiledCondition::new(format!("max without (broker) ({patterns})")))
}

pub(super) fn compile_anomaly(node: &YamlNode) -> Result<CompiledCondition, FileProblem> {
    let keys = ["where", "levels", "factor", "at_least", "within", "based_on"];
    node.check_keys("a pattern anomaly", &keys)?;
    let factor = node.optional("factor", finite_number)?.unwrap_or(USUAL_FACTOR);
    let lines_min = node.optional("at_least", finite_number)?.unwrap_or(USUAL_LINES_MIN);
    if factor <= 1.0 || lines_min < 1.0 {
        return Err(node.problem("`factor` must be greater than 1, and `at_least` at least 1"));
    }
    let window_ms = node.optional("within", YamlNode::duration_ms)?.unwrap_or(USUAL_WINDOW_MS);
    let past_ms = node.optional("based_on", YamlNode::duration_ms)?;
    let past_ms = past_ms.unwrap_or_else(|| window_ms.saturating_mul(USUAL_PAST_WINDOWS));
    if window_ms < WINDOW_MS_MIN || past_ms < window_ms {
        return Err(node.problem("`within` must be at least 30s, and `based_on` at least as long"));
    }

    // Such a rule would load, and never fire.
    let host =
        node.field("where").and_then(|it| HOST_LABELS.iter().find_map(|name| it.field(name)));
    if let Some(value) = host {
        return Err(value.problem("patterns are counted across hosts and files; select by another label, or use a `rate` rule"));
    }

    let lines = select(PATTERN_LINES, None, node)?;
    let [window, past] = [window_ms, past_ms].map(format_ms);
    let recent = format!("sum without (broker) (increase({lines}[{window}]))");
    let windows = past_ms as f64 / window_ms as f64;
    let usual =
        format!("sum without (broker) (increase({lines}[{past}] offset {window})) / {windows}");

    // The floor keeps the step from 1 line to 10 from counting, and stands in for a pattern without a past.
    let floor = lines_min / factor;
    let ratio = format!("{recent} / clamp_min({usual} or 0 * {recent}, {floor})");

    // Until a service has been counted for all of `based_on`, its usual rates would seem too low.
    let history = narrow(parse_expression(PATTERN_LINES, node)?, node)?;
    let known =
        format!("{ratio} and on (service_name) last_over_time({history}[{past}] offset {past})");
    let texts = format!(
        "topk by ({KEY}) (1, max by ({KEY}, pattern) (last_over_time(strobe_log_pattern_info[{window}])))"
    );
    let expression = format!("({known}) * on ({KEY}) group_left (pattern) {texts} >= {factor}");
    Ok(CompiledCondition::new(expression))
}

/// Returns a selector of `metric` with the condition's `where` and `levels`.
fn select(metric: &str, more: Option<&str>, node: &YamlNode) -> Result<String, FileProblem> {
    let levels = read_levels(node)?.map(|levels| format!("level=~{}", quote(&levels)));
    let matchers = Vec::from_iter(levels.as_deref().into_iter().chain(more)).join(", ");
    Ok(narrow(parse_expression(&format!("{metric}{{{matchers}}}"), node)?, node)?.to_string())
}

/// The labels that identify a pattern.
const KEY: &str = "service_name, pattern_id";
const USUAL_FACTOR: f64 = 10.0;
const USUAL_LINES_MIN: f64 = 50.0;
const USUAL_WINDOW_MS: i64 = 300_000;
const USUAL_PAST_WINDOWS: i64 = 12;
/// The counters are written every 10 s.
const WINDOW_MS_MIN: i64 = 30_000;
