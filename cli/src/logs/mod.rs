//! `strobe logs`: searches and follows logs, and compacts or deletes them.
//!
//! Lines go to standard output, oldest first. Warnings and hints go to standard error.

mod api;
mod context;
mod export;
mod follow;
mod maintenance;
mod metrics;
mod patterns;
mod pipeline_test;
mod printer;
mod query_text;
mod search;
mod sources;
mod statistics;
mod time_range;

use crate::ask::BrokerTarget;
use crate::error::CliError;
use api::LogApi;
use printer::{LinePrinter, OutputError, OutputFormat};
use query_text::{SearchKind, SearchQuery};
use search::LineSearch;
use time_range::TimeArgs;

/// `strobe logs`.
#[derive(Debug, clap::Args)]
#[command(disable_help_subcommand = true, after_help = EXAMPLES, mut_args = global_if_target)]
pub(crate) struct LogsArgs {
    #[command(flatten)]
    to: BrokerTarget,
    #[command(flatten)]
    search: SearchArgs,
    #[command(subcommand)]
    command: Option<LogsCommand>,
}

#[derive(Debug, Default, PartialEq, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
struct SearchArgs {
    /// A LogQL query, or words and phrases that a line must all contain. By default all lines are shown.
    query: Vec<String>,
    #[command(flatten)]
    time: TimeArgs,
    /// Show the newest N lines, or all lines if N is 0 [default: 100].
    #[arg(long, short = 'n', value_name = "N")]
    limit: Option<usize>,
    /// Keep printing lines as they arrive.
    #[arg(long, short, conflicts_with_all = ["to", "context"])]
    follow: bool,
    /// Show N lines of the same stream before and after each match.
    #[arg(long, short = 'C', value_name = "N", value_parser = clap::value_parser!(u16).range(..1000))]
    context: Option<u16>,
    /// Ignore the case of words and phrases.
    #[arg(long, short)]
    ignore_case: bool,
    /// Print one JSON object per line, with all labels.
    #[arg(long, conflicts_with = "raw")]
    json: bool,
    /// Print only the text. A pipe or a file gets the original bytes.
    #[arg(long)]
    raw: bool,
}

#[derive(Debug, clap::Subcommand)]
enum LogsCommand {
    /// Group lines by the statement that printed them.
    Patterns(patterns::PatternsArgs),
    /// Write all matching lines as Parquet, JSON lines or CSV.
    Export(export::LogExportArgs),
    /// List the patterns, the services, or the values of a field that have the most lines.
    Top(statistics::LogTopArgs),
    /// List this host's log sources, with their position, lag and last error.
    Sources(sources::SourcesArgs),
    /// Seal and compact a broker's logs now, and wait until that is done.
    Compact,
    /// Delete lines permanently.
    Delete(maintenance::DeleteArgs),
    /// Show what each step of a pipeline does to the lines of a file.
    Test(pipeline_test::PipelineTestArgs),
}

/// Returns the LogQL for a filter that was typed as one text: a log query, or words that a line must all contain.
pub(crate) fn line_query(filter: &str) -> Result<String, CliError> {
    let filter = filter.trim();
    let words = match filter.starts_with(['{', '|']) {
        true => vec![filter.to_owned()],
        false => filter.split_whitespace().map(str::to_owned).collect(),
    };
    match SearchQuery::of_words(&words, false)? {
        SearchQuery { text, kind: SearchKind::Lines { .. } } => Ok(text),
        _ => Err(CliError::usage("expected words or a log query, but found a metric query")),
    }
}

pub(crate) fn run(args: &LogsArgs) -> Result<(), CliError> {
    // A command that works on a file must not fail over the options that choose a broker.
    let api = || LogApi::new(&args.to);
    match &args.command {
        Some(_) if args.search != SearchArgs::default() => {
            Err(CliError::usage(SUBCOMMAND_WITH_OPTIONS))
        }
        Some(LogsCommand::Export(args)) => export::run(&api()?, args),
        Some(LogsCommand::Patterns(args)) => patterns::run(args, api),
        Some(LogsCommand::Top(args)) => statistics::top(&api()?, args),
        Some(LogsCommand::Sources(own)) => sources::run(&args.to, own),
        Some(LogsCommand::Compact) => maintenance::compact(&api()?),
        Some(LogsCommand::Delete(args)) => maintenance::delete(&api()?, args),
        Some(LogsCommand::Test(args)) => pipeline_test::run(args),
        None => match search(&api()?, &args.search) {
            Ok(()) | Err(OutputError::ClosedPipe) => Ok(()),
            Err(OutputError::Failed(why)) => Err(why),
        },
    }
}

fn search(api: &LogApi<'_>, args: &SearchArgs) -> Result<(), OutputError> {
    let query = SearchQuery::of_words(&args.query, args.ignore_case)?;
    let now_ns = time_range::now_ns();
    let highlight = match query.kind {
        SearchKind::Lines { highlight } => highlight,
        SearchKind::Metric if args.follow || args.raw || args.context.is_some() => {
            return Err(CliError::usage(
                "-f, -C and --raw apply to log queries, not to metric queries",
            )
            .into());
        }
        SearchKind::Metric => return Ok(metrics::run(api, &query.text, &args.time, args.json)?),
    };

    let format = match (args.json, args.raw) {
        (true, _) => OutputFormat::Json,
        (_, true) => OutputFormat::Raw,
        _ => OutputFormat::Text,
    };
    let mut printer = LinePrinter::for_stdout(format, highlight);
    let search = LineSearch {
        api,
        query: &query.text,
        range: args.time.range(now_ns)?,
        limit: Some(args.limit.unwrap_or(DEFAULT_LIMIT)).filter(|limit| *limit > 0),
    };
    match args.follow {
        true => follow::run(&search, &mut printer),
        false => search.run(args.context.unwrap_or(0).into(), &mut printer),
    }
}

/// Lets the options that choose the broker stand before or after a subcommand.
fn global_if_target(arg: clap::Arg) -> clap::Arg {
    let is_target = ["dir", "url", "key_file", "ca_file"].contains(&arg.get_id().as_str());
    arg.global(is_target)
}

const DEFAULT_LIMIT: usize = 100;
const SUBCOMMAND_WITH_OPTIONS: &str = "search options do not apply to a subcommand; to search for its name as a \
    word, put `--` before it";
const EXAMPLES: &str = r#"Examples:
  strobe logs 'connection refused' --since 1d -C 3
  strobe logs -f '{service_name="nginx"} | json | status >= 500'
  strobe logs 'sum by (instance) (count_over_time({service_name="sshd"}[1h]))'
  strobe logs -- compact"#;
