//! What shows only when files are seen together: cycles of recording rules, groups of one name, and deferrals to no rule.
//!
//! Prometheus runs both, so they are warnings. A cycle cannot loop: each rule runs once a round, and reads what
//! the others recorded last.

use super::definition::{RuleDefinition, RuleKind};
use super::file::RuleFile;
use crate::default_rules::{DEFAULT_RULES_NAME, default_rule_names};
use crate::yaml::FileProblem;
use std::collections::{BTreeMap, HashMap, HashSet};

/// The rules that record one metric, and the place of the first.
struct RecordedMetric<'a> {
    file: &'a str,
    line: usize,
    rules: Vec<&'a RuleDefinition>,
}

/// How the name of a file begins that the broker has made from a `PrometheusRule`.
const KUBERNETES_PREFIX: &str = "kubernetes:";

/// Returns warnings about cycles of recording rules, groups of one name in different files, and deferrals to no rule.
#[must_use]
pub fn check_together(files: &[RuleFile]) -> Vec<String> {
    let mut first_files = HashMap::new();
    // A chart that is installed twice has the same groups in two objects, and that is no mistake.
    let own_files = files.iter().filter(|file| !file.name.starts_with(KUBERNETES_PREFIX));
    let repeated = own_files.flat_map(|file| &file.groups).filter_map(|group| {
        let first = *first_files.entry(&group.name).or_insert(&group.file);
        let message = format!("the group `{}` is also in {first}; both are evaluated", group.name);
        (*first != group.file).then(|| FileProblem::new(&group.file, message).to_string())
    });
    let mut warnings = recording_cycles(files);
    warnings.extend(repeated.take(WARNINGS_MAX));
    warnings.extend(unknown_deferrals(files));
    warnings
}

/// A misspelt name in `defers_to` defers nothing. A default rule that is turned off is no mistake.
fn unknown_deferrals(files: &[RuleFile]) -> Vec<String> {
    let mut known: HashSet<&str> = default_rule_names().into_iter().collect();
    known.extend(files.iter().flat_map(RuleFile::rules).map(|rule| rule.name.as_str()));

    let mut warnings = Vec::new();
    for file in files.iter().filter(|file| file.name != DEFAULT_RULES_NAME) {
        for rule in file.rules() {
            for other in rule.deferrals.iter().filter(|other| !known.contains(&*other.alert)) {
                let message = format!(
                    "`defers_to` names {:.100}, which is in none of these rule files",
                    other.alert
                );
                let problem = FileProblem::new(&file.name, message);
                warnings.push(FileProblem { line: rule.line, ..problem }.to_string());
                if warnings.len() == WARNINGS_MAX {
                    return warnings;
                }
            }
        }
    }
    warnings
}

/// Returns a sentence for each of the first cycles of recording rules.
#[must_use]
pub fn recording_cycles(files: &[RuleFile]) -> Vec<String> {
    let mut metrics = BTreeMap::new();
    for file in files {
        for rule in file.rules().filter(|rule| rule.kind == RuleKind::Recording) {
            let first = || RecordedMetric { file: &file.name, line: rule.line, rules: Vec::new() };
            metrics.entry(rule.name.as_str()).or_insert_with(first).rules.push(rule);
        }
    }

    // A depth-first search with a stack of its own, since a chain may be as long as a file. A metric's depth is
    // `None` once the search has left it.
    let mut depths = HashMap::<&str, Option<usize>>::new();
    let (mut path, mut cycles) = (Vec::<&str>::new(), Vec::new());
    let mut unvisited = vec![metrics.keys().rev().copied().collect::<Vec<_>>()];
    while let Some(inputs) = unvisited.last_mut().filter(|_| cycles.len() < WARNINGS_MAX) {
        let Some(name) = inputs.pop() else {
            unvisited.pop();
            depths.extend(path.pop().map(|left| (left, None)));
            continue;
        };

        match (metrics.get(name), depths.get(name)) {
            (Some(metric), None) => {
                depths.insert(name, Some(path.len()));
                path.push(name);
                unvisited.push(metric.inputs());
            }
            (Some(metric), Some(Some(depth))) => {
                let chain = path[*depth..].join(" reads ");
                let message = format!(
                    "recording rules form a cycle, so they read stale values: {chain:.500} reads {name}"
                );
                cycles.push(
                    FileProblem { line: metric.line, ..FileProblem::new(metric.file, message) }
                        .to_string(),
                );
            }
            _ => {}
        }
    }
    cycles
}

impl<'a> RecordedMetric<'a> {
    fn inputs(&self) -> Vec<&'a str> {
        // A rule that sets labels and reads its own name builds on other series of that name.
        let of_rule = |rule: &'a RuleDefinition| {
            rule.facts.metrics.iter().filter(|name| **name != rule.name || rule.labels.0.is_empty())
        };
        let mut inputs: Vec<_> =
            self.rules.iter().copied().flat_map(of_rule).map(String::as_str).collect();
        // An input that is listed twice would report its cycle twice.
        inputs.sort_unstable();
        inputs.dedup();
        inputs
    }
}

const WARNINGS_MAX: usize = 50;
