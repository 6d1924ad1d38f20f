//! `strobe logs top`, and the patterns of a broker's lines.

use super::api::{LogApi, RequestParams};
use super::line_query;
use super::time_range::{TimeArgs, now_ns};
use crate::client::parse_answer;
use crate::error::CliError;
use crate::output::{complain, print};
use crate::query::print_warnings;
use strobe_broker::answers::{LogPattern, LogPatternList, LogTopList};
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
    let body = api.post_text("/api/strobe/v1/logs/patterns", request.params()?)?;
    let LogPatternList { patterns, pattern_count, lines, warnings, .. } = parse_answer(&body)?;
    let service = |pattern: &LogPattern| foreign::line(&pattern.service_name).to_string();
    let width =
        patterns.iter().map(|it| service(it).chars().count()).fold("SERVICE".len(), usize::max);

    let rows = patterns.iter().map(|pattern| {
        format!(
            "{}  {:16}  {:width$}  {}",
            counts(pattern.lines, lines),
            foreign::line(&pattern.id),
            service(pattern),
            foreign::line(&pattern.pattern)
        )
    });
    request.print(&body, &format!("{:16}  {:width$}  PATTERN", "ID", "SERVICE"), rows.collect());
    print_warnings(&warnings);
    if pattern_count > patterns.len() {
        complain(&format!(
            "These are the {} most frequent of {pattern_count} patterns.",
            patterns.len()
        ));
    }
    Ok(())
}

fn values(api: &LogApi<'_>, field: &str, request: SummaryRequest<'_>) -> Result<(), CliError> {
    let body = api.post_text("/api/strobe/v1/logs/top", request.params()?.with("field", field))?;
    let answer: LogTopList = parse_answer(&body)?;
    let listed = &answer.values;
    let rows = listed
        .iter()
        .map(|it| format!("{}  {}", counts(it.lines, answer.lines), foreign::line(&it.value)));
    request.print(&body, &field.to_uppercase(), rows.collect());
    print_warnings(&answer.warnings);

    let missed_max = listed.iter().map(|it| it.missed_lines_max).max().unwrap_or(0);
    match answer.value_count {
        Some(count) if count > listed.len() => {
            complain(&format!("These are the {} most frequent of {count} values.", listed.len()));
        }
        Some(_) => {}
        None => complain(&format!(
            "There are too many values to count them all. A count may be up to {missed_max} too low, and no other \
             value has more than {} lines.",
            answer.unlisted_lines_max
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

    fn print(self, body: &str, titles: &str, mut rows: Vec<String>) {
        if self.is_json {
            print(body);
        } else if rows.is_empty() {
            complain(
                "Nothing to count. Check the arguments, or try a longer range, such as --since 1d.",
            );
        } else {
            rows.insert(0, format!("{:>10}  {:>6}  {titles}", "LINES", "SHARE"));
            print(&rows.join("\n"));
        }
    }
}

/// Returns the columns of a number of lines and of its share.
fn counts(lines: u64, all_lines: u64) -> String {
    format!("{lines:>10}  {:>5.1}%", 100.0 * lines as f64 / all_lines.max(1) as f64)
}
