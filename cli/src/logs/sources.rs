//! `strobe logs sources`: what this host's agent reads, or each input of every host.

use super::api::{LogApi, RequestParams};
use crate::ask::BrokerTarget;
use crate::error::CliError;
use crate::output::{complain, print, table};
use crate::query::print_warnings;
use crate::query_answer::ApiAnswer;
use crate::settings::state_dir;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use strobe_agent::logs::sources::{COLUMNS, ask};

#[derive(Debug, clap::Args)]
pub(super) struct SourcesArgs {
    /// Show the totals of each input on every host. This is the default with --url.
    #[arg(long)]
    fleet: bool,
    /// Print one JSON object per source.
    #[arg(long)]
    json: bool,
}

pub(super) fn run(to: &BrokerTarget, args: &SourcesArgs) -> Result<(), CliError> {
    if !args.fleet && to.url.is_none() {
        if let Some(rows) = local_rows(to)? {
            args.print(&COLUMNS, &rows);
            return Ok(());
        }
        complain(
            "no running agent collects logs in this state directory (see --logs and --dir); asking the broker",
        );
    }

    let head =
        Vec::from_iter(["HOST", "INPUT"].into_iter().chain(FLEET_COLUMNS.map(|[title, _]| title)));
    args.print(&head, &fleet_rows(&LogApi::new(to)?)?);
    complain(
        "for a host's files and errors, run `strobe logs sources` or `strobe-agent sources` there",
    );
    Ok(())
}

impl SourcesArgs {
    fn print(&self, head: &[&str], rows: &[Vec<String>]) {
        if !self.json {
            return print(&table(head, rows));
        }
        for row in rows {
            let field = |(title, text): (&&str, &String)| {
                let value = match text.parse::<u64>() {
                    Ok(number) if *title != "HOST" => number.into(),
                    _ => Some(text.as_str()).filter(|text| !text.is_empty()).into(),
                };
                (title.to_lowercase().replace(' ', "_"), value)
            };
            print(
                &Value::Object(head.iter().zip(row).map(field).collect::<Map<_, _>>()).to_string(),
            );
        }
    }
}

/// Tries the agent of `strobe up`, one that has the directory to itself, and the packaged one.
fn local_rows(to: &BrokerTarget) -> Result<Option<Vec<Vec<String>>>, CliError> {
    let dir = state_dir(to.dir.as_deref())?;
    let packaged = to.dir.is_none().then(|| "/var/lib/strobe-agent".into());
    for dir in [dir.join("agent"), dir].into_iter().chain(packaged) {
        match ask(&dir) {
            Ok(mut rows) => {
                rows.sort();
                return Ok(Some(rows));
            }
            Err(why)
                if matches!(why.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused) => {}
            Err(why) => {
                return Err(CliError::action(format!("ask the agent in {}", dir.display()))(why));
            }
        }
    }
    Ok(None)
}

fn fleet_rows(api: &LogApi<'_>) -> Result<Vec<Vec<String>>, CliError> {
    let names = FLEET_COLUMNS.map(|[_, name]| name);
    let query = RequestParams::of_query(&format!("{{__name__=~\"{}\"}}", names.join("|")));
    let answer: ApiAnswer = api.get("/api/v1/query", &query)?;
    print_warnings(&answer.warnings);

    let mut rows = BTreeMap::<[String; 2], [String; FLEET_COLUMNS.len()]>::new();
    for series in answer.data.series() {
        if let Some(column) = names.iter().position(|name| series.label("__name__") == *name) {
            let row = rows
                .entry(["instance", "input"].map(|name| series.label(name).to_owned()))
                .or_default();
            series.value_text().clone_into(&mut row[column]);
        }
    }
    Ok(rows.into_iter().map(|(names, values)| names.into_iter().chain(values).collect()).collect())
}

const FLEET_COLUMNS: [[&str; 2]; 6] = [
    ["SOURCES", "strobe_log_input_sources"],
    ["SKIPPED", "strobe_log_input_skipped_sources"],
    ["ENTRIES", "strobe_log_input_entries_total"],
    ["UNREAD BYTES", "strobe_log_input_unread_bytes"],
    ["GAPS", "strobe_log_input_gaps_total"],
    ["ERRORS", "strobe_log_input_errors_total"],
];
