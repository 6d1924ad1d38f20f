//! `strobe logs export`: writes all matching lines, or the samples of a metric query, to a file.

use super::api::{LogApi, RequestParams};
use super::query_text::{SearchKind, SearchQuery};
use super::time_range::{SearchRange, TimeArgs, now_ns};
use crate::error::CliError;
use crate::export::table::{Cell, Column, ColumnKind};
use crate::export::{ExportArgs, ExportError, ExportWriter, command_result, samples};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use std::borrow::Cow;
use strobe_logql::{ResultLine, format_key};

#[derive(Debug, clap::Args)]
pub(super) struct LogExportArgs {
    /// A LogQL query, or words and phrases that a line must all contain. By default all lines are exported.
    query: Vec<String>,
    #[command(flatten)]
    time: TimeArgs,
    /// Ignore the case of words and phrases.
    #[arg(long, short)]
    ignore_case: bool,
    /// The time between the samples of a metric query [default: a thousandth of the range].
    #[arg(long, value_name = "DURATION")]
    step: Option<String>,
    #[command(flatten)]
    file: ExportArgs,
}

pub(super) fn run(api: &LogApi<'_>, args: &LogExportArgs) -> Result<(), CliError> {
    let query = SearchQuery::of_words(&args.query, args.ignore_case)?;
    let range = args.time.range(now_ns())?;
    command_result(match query.kind {
        SearchKind::Lines { .. } if args.step.is_some() => {
            return Err(CliError::usage("--step applies to metric queries, not to log queries"));
        }
        SearchKind::Lines { .. } => export_lines(api, &query.text, range, &args.file),
        SearchKind::Metric => export_samples(api, &query.text, range, args),
    })
}

fn export_samples(
    api: &LogApi<'_>,
    query: &str,
    range: SearchRange,
    args: &LogExportArgs,
) -> Result<(), ExportError> {
    let range_ms = range.end_ns.abs_diff(range.start_ns) / 1_000_000;
    let step_ms = samples::step_ms(args.step.as_deref(), range_ms)?;
    let params = RequestParams::of_query(query)
        .with_seconds("start", range.start_ns)
        .with_seconds("end", range.end_ns)
        .with("step", &format!("{step_ms}ms"));
    samples::write(&args.file, &api.post("/loki/api/v1/query_range", params)?)
}

fn export_lines(
    api: &LogApi<'_>,
    query: &str,
    range: SearchRange,
    file: &ExportArgs,
) -> Result<(), ExportError> {
    let mut export = file.open(line_columns())?;

    // The end is fixed at the start, so that the export of a busy stream comes to an end.
    let params = RequestParams::of_query(query)
        .with_seconds("start", range.start_ns)
        .with_seconds("end", range.end_ns)
        .with("direction", "forward")
        .with_number("limit", PAGE_LINES);
    let mut after = String::new();
    loop {
        let page = api.page(params.clone().with("after", &after))?;
        page.warnings.iter().for_each(|warning| export.warn(&warning.to_string()));
        page.lines.iter().try_for_each(|line| add_line(&mut export, line))?;
        if !page.has_more {
            return export.finish();
        }
        let last =
            page.lines.last().ok_or_else(|| CliError::Unsuccessful(EMPTY_PAGE.to_owned()))?;
        after = format_key(last.key);
    }
}

fn line_columns() -> Vec<Column> {
    vec![
        Column::new("time", ColumnKind::Time),
        Column::new("instance", ColumnKind::Text),
        Column::new("service_name", ColumnKind::Text),
        Column::new("level", ColumnKind::Text),
        Column::new("line", ColumnKind::Text),
        Column::new("labels", ColumnKind::Labels),
        Column::new("fields", ColumnKind::Labels),
        Column::new("key", ColumnKind::Text),
        Column::new("line_base64", ColumnKind::Text),
    ]
}

fn add_line(export: &mut ExportWriter, line: &ResultLine) -> Result<(), ExportError> {
    let label = |name: &str| {
        let found = line.labels.iter().find(|label| label.name == name);
        Cell::optional(found.map(|label| label.value.as_str()))
    };

    // A map must not have a name twice. The sort is stable, so a parsed field wins.
    let mut fields = Vec::from_iter(line.parsed.iter().chain(&line.metadata).cloned());
    fields.sort_by(|a, b| a.name.cmp(&b.name));
    fields.dedup_by(|later, first| later.name == first.name);

    let text = String::from_utf8_lossy(&line.text);
    let original = matches!(text, Cow::Owned(_)).then(|| STANDARD.encode(&line.text));
    export.add(&[
        Cell::Time(line.key.time_ns),
        label("instance"),
        label("service_name"),
        Cell::Text(line.level.name().into()),
        Cell::Text(text),
        Cell::Labels(&line.labels),
        Cell::Labels(&fields),
        Cell::Text(format_key(line.key).into()),
        Cell::optional(original),
    ])
}

/// The broker shortens a page to its own limit.
const PAGE_LINES: usize = 5000;
const EMPTY_PAGE: &str = "the broker returned an empty page before the end";
