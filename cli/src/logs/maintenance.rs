//! `strobe logs compact` and `strobe logs delete`.

use super::api::{LogApi, RequestParams};
use super::time_range::{format_time, now_ns, parse_time};
use crate::error::CliError;
use crate::output::print;
use crate::query::print_warnings;
use crate::query_answer::ApiAnswer;
use std::io::{self, IsTerminal};
use std::ops::Range;
use std::time::Duration;
use strobe_broker::answers::{CompactionStatus, CompactionTicket, LogDeletionReceipt};
use strobe_logql::syntax::ast::{LogExpr, LogQlExpr};
use strobe_logql::syntax::parse;
use strobe_wire::program::complain;

#[derive(Debug, clap::Args)]
pub(super) struct DeleteArgs {
    /// A stream selector, with optional line filters, such as '{service_name="shop"} |= "card="'.
    selector: String,
    /// Start time: RFC 3339, a date and time in UTC, Unix seconds, or a duration before now.
    #[arg(long, value_name = "TIME")]
    from: String,
    /// End time, exclusive.
    #[arg(long, value_name = "TIME", default_value = "now")]
    to: String,
    /// Do not ask for confirmation.
    #[arg(long, short)]
    yes: bool,
}

#[expect(clippy::disallowed_methods, reason = "a command that waits for the broker")]
pub(super) fn compact(api: &LogApi<'_>) -> Result<(), CliError> {
    let CompactionTicket { ticket } = api.post(COMPACT_PATH, RequestParams::default())?;
    let params = RequestParams::default().with_number("ticket", ticket);
    loop {
        match api.get(COMPACT_PATH, &params)? {
            CompactionStatus { error: Some(why), .. } => {
                return Err(CliError::Unsuccessful(format!("compaction failed: {why}")));
            }
            CompactionStatus { is_done: true, bytes, entries, .. } => {
                print(&format!("Compacted: {entries} lines take {bytes} bytes."));
                return Ok(());
            }
            CompactionStatus { .. } => std::thread::sleep(POLL_INTERVAL),
        }
    }
}

pub(super) fn delete(api: &LogApi<'_>, args: &DeleteArgs) -> Result<(), CliError> {
    let LogQlExpr::Log(log) = parse(&args.selector).map_err(CliError::library)? else {
        return Err(CliError::usage(
            "expected a stream selector with line filters, not a metric query",
        ));
    };
    let now_ns = now_ns();
    let range = parse_time("--from", &args.from, now_ns)?..parse_time("--to", &args.to, now_ns)?;
    if range.is_empty() {
        return Err(CliError::usage("--from must be before --to"));
    }

    let what = format!("{log} from {} to {}", format_time(range.start), format_time(range.end));
    if !args.yes {
        if !io::stdin().is_terminal() {
            return Err(CliError::usage(format!(
                "this would permanently delete {what}; confirm with --yes"
            )));
        }
        let lines = count(api, &log, &range).unwrap_or_else(|| "all".to_owned());
        confirm(&format!("Permanently delete {lines} lines of {what}? Type yes to confirm:"))?;
    }

    let params = RequestParams::of_query(&args.selector)
        .with_seconds("start", range.start)
        .with_seconds("end", range.end);
    let outcome: LogDeletionReceipt = api.post("/api/strobe/v1/logs/delete", params)?;
    print(&format!("Deleted {what} (request {}).", outcome.id));
    complain(DERIVED_TEXT);
    print_warnings(&outcome.warnings);
    Ok(())
}

/// Returns the number of matching lines, unless it cannot be had exactly.
fn count(api: &LogApi<'_>, log: &LogExpr, range: &Range<i64>) -> Option<String> {
    // A range of LogQL includes its end and not its start.
    let query = format!("sum(count_over_time({log} [{}ns]))", range.end - range.start);
    let params = RequestParams::of_query(&query).with_seconds("time", range.end - 1);
    let answer: ApiAnswer = api.post("/loki/api/v1/query", params).ok()?;
    answer.warnings.is_empty().then(|| answer.data.total().to_owned())
}

fn confirm(question: &str) -> Result<(), CliError> {
    complain(question);
    let mut reply = String::new();
    io::stdin().read_line(&mut reply).map_err(CliError::input("standard input"))?;
    match reply.trim().to_ascii_lowercase().as_str() {
        "yes" | "y" => Ok(()),
        _ => Err(CliError::Unconfirmed("nothing was deleted")),
    }
}

const COMPACT_PATH: &str = "/api/strobe/v1/logs/compact";
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const DERIVED_TEXT: &str = "note: text that was copied from these lines stays in labels that your own pipelines and \
     rules have made, in notifications, and in backups; see docs/logs/retention.md";
