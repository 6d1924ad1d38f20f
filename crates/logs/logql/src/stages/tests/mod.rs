//! Pipelines on lines, by tables. A row is `pipeline ¦ line ¦ result`.

mod allocation;
mod filters;
mod parsers;
mod properties;
mod samples;
mod templates;

use super::{LabelCategory, Pipeline, ProcessedLine};
use crate::syntax::ast::{LogExpr, LogQlExpr};
use crate::syntax::parse;
use strobe_wire::logs::{LogEntry, LogLabel};

fn stream() -> Vec<LogLabel> {
    let label = |[name, value]: [&str; 2]| LogLabel { name: name.into(), value: value.into() };
    [["host", "web1"], ["job", "shop"]].map(label).into()
}

#[track_caller]
fn log_expr(stages: &str) -> LogExpr {
    match parse(&format!("{{job=\"shop\"}} {stages}")) {
        Ok(LogQlExpr::Log(log)) => log,
        other => panic!("{stages}: {other:?}"),
    }
}

#[track_caller]
fn compile(stages: &str) -> Pipeline {
    Pipeline::compile(&log_expr(stages), NOW_NS).unwrap()
}

/// Does what a scan and the engine do with one entry.
fn run<T>(
    pipeline: &Pipeline,
    entry: &LogEntry<'_>,
    read: impl Fn(ProcessedLine<'_>) -> T,
) -> Option<T> {
    if !entry.marks.is_gap && !pipeline.line_filter().matches(entry.text) {
        return None;
    }
    let entry = LogEntry { text: if pipeline.needs_text() { entry.text } else { b"" }, ..*entry };
    pipeline.processor().process(&stream(), &entry).map(read)
}

/// Returns the labels that stages have set, without the details of an error, or `dropped`.
fn parsed(stages: &str, line: &[u8]) -> String {
    let labels = run(&compile(stages), &LogEntry::new(TIME_NS, line), |line| {
        let labels = line.labels().filter(|it| it.category == LabelCategory::Parsed);
        let labels = labels.filter(|it| it.name != "__error_details__");
        labels.map(|it| format!("{}={}", it.name, it.value)).collect::<Vec<_>>().join("; ")
    });
    labels.unwrap_or_else(|| "dropped".to_owned())
}

fn all_labels(line: ProcessedLine<'_>) -> String {
    line.labels().map(|it| format!("{}={}", it.name, it.value)).collect::<Vec<_>>().join("; ")
}

/// Checks all rows, and reports every one that differs.
#[track_caller]
fn check(table: &str, result: impl Fn(&str, &[u8]) -> String) {
    let mut failures = Vec::new();
    for row in table.trim().lines() {
        let cells: Vec<_> = row.split('¦').map(str::trim).collect();
        let [stages, line, expected] = *cells else { panic!("not three cells: {row}") };
        let actual = result(stages, line.as_bytes());
        if actual != expected {
            failures.push(format!("{}\n    got {actual}", row.trim()));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// 2024-03-05 06:07:08.25 UTC.
const TIME_NS: i64 = 1_709_618_828_250_000_000;
const NOW_NS: i64 = 1_800_000_000_000_000_000;
