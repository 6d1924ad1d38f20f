//! `strobe alerts` and `strobe alerts history`: the alerts that fire, and those that have fired.

use crate::client::{
    BrokerRequest, ListingArgs, NOBODY_IS_TOLD, has_operator, labels_cell, partial_table,
    time_cell, word,
};
use crate::error::CliError;
use strobe_broker::answers::{
    AlertHistory, AlertHistoryEntry, AlertPage, AttentionState, FiringAlert,
};
use strobe_rules::log_rules::is_logql_chart;
use strobe_wire::foreign;

#[derive(Debug, clap::Args)]
pub(super) struct AlertListArgs {
    #[command(flatten)]
    listing: ListingArgs,
    /// Show only alerts with these labels, such as severity=critical or 'instance=~"web.*"'.
    #[arg(value_name = "MATCHER", value_parser = parse_matcher)]
    matchers: Vec<String>,
    /// Show only alerts in this state.
    #[arg(long, value_parser = ["firing", "acknowledged", "silenced", "inhibited"])]
    state: Option<String>,
    /// Maximum number of alert names to list, and of alerts per name.
    #[arg(long, value_name = "COUNT", default_value_t = 100)]
    limit: usize,
}

#[derive(Debug, clap::Args)]
pub(super) struct AlertHistoryArgs {
    #[command(flatten)]
    listing: ListingArgs,
    /// Show only alerts with this name or these labels, such as HostLost or instance=web1.
    #[arg(value_name = "MATCHER")]
    matchers: Vec<String>,
    /// Maximum number of alerts to list.
    #[arg(long, value_name = "COUNT", default_value_t = 100)]
    limit: usize,
}

pub(super) fn firing(args: &AlertListArgs) -> Result<String, CliError> {
    let request = BrokerRequest::to("alerts")
        .with_matchers(&args.matchers)
        .with("state", &args.state)
        .with("limit", [args.limit])
        .with("alerts_limit", [args.limit]);

    request.list(&args.listing, |answer: &AlertPage| {
        let alerts = answer.groups.iter().flat_map(|group| &group.alerts);
        let rows: Vec<_> = alerts.map(alert_row).collect();
        let is_filtered = !args.matchers.is_empty() || args.state.is_some();
        let mut lines = vec![match answer.total == 0 {
            true if is_filtered => "No matching alerts.".to_owned(),
            true => "No alerts are firing.".to_owned(),
            false => partial_table(&ALERTS_HEAD, &rows, answer.total),
        }];

        // An empty list is good news only if alerting works.
        lines.extend((!answer.has_routing).then(|| NOBODY_IS_TOLD.to_owned()));
        let warnings = answer.warnings.iter();
        lines.extend(warnings.map(|warning| format!("Warning: {}", foreign::line(warning))));
        lines.join("\n")
    })
}

pub(super) fn history(args: &AlertHistoryArgs) -> Result<String, CliError> {
    let row = |entry: &AlertHistoryEntry| {
        vec![
            time_cell(entry.starts_ms),
            entry.ends_ms.map_or_else(|| "still firing".to_owned(), time_cell),
            entry.name.clone(),
            entry.severity.clone(),
            labels_cell(&entry.labels, &OWN_COLUMNS),
            summary_cell(
                &[&entry.summary],
                entry.value.as_deref(),
                entry.chart_expression.as_deref(),
            ),
        ]
    };

    let request = BrokerRequest::to("alerts/history")
        .with_matchers(&args.matchers)
        .with("limit", [args.limit]);
    request.list(&args.listing, |answer: &AlertHistory| {
        let rows: Vec<_> = answer.entries.iter().map(row).collect();
        match answer.total == 0 {
            true if args.matchers.is_empty() => "The history is empty.".to_owned(),
            true => "No matching alerts in the history.".to_owned(),
            false => partial_table(
                &["FROM", "UNTIL", "ALERT", "SEVERITY", "LABELS", "SUMMARY"],
                &rows,
                answer.total,
            ),
        }
    })
}

fn alert_row(alert: &FiringAlert) -> Vec<String> {
    let mut state = match (&alert.ack, alert.muted_until_ms) {
        (_, Some(until_ms)) if alert.is_muted => format!("muted until {}", time_cell(until_ms)),
        _ if alert.is_muted => "muted".to_owned(),
        (Some(ack), _) if matches!(alert.state, AttentionState::Acknowledged) => {
            format!("acknowledged by {}", ack.by)
        }
        _ => word(&alert.state),
    };
    if alert.unknown_reason.is_some() {
        state += ", now unknown";
    } else if alert.recovering_since_ms.is_some() {
        state += ", recovering";
    }

    let rule = alert.rule.as_ref();
    let texts = SUMMARY_NAMES.map(|name| alert.annotations.value(name));
    vec![
        alert.fingerprint.clone(),
        alert.name.clone(),
        alert.severity.clone(),
        state,
        time_cell(alert.starts_ms),
        labels_cell(&alert.labels, &OWN_COLUMNS),
        summary_cell(
            &texts,
            rule.map(|rule| &*rule.value),
            rule.map(|rule| &*rule.chart_expression),
        ),
    ]
}

/// Returns the first of `texts` that is not empty, or else the value of the alert's `rule`.
fn summary_cell(texts: &[&str], value: Option<&str>, chart_expression: Option<&str>) -> String {
    if let Some(&text) = texts.iter().find(|text| !text.is_empty()) {
        return text.to_owned();
    }

    // The API has Prometheus' notation, such as `9.5e+01`.
    let Some(Ok(number)) = value.map(str::parse::<f64>) else {
        return String::new();
    };
    match chart_expression.is_some_and(is_line_count) {
        true if number.total_cmp(&1.0).is_eq() => "1 matching log line".to_owned(),
        true => format!("{number} matching log lines"),
        false => format!("value {number}"),
    }
}

/// Returns whether an expression is one sum of log lines, as that of a keyword rule is.
fn is_line_count(expression: &str) -> bool {
    is_logql_chart(expression)
        && expression.starts_with("sum")
        && expression.ends_with("]))")
        && expression.matches("count_over_time(").count() == 1
}

/// Refuses a bare word, so that a mistyped command does not pass as a search that has found nothing.
fn parse_matcher(word: &str) -> Result<String, CliError> {
    match has_operator(word) {
        true => Ok(word.to_owned()),
        false => {
            Err(CliError::usage("expected a subcommand or a matcher such as alertname=HostLost"))
        }
    }
}

const ALERTS_HEAD: [&str; 7] = ["ID", "ALERT", "SEVERITY", "STATE", "SINCE", "LABELS", "SUMMARY"];
const OWN_COLUMNS: [&str; 2] = ["alertname", "severity"];
/// Rule files differ in what they call the line that says what is wrong.
const SUMMARY_NAMES: [&str; 4] = ["summary", "title", "message", "description"];

#[cfg(test)]
mod tests {
    use super::*;

    use strobe_rules::rule_file::RuleFile;

    #[test]
    fn an_alert_without_a_summary_says_what_its_value_counts() {
        for (condition, value, wanted) in [
            ("keyword: {contains: panic}", "1e+00", "1 matching log line"),
            ("keyword: {levels: error, by: [instance]}", "1.2e+01", "12 matching log lines"),
            ("expr: load > 1", "9.5e+01", "value 95"),
        ] {
            let text = format!("groups: [{{name: g, rules: [{{alert: A, {condition}}}]}}]");
            let file = RuleFile::parse("f", text.as_bytes()).unwrap();
            let chart = &file.rules().next().unwrap().chart_expression;
            assert_eq!(summary_cell(&[], Some(value), Some(chart)), wanted);
        }
    }
}
