//! Chooses the kind of a condition, and compiles `combination`, whose parts are conditions again.

use super::condition::{CompiledCondition, label_list, one_key_of, quote};
use super::metric::read_series;
use super::{anomaly, log_lines, log_patterns, stopped, threshold, trend};
use crate::yaml::{FileProblem, YamlNode};

/// Compiles the one of [`CONDITION_KEYS`] and [`LOG_CONDITION_KEYS`] that a rule has.
pub(crate) fn read_condition(rule: &YamlNode) -> Result<CompiledCondition, FileProblem> {
    let kind = one_key_of(rule, &[&CONDITION_KEYS[..], &LOG_CONDITION_KEYS].concat())?;
    let node = rule.required(kind)?;
    match kind {
        "threshold" => threshold::compile(node),
        "trend" => trend::compile(node),
        "anomaly" => anomaly::compile(node),
        "stopped" => stopped::compile(node),
        "combination" => compile(node),
        "keyword" => log_lines::compile_keyword(node),
        "rate" => log_lines::compile_rate(node),
        "absence" => log_lines::compile_absence(node),
        "new_pattern" => log_patterns::compile_new(node),
        "pattern_anomaly" => log_patterns::compile_anomaly(node),
        _ => Ok(CompiledCondition::new(node.text()?.trim().to_owned())),
    }
}

fn compile(node: &YamlNode) -> Result<CompiledCondition, FileProblem> {
    node.check_keys("a combination", &["all", "any", "none", "per"])?;
    let per = node.optional("per", label_list)?.unwrap_or_else(|| "instance".to_owned());
    let mode = one_key_of(node, &["all", "any"])?;
    if !(1..=PARTS_MAX).contains(&node.list(mode)?.len()) || PARTS_MAX < node.list("none")?.len() {
        return Err(node.problem(format!("a list of conditions must have 1 to {PARTS_MAX} items")));
    }

    // Every part is reduced to the same labels, so the alert stays the same one whichever part holds.
    let join = |key: &str, operator: &str| {
        let parts =
            node.list(key)?.iter().map(|part| Ok(format!("max by ({per}) ({})", read_part(part)?)));
        parts.collect::<Result<Vec<_>, FileProblem>>().map(|parts| parts.join(operator))
    };
    let wanted = join(mode, if mode == "all" { " and " } else { " or " })?;
    Ok(CompiledCondition::new(match join("none", " unless ")? {
        excluded if excluded.is_empty() => wanted,
        excluded => format!("({wanted}) unless {excluded}"),
    }))
}

fn read_part(part: &YamlNode) -> Result<String, FileProblem> {
    let keys = [&CONDITION_KEYS[..], &["firing"]].concat();
    if let Some(node) = LOG_CONDITION_KEYS.iter().find_map(|key| part.field(key)) {
        return Err(node.problem(
            "a condition on logs needs a separate rule; refer to that rule here with `firing: NAME`",
        ));
    }
    part.check_keys("a part of a combination", &keys)?;
    let kind = one_key_of(part, &keys)?;
    let node = part.required(kind)?;

    match kind {
        "firing" => {
            Ok(format!("ALERTS{{alertname={}, alertstate=\"firing\"}}", quote(node.text()?)))
        }
        // It is printed from its tree, since a comment at its end would swallow what follows.
        "expr" => Ok(read_series(node)?.to_string()),
        _ if kind == "threshold" && node.field("ends_at").is_some() => Err(node.problem(
            "`ends_at` needs a separate rule; refer to that rule here with `firing: NAME`",
        )),
        _ => Ok(read_condition(part)?.expression),
    }
}

/// The keys that can state a rule's condition.
pub(crate) const CONDITION_KEYS: [&str; 6] =
    ["expr", "threshold", "trend", "anomaly", "combination", "stopped"];
/// The same for logs. These cannot be parts of a combination.
pub(crate) const LOG_CONDITION_KEYS: [&str; 5] =
    ["keyword", "rate", "absence", "new_pattern", "pattern_anomaly"];
const PARTS_MAX: usize = 32;
