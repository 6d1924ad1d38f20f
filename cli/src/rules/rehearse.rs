//! `strobe rules rehearse`: what a rule file would have done, as charts and tables.

use super::check::{RuleDialect, read_all};
use crate::ask::{BrokerTarget, call_with_body};
use crate::error::CliError;
use crate::output::{print, sparkline, table};
use crate::query::format_number;
use serde_json::json;
use std::path::PathBuf;
use strobe_rules::default_rules::default_rule_file;
use strobe_rules::duration::format_ms;
use strobe_rules::labels::ALERT_NAME;
use strobe_rules::rehearsal::{
    RehearsalReport, RehearsedChart, RehearsedFiring, RehearsedMessage, RehearsedRule,
};
use strobe_wire::{foreign, utc};

/// `strobe rules rehearse`.
#[derive(Debug, clap::Args)]
pub(crate) struct RuleRehearseArgs {
    #[command(flatten)]
    to: BrokerTarget,
    /// Rule files, directories or glob patterns. Each file is rehearsed separately.
    #[arg(required_unless_present = "defaults", value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Rehearse the default rules.
    #[arg(long)]
    defaults: bool,
    /// How far back to go.
    #[arg(long, value_name = "DURATION", default_value = "7d")]
    over: String,
    /// Minimum evaluation step, on raw samples. Default: 1 minute for a week, using rollups.
    #[arg(long, value_name = "DURATION")]
    step: Option<String>,
    /// Time budget; if the full range would take longer, only the most recent part is rehearsed.
    #[arg(long, value_name = "DURATION", default_value = "20s")]
    budget: String,
    /// Print the API's JSON response, one line per file, with longer lists.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    dialect: RuleDialect,
}

pub(super) fn run(args: &RuleRehearseArgs) -> Result<(), CliError> {
    // Files are checked here first, so that a fault is reported with the file's name.
    let texts = read_all(&args.files, args.dialect)?.into_iter().map(|file| file.text);
    for yaml in texts.chain(args.defaults.then(|| default_rule_file(&[]))) {
        let body = json!({ "yaml": yaml, "over": args.over, "step": args.step, "budget": args.budget, "charts": true });
        let answer = call_with_body(
            &args.to,
            "POST",
            "/api/strobe/v1/rules/rehearse",
            "",
            &body.to_string(),
        )?;
        if args.json {
            print(&answer);
            continue;
        }
        let report = serde_json::from_str(&answer).map_err(CliError::MalformedAnswer)?;
        print(&format_report(&report));
    }
    Ok(())
}

fn format_report(report: &RehearsalReport) -> String {
    if report.rules.is_empty() {
        return "The file has no alerting rules.".to_owned();
    }
    let mut paragraphs =
        vec![format!("From {} to {} UTC", utc::moment(report.from_ms), utc::moment(report.to_ms))];
    paragraphs.extend(report.rules.iter().map(format_rule));

    paragraphs.push(match report.message_count {
        _ if !report.has_routing => {
            "Nobody would have been notified: no routes are configured (--alertmanager-config)."
                .to_owned()
        }
        0 => "No messages would have been sent.".to_owned(),
        count => {
            let head = ["SENT", "TO", "FIRING", "RESOLVED", "GROUP"];
            let rows = newest_rows(&head, report.messages.iter().map(message_row).collect(), count);
            format!(
                "{count} message{} would have been sent.\n  {rows}",
                if count == 1 { "" } else { "s" }
            )
        }
    });
    paragraphs.extend(report.notes.iter().map(|note| format!("Note: {}", foreign::line(note))));
    paragraphs.join("\n\n")
}

fn format_rule(rule: &RehearsedRule) -> String {
    let mut lines = vec![foreign::line(&rule.summary).into_owned()];
    lines.extend(rule.error.as_ref().map(|why| format!("Error in {}", foreign::line(why))));
    if rule.is_noisy {
        lines.push("That is more than 3 times a day. Try a longer `for`, `keep_firing_for` or a different threshold.".to_owned());
    }
    lines.extend(rule.chart.iter().flat_map(|chart| chart_lines(rule, chart)));
    if 0 < rule.firing_count {
        let rows = rule.firings.iter().map(firing_row).collect();
        lines.push(newest_rows(&["START", "DURATION", "VALUE", "LABELS"], rows, rule.firing_count));
    }
    lines.join("\n  ")
}

/// Draws the highest and the lowest values on one scale, and marks below them when the rule fired.
fn chart_lines(rule: &RehearsedRule, chart: &RehearsedChart) -> Vec<String> {
    let slices = chart.highest.len().div_ceil(CHART_COLUMNS).max(1);
    let merge = |values: &[Option<f64>], pick: fn(f64, f64) -> f64| -> Vec<Option<f64>> {
        values.chunks(slices).map(|column| column.iter().flatten().copied().reduce(pick)).collect()
    };
    // Drawing both rows as one line puts them on the same scale.
    let both = [merge(&chart.highest, f64::max), merge(&chart.lowest, f64::min)].concat();
    let extreme =
        |pick: fn(f64, f64) -> f64| both.iter().flatten().copied().reduce(pick).map(format_number);
    let (Some(least), Some(most)) = (extreme(f64::min), extreme(f64::max)) else {
        return Vec::new();
    };

    let (bars, width) = (sparkline(&both), both.len() / 2);
    let column_ms = chart.slice_ms.saturating_mul(i64::try_from(slices).unwrap_or(1));
    let marks = (0..).take(width).map(|column: i64| {
        let from_ms = chart.start_ms + column * column_ms;
        let overlaps = |it: &RehearsedFiring| {
            it.starts_ms < from_ms + column_ms && it.ends_ms.is_none_or(|ends_ms| from_ms < ends_ms)
        };

        // Where the list has been cut, a blank would claim that nothing fired.
        let is_cut = rule.firings.len() < rule.firing_count;
        if rule.firings.iter().any(overlaps) {
            '^'
        } else if is_cut {
            '?'
        } else {
            ' '
        }
    });

    let threshold =
        rule.threshold.map(|it| format!(", threshold {}", format_number(it))).unwrap_or_default();
    let mut lines = vec![
        format!(
            "highest  {}  {least} to {most}{threshold}",
            String::from_iter(bars.chars().take(width))
        ),
        format!("lowest   {}", String::from_iter(bars.chars().skip(width))),
    ];
    if 0 < rule.firing_count {
        lines.push(format!("firing   {}", marks.collect::<String>().trim_end()));
    }
    lines
}

fn firing_row(firing: &RehearsedFiring) -> Vec<String> {
    let lasted = firing
        .ends_ms
        .map_or_else(|| "until now".to_owned(), |ends_ms| format_ms(ends_ms - firing.starts_ms));
    let value = firing.value.parse().map_or_else(|_| firing.value.clone(), format_number);
    let mut labels = firing.labels.clone();
    // The name is the same in every row of a rule's table.
    labels.set(ALERT_NAME, "");
    vec![utc::moment(firing.starts_ms), lasted, value, labels.to_string()]
}

fn message_row(message: &RehearsedMessage) -> Vec<String> {
    let RehearsedMessage { at_ms, receiver, kind, firing, resolved, group_labels, .. } = message;
    vec![
        utc::moment(*at_ms),
        format!("{receiver}/{kind}"),
        firing.to_string(),
        resolved.to_string(),
        group_labels.to_string(),
    ]
}

/// Formats the last rows of a list of `count` as an indented table.
fn newest_rows(head: &[&str], mut rows: Vec<Vec<String>>, count: usize) -> String {
    let shown = rows.split_off(rows.len().saturating_sub(ROWS_MAX));
    let text = table(head, &shown).replace('\n', "\n  ");
    match count.saturating_sub(shown.len()) {
        0 => text,
        earlier => format!("{text}\n  and {earlier} earlier (--json lists more)"),
    }
}

const CHART_COLUMNS: usize = 60;
const ROWS_MAX: usize = 10;
