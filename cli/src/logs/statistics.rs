//! `strobe logs top`, and the patterns of a broker's lines.

use super::api::{LogApi, RequestParams};
use super::line_query;
use super::time_range::{TimeArgs, now_ns};
use crate::client::{cell, items};
use crate::error::CliError;
use crate::output::{complain, print};
use crate::query::print_warnings;
use serde_json::Value;
use strobe_wire::foreign;

#[derive(Debug, clap::Args)]
pub(super) struct LogTopArgs {
    /// patterns, services, or the name of a label or of a field of JSON or logfmt lines.
    #[arg(default_value = "services")]
    field: String,
    /// A LogQL log query, or words that a line must all contain. By default all lines are counted.
    query: Option<String>,
    #[command(flatten)]
    time: TimeArgs,
    /// Show the N most frequent, at most 1000.
    #[arg(long, short = 'n', value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u16).range(1..=1000))]
    limit: u16,
    /// Print the broker's response.
    #[arg(long)]
    json: bool,
}

/// Which lines to summarise, and how to print the result.
#[derive(Clone, Copy)]
pub(super) struct SummaryRequest<'a> {
    pub(super) query: Option<&'a str>,
    pub(super) time: &'a TimeArgs,
    pub(super) limit: usize,
    pub(super) is_json: bool,
}

pub(super) fn top(api: &LogApi<'_>, args: &LogTopArgs) -> Result<(), CliError> {
    let request = SummaryRequest {
        query: args.query.as_deref(),
        time: &args.time,
        limit: args.limit.into(),
        is_json: args.json,
    };
    match args.field.as_str() {
        "patterns" => patterns(api, request),
        "services" => values(api, "service_name", request),
        query if query.starts_with(['{', '|']) => Err(CliError::usage(format!(
            "expected a field before the query, as in: strobe logs top services '{query}'"
        ))),
        field => values(api, field, request),
    }
}

pub(super) fn patterns(api: &LogApi<'_>, request: SummaryRequest<'_>) -> Result<(), CliError> {
    let answer = api.post("/api/strobe/v1/logs/patterns", request.params()?)?;
    let listed = items(&answer["patterns"]);
    let service = |pattern: &Value| foreign::line(&cell(&pattern["service_name"])).to_string();
    let width =
        listed.iter().map(|it| service(it).chars().count()).fold("SERVICE".len(), usize::max);

    let rows = listed.iter().map(|pattern| {
        let text = cell(&pattern["pattern"]);
        let counts = counts(&pattern["lines"], &answer);
        format!(
            "{counts}  {:16}  {:width$}  {}",
            foreign::line(&cell(&pattern["id"])),
            service(pattern),
            foreign::line(&text)
        )
    });
    request.print(&answer, &format!("{:16}  {:width$}  PATTERN", "ID", "SERVICE"), rows.collect());
    if answer["pattern_count"].as_u64().is_some_and(|count| count > listed.len() as u64) {
        complain(&format!(
            "These are the {} most frequent of {} patterns.",
            listed.len(),
            answer["pattern_count"]
        ));
    }
    Ok(())
}

fn values(api: &LogApi<'_>, field: &str, request: SummaryRequest<'_>) -> Result<(), CliError> {
    let answer = api.post("/api/strobe/v1/logs/top", request.params()?.with("field", field))?;
    let listed = items(&answer["values"]);
    let rows = listed.iter().map(|it| {
        format!("{}  {}", counts(&it["lines"], &answer), foreign::line(&cell(&it["value"])))
    });
    request.print(&answer, &field.to_uppercase(), rows.collect());

    let missed_max =
        listed.iter().filter_map(|it| it["missed_lines_max"].as_u64()).max().unwrap_or(0);
    match answer["value_count"].as_u64() {
        Some(count) if count > listed.len() as u64 => {
            complain(&format!("These are the {} most frequent of {count} values.", listed.len()));
        }
        Some(_) => {}
        None => complain(&format!(
            "There are too many values to count them all. A count may be up to {missed_max} too low, and no other \
             value has more than {} lines.",
            answer["unlisted_lines_max"]
        )),
    }
    Ok(())
}

impl SummaryRequest<'_> {
    fn params(self) -> Result<RequestParams, CliError> {
        let range = self.time.range(now_ns())?;
        Ok(RequestParams::of_query(&line_query(self.query.unwrap_or_default())?)
            .with_seconds("start", range.start_ns)
            .with_seconds("end", range.end_ns)
            .with_number("limit", self.limit))
    }

    fn print(self, answer: &Value, titles: &str, mut rows: Vec<String>) {
        if self.is_json {
            print(&answer.to_string());
        } else if rows.is_empty() {
            complain(
                "Nothing to count. Check the arguments, or try a longer range, such as --since 1d.",
            );
        } else {
            rows.insert(0, format!("{:>10}  {:>6}  {titles}", "LINES", "SHARE"));
            print(&rows.join("\n"));
        }
        print_warnings(answer);
    }
}

/// Returns the columns of a number of lines and of its share.
fn counts(lines: &Value, answer: &Value) -> String {
    let share = lines.as_f64().unwrap_or(0.0) / answer["lines"].as_f64().unwrap_or(0.0).max(1.0);
    format!("{:>10}  {:>5.1}%", lines.as_u64().unwrap_or(0), 100.0 * share)
}
