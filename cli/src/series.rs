//! `strobe series`: deletes samples.

use crate::ask::{BrokerTarget, call, percent_encode, post_form};
use crate::error::CliError;
use crate::output::table;
use serde::Deserialize;
use strobe_broker::api::moment_ms;

#[derive(Debug, clap::Subcommand)]
pub(crate) enum SeriesCommand {
    /// Permanently delete the samples of matching series, on all brokers and in the archive.
    Delete(SeriesDeleteArgs),
    /// List the deletions that are in force.
    Deletions(BrokerTarget),
    /// End the deletions once their samples are off the disks, so that those times can be written again.
    Clean(BrokerTarget),
}

#[derive(Debug, clap::Args)]
pub(crate) struct SeriesDeleteArgs {
    /// Series selectors, such as 'up{job="test"}'.
    #[arg(value_name = "SELECTOR", required = true)]
    selectors: Vec<String>,
    /// The first time to delete: RFC 3339 or Unix seconds [default: no bound].
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    start: Option<i64>,
    /// The last time to delete [default: now].
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    end: Option<i64>,
    /// Delete. Without this, the matching series are only shown.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    broker: BrokerTarget,
}

#[derive(Deserialize)]
struct ListedDeletion {
    selectors: Vec<String>,
    start: Option<String>,
    end: String,
    waits_for: Vec<u64>,
}

#[derive(Deserialize)]
struct MatchingSeries {
    data: Vec<serde_json::Map<String, serde_json::Value>>,
    #[serde(default)]
    warnings: Vec<String>,
}

/// Returns the text to print.
pub(crate) fn run(command: &SeriesCommand) -> Result<String, CliError> {
    match command {
        SeriesCommand::Delete(args) => delete(args),
        SeriesCommand::Deletions(broker) => list(broker),
        SeriesCommand::Clean(broker) => {
            call(broker, "POST", "/api/v1/admin/tsdb/clean_tombstones", "")
                .map(|_| "No deletion is in force now.".to_owned())
        }
    }
}

/// Milliseconds would be read as seconds in the far future, and everything would be deleted.
pub(crate) fn parse_time(text: &str) -> Result<i64, CliError> {
    moment_ms(text).filter(|ms| *ms < YEAR_5000_MS).ok_or_else(|| {
        CliError::usage("expected RFC 3339, such as 2026-01-31T12:00:00Z, or Unix seconds")
    })
}

fn delete(args: &SeriesDeleteArgs) -> Result<String, CliError> {
    let mut form =
        Vec::from_iter(args.selectors.iter().map(|it| format!("match[]={}", percent_encode(it))));
    for (name, time_ms) in [("start", args.start), ("end", args.end)] {
        form.extend(time_ms.map(|ms| format!("{name}={}", ms as f64 / 1000.0)));
    }
    let found = post_form(&args.broker, "/api/v1/series", form.join("&"))
        .and_then(|text| serde_json::from_str::<MatchingSeries>(&text).map_err(CliError::from));
    if found.as_ref().is_ok_and(|it| it.data.is_empty() && it.warnings.is_empty()) {
        return Err(CliError::usage("no series matches, so nothing was deleted"));
    }

    // There may be more series than can be listed.
    if args.yes {
        post_form(&args.broker, "/api/v1/admin/tsdb/delete_series", form.join("&"))?;
        return Ok("Deleted all matching samples.".to_owned());
    }

    let data = found?.data;
    let rows = data.iter().take(SHOWN_MAX).map(|labels| {
        vec![
            Vec::from_iter(labels.iter().map(|(name, value)| format!("{name}={value}"))).join(", "),
        ]
    });
    let shown = table(&["SERIES"], &Vec::from_iter(rows));
    Ok(format!(
        "{shown}\n\nFound {} series. Nothing was deleted: add --yes to delete their samples.",
        data.len()
    ))
}

fn list(broker: &BrokerTarget) -> Result<String, CliError> {
    let text = call(broker, "GET", "/api/strobe/v1/series/deletions", "")?;
    let deletions: Vec<ListedDeletion> = serde_json::from_str(&text)?;
    let rows = deletions.into_iter().map(|it| {
        let state = match it.waits_for.as_slice() {
            [] => "removed from disk".to_owned(),
            [0] => "hidden; being removed".to_owned(),
            brokers => format!("hidden; waiting for brokers {brokers:?}"),
        };
        vec![it.selectors.join(" or "), it.start.unwrap_or_else(|| "-".to_owned()), it.end, state]
    });
    Ok(table(&["SERIES", "START", "END", "STATE"], &Vec::from_iter(rows)))
}

const SHOWN_MAX: usize = 20;
const YEAR_5000_MS: i64 = 95_617_584_000_000;
