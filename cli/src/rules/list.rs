//! `strobe rules list`: the rules in force as a table.

use super::apply::print_warnings;
use crate::ask::{BrokerTarget, call};
use crate::client::{cell, items, parse_answer};
use crate::error::CliError;
use crate::output::table;
use serde_json::Value;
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

pub(super) fn run(args: &RuleListArgs) -> Result<String, CliError> {
    let body = call(&args.to, "GET", "/api/strobe/v1/rules", "")?;
    if args.json {
        return Ok(body);
    }

    let answer: Value = parse_answer(&body)?;
    print_warnings(&Vec::from_iter(items(&answer["warnings"]).iter().map(cell)));
    let mut rows = Vec::new();
    for group in answer["groups"].as_array().into_iter().flatten() {
        rows.extend(group["rules"].as_array().into_iter().flatten().map(|rule| row(group, rule)));
    }

    if rows.is_empty() {
        return Ok("No rules. Add some with `strobe rules apply FILE`.".to_owned());
    }
    Ok(table(&["FILE", "GROUP", "INTERVAL", "RULE", "STATE", "DETAILS"], &rows))
}

fn row(group: &Value, rule: &Value) -> Vec<String> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut every = format_ms(group["interval_ms"].as_i64().unwrap_or(0));
    if group["missed_rounds"] != 0 {
        every += &format!(" ({} missed)", group["missed_rounds"]);
    }

    // A recording rule never has alerts, and "inactive" would read as if it did not run.
    let is_recording = rule["kind"] == "recording" && rule["state"] == "inactive";
    let state = text(&rule[if is_recording { "kind" } else { "state" }]);

    let counts = ["firing", "pending", "unknown"].into_iter().filter(|key| rule[key] != 0);
    let mut details: Vec<_> = counts.map(|key| format!("{} {key}", rule[key])).collect();
    details.extend(
        rule["error"].as_str().or_else(|| rule["unknown_reason"].as_str()).map(str::to_owned),
    );
    vec![
        text(&group["file"]),
        text(&group["name"]),
        every,
        text(&rule["name"]),
        state,
        details.join(", "),
    ]
}
