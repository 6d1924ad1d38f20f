//! `strobe logs patterns`: groups lines by the statement that printed them.

mod file;
mod input;

use super::api::LogApi;
use super::printer::OutputError;
use super::statistics::{self, SummaryRequest};
use super::time_range::TimeArgs;
use crate::error::CliError;
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct PatternsArgs {
    /// A log file, which may be compressed with gzip, or `-` for standard input. No broker is needed. Without it, the
    /// broker's lines are grouped.
    file: Option<PathBuf>,
    /// The broker's lines to group: a LogQL log query, or words that a line must all contain.
    #[arg(long, conflicts_with = "file")]
    query: Option<String>,
    #[command(flatten)]
    time: TimeArgs,
    /// Print the id of each line's pattern, one for each input line.
    #[arg(long, requires = "file", conflicts_with_all = ["json", "limit"])]
    per_line: bool,
    /// Print one JSON object per pattern, with a sample line. For a broker, print its response.
    #[arg(long)]
    json: bool,
    /// Show only the N patterns with the most lines, or all if N is 0.
    #[arg(long, short = 'n', value_name = "N")]
    limit: Option<usize>,
}

pub(super) fn run<'a>(
    args: &PatternsArgs,
    api: impl FnOnce() -> Result<LogApi<'a>, CliError>,
) -> Result<(), CliError> {
    let limit = args.limit.filter(|limit| *limit > 0).unwrap_or(usize::MAX);
    let Some(path) = &args.file else {
        let request = SummaryRequest {
            query: args.query.as_deref(),
            time: &args.time,
            limit: limit.min(BROKER_LIMIT_MAX),
            is_json: args.json,
        };
        return statistics::patterns(&api()?, request);
    };
    if args.time != TimeArgs::default() {
        return Err(CliError::usage(
            "--since, --from and --to apply to a broker's lines, not to a file",
        ));
    }

    let report = match (args.per_line, args.json) {
        (true, _) => file::PatternReport::PerLine,
        (_, true) => file::PatternReport::Json,
        _ => file::PatternReport::Table,
    };
    match file::run(path, report, limit) {
        Ok(()) | Err(OutputError::ClosedPipe) => Ok(()),
        Err(OutputError::Failed(why)) => Err(why),
    }
}

const BROKER_LIMIT_MAX: usize = 1000;
const EXAMPLES: &str = "Examples:
  strobe logs patterns --query '{service_name=\"nginx\"}' --since 1d
  strobe logs patterns /var/log/syslog
  journalctl -b | strobe logs patterns - -n 20
  strobe logs patterns app.log --per-line | paste - app.log";
