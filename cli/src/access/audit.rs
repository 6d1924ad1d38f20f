//! `strobe audit`: prints this broker's log, searches those of all brokers, or verifies the chain.

use crate::ask::LocalBroker;
use crate::client::{BrokerRequest, parse_answer, time_cell};
use crate::error::CliError;
use crate::output::{complain, print, table};
use std::process::ExitCode;
use strobe_broker::answers::AuditVerification;
use strobe_broker::answers::{AuditListing, ListedAuditEntry};
use strobe_broker::api::moment_ms;
use strobe_wire::settings::duration_ms;

/// Search or verify the audit log.
#[derive(Debug, clap::Args)]
pub(crate) struct AuditArgs {
    #[command(flatten)]
    to: LocalBroker,
    /// Verify that the log was not modified or truncated; exit code 1 if it was.
    #[arg(long, conflicts_with = "AuditFilters")]
    verify: bool,
    /// Number of most recent entries to show.
    #[arg(long, value_name = "COUNT", default_value_t = 100)]
    last: usize,
    #[command(flatten)]
    filters: AuditFilters,
}

#[derive(Debug, Default, PartialEq, clap::Args)]
#[command(next_help_heading = "Search all brokers, newest first")]
struct AuditFilters {
    /// Filter by user name, or by key:NAME.
    #[arg(long, value_name = "NAME")]
    who: Option<String>,
    /// Filter by action prefix, such as users or sign-in.
    #[arg(long, value_name = "ACTION")]
    what: Option<String>,
    /// Filter by text in any field.
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Show only denied or failed actions.
    #[arg(long)]
    failed: bool,
    /// Start time: 7d, 2024-02-29 or 2024-02-29T12:30:00Z.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    since: Option<String>,
    /// End time.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    until: Option<String>,
    /// Show all matching entries, not only the most recent.
    #[arg(long, conflicts_with = "last")]
    all: bool,
    /// Output format; JSON lines by default.
    #[arg(long)]
    format: Option<AuditFormat>,
}

#[derive(Clone, Copy, PartialEq, Debug, clap::ValueEnum)]
enum AuditFormat {
    Json,
    Table,
    Csv,
}

/// What is left to know of a page that has been printed.
#[derive(Default)]
struct PrintedPage {
    count: usize,
    next: Option<String>,
    warnings: Vec<String>,
}

pub(crate) fn run(args: &AuditArgs) -> Result<ExitCode, CliError> {
    if args.verify {
        return verify(&args.to);
    }
    if args.filters != AuditFilters::default() {
        search(args)?;
    } else {
        print(&args.to.call("GET", LOCAL_LOG, &format!("last={}", args.last))?);
    }
    Ok(ExitCode::SUCCESS)
}

fn search(AuditArgs { to, last, filters, .. }: &AuditArgs) -> Result<(), CliError> {
    let format = filters.format.unwrap_or(AuditFormat::Json);
    let (mut left, mut cursor) = (if filters.all { usize::MAX } else { *last }, None);

    // Each page is printed as it comes, so an export of any length takes little memory.
    while 0 < left {
        let text = BrokerRequest::to("audit/entries")
            .with("who", &filters.who)
            .with("what", &filters.what)
            .with("search", &filters.search)
            .with("failed", filters.failed.then_some(1))
            .with("since", &filters.since)
            .with("until", &filters.until)
            .with("format", (format == AuditFormat::Csv).then_some("csv"))
            .with("limit", [left.min(PAGE_ENTRIES)])
            .with("cursor", &cursor)
            .text(&to.target()?)?;
        let page = match format {
            // Only the first page's header is wanted.
            AuditFormat::Csv => print_csv(&text, usize::from(cursor.is_some())),
            _ => print_entries(parse_answer(&text)?, format),
        };

        page.warnings.iter().for_each(complain);
        (left, cursor) = (left.saturating_sub(page.count), page.next);
        if cursor.is_none() {
            return Ok(());
        }
    }
    complain("older entries are not shown; use --all or --last to see more");
    Ok(())
}

fn print_entries(
    AuditListing { entries, next, warnings }: AuditListing,
    format: AuditFormat,
) -> PrintedPage {
    let row = |ListedAuditEntry { record, .. }: &ListedAuditEntry| {
        let times = record.count.map(|count| format!("{count} × ")).unwrap_or_default();
        let from = record.from.clone().unwrap_or_default();
        vec![
            time_cell(record.at_ms),
            record.who.clone(),
            from,
            record.what.clone(),
            record.on.clone(),
            times + &record.outcome,
        ]
    };
    if format == AuditFormat::Table {
        let rows: Vec<_> = entries.iter().map(row).collect();
        print(&table(&["TIME", "WHO", "FROM", "WHAT", "ON", "OUTCOME"], &rows));
    } else {
        entries.iter().for_each(|entry| print(&serde_json::json!(entry).to_string()));
    }
    PrintedPage { count: entries.len(), next, warnings }
}

fn print_csv(text: &str, lines_to_skip: usize) -> PrintedPage {
    // The broker writes each row on one line, and only its notes about the export have no time.
    let mut page = PrintedPage::default();
    for (index, line) in text.lines().enumerate().skip(lines_to_skip) {
        let note = line.trim_matches(',');
        if let Some(rest) = note.strip_prefix("export/next,") {
            page.next = rest.split(',').next().map(str::to_owned);
        } else if let Some(warning) = note.strip_prefix("export/warning,,") {
            page.warnings.push(warning.to_owned());
        } else {
            print(line);
            page.count = index;
        }
    }
    page
}

fn verify(to: &LocalBroker) -> Result<ExitCode, CliError> {
    let AuditVerification { entries, agreed, broken } =
        parse_answer(&to.call("GET", LOCAL_LOG, "verify=1")?)?;
    for why in &broken {
        complain(why);
    }

    let agreed = agreed.unwrap_or(0);
    if !broken.is_empty() {
        print(&format!("{entries} entries, {} integrity errors.", broken.len()));
        return Ok(ExitCode::FAILURE);
    }
    print(&format!("{entries} entries, all intact; {agreed} confirmed by the replicated state."));
    Ok(ExitCode::SUCCESS)
}

/// Turns a time, a day in UTC or an age into Unix seconds.
fn parse_time(text: &str) -> Result<String, CliError> {
    let ago = || crate::up::wall_ms().checked_sub_unsigned(duration_ms(text).ok()?);
    let time_ms = moment_ms(text).or_else(|| moment_ms(&format!("{text}T00:00:00Z"))).or_else(ago);
    let time_ms = time_ms
        .ok_or_else(|| CliError::usage("expected 7d, 2024-02-29 or 2024-02-29T12:30:00Z"))?
        .max(0);
    Ok(format!("{}.{:03}", time_ms / 1000, time_ms % 1000))
}

const LOCAL_LOG: &str = "/api/strobe/v1/audit";
const PAGE_ENTRIES: usize = 1_000;
