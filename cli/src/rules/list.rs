//! `strobe rules list`: the rules in force as a table.

use super::apply::print_warnings;
use crate::ask::{BrokerTarget, call};
use crate::client::{parse_answer, word};
use crate::error::CliError;
use crate::output::table;
use serde::Deserialize;
use strobe_broker::answers::{ListedRuleKind, ListedRuleState};
use strobe_rules::duration::format_ms;

/// `strobe rules list`.
#[derive(Debug, clap::Args)]
pub(crate) struct RuleListArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// Print JSON, including each rule's expression.
    #[arg(long)]
    json: bool,
}

/// The part of the broker's answer that the table shows. The broker's own type borrows its rules.
#[derive(Deserialize)]
struct RuleTable {
    warnings: Vec<String>,
    groups: Vec<RuleTableGroup>,
}

#[derive(Deserialize)]
struct RuleTableGroup {
    file: String,
    name: String,
    interval_ms: i64,
    missed_rounds: i64,
    rules: Vec<RuleTableRow>,
}

#[derive(Deserialize)]
struct RuleTableRow {
    name: String,
    kind: ListedRuleKind,
    state: ListedRuleState,
    error: Option<String>,
    unknown_reason: Option<String>,
    firing: usize,
    pending: usize,
    unknown: usize,
}

pub(super) fn run(args: &RuleListArgs) -> Result<String, CliError> {
    let body = call(&args.to, "GET", "/api/strobe/v1/rules", "")?;
    if args.json {
        return Ok(body);
    }

    let answer: RuleTable = parse_answer(&body)?;
    print_warnings(&answer.warnings);
    let mut rows = Vec::new();
    for group in &answer.groups {
        rows.extend(group.rules.iter().map(|rule| row(group, rule)));
    }

    if rows.is_empty() {
        return Ok("No rules. Add some with `strobe rules apply FILE`.".to_owned());
    }
    Ok(table(&["FILE", "GROUP", "INTERVAL", "RULE", "STATE", "DETAILS"], &rows))
}

fn row(group: &RuleTableGroup, rule: &RuleTableRow) -> Vec<String> {
    let mut every = format_ms(group.interval_ms);
    if group.missed_rounds != 0 {
        every = format!("{every} ({} missed)", group.missed_rounds);
    }

    // A recording rule never has alerts, and "inactive" would read as if it did not run.
    let state = match (&rule.kind, &rule.state) {
        (ListedRuleKind::Recording, ListedRuleState::Inactive) => word(&rule.kind),
        _ => word(&rule.state),
    };

    let counts = [(rule.firing, "firing"), (rule.pending, "pending"), (rule.unknown, "unknown")];
    let counts = counts.into_iter().filter(|(count, _)| *count != 0);
    let mut details: Vec<_> = counts.map(|(count, what)| format!("{count} {what}")).collect();
    details.extend(rule.error.clone().or_else(|| rule.unknown_reason.clone()));
    vec![
        group.file.clone(),
        group.name.clone(),
        every,
        rule.name.clone(),
        state,
        details.join(", "),
    ]
}
