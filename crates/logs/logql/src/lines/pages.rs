//! Paging by key, and the context of a line.

use super::json::to_json;
use super::line::ResultLine;
use super::scan::LineTask;
use crate::cluster::gather::QueryRun;
use crate::engine::{LogEngine, checked_range};
use crate::error::LogQueryError;
use crate::limits::LogQueryLimits;
use serde::{Deserialize, Serialize};
use strobe_wire::logs::{EntryKey, LogLabel};

/// The order of lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Direction {
    /// Oldest first.
    Forward,
    /// Newest first.
    Backward,
}

/// A request for one page of a log query.
#[derive(Clone, Copy, Debug)]
pub struct PageQuery<'a> {
    /// The log query.
    pub query: &'a str,
    /// Inclusive.
    pub start_ns: i64,
    /// Exclusive.
    pub end_ns: i64,
    /// The most lines to return.
    pub limit: usize,
    /// Their order.
    pub direction: Direction,
    /// The last key of the previous page.
    pub after: Option<EntryKey>,
}

/// One page of a log query.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct LinePage {
    /// The lines, in the requested order.
    pub lines: Vec<ResultLine>,
    /// Whether the page ended at the limit or at the size of a response. The next one may be empty.
    pub has_more: bool,
    /// The size of the lines that were searched for it.
    #[serde(default)]
    pub bytes_read: u64,
    /// Why lines may be missing.
    pub warnings: Vec<strobe_store::Note>,
}

/// A request for the neighbours of a line in its stream.
#[derive(Clone, Copy, Debug)]
pub struct ContextQuery<'a> {
    /// The line's [`ResultLine::stream`].
    pub stream: &'a [LogLabel],
    /// The line's key.
    pub key: EntryKey,
    /// How many earlier lines to return.
    pub before: usize,
    /// How many later lines to return.
    pub after: usize,
}

/// The neighbours of a line.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct LineContext {
    /// The earlier ones, oldest first.
    pub before: Vec<ResultLine>,
    /// The later ones, oldest first.
    pub after: Vec<ResultLine>,
    /// Why lines may be missing.
    pub warnings: Vec<String>,
}

impl LogEngine<'_> {
    /// Returns one page of a log query. Lines with equal timestamps are neither lost nor repeated between pages.
    ///
    /// # Errors
    /// The query is invalid or exceeds a limit, or the store fails.
    pub fn page(&self, request: &PageQuery<'_>) -> Result<LinePage, LogQueryError> {
        let time_ns = checked_range(request.start_ns..request.end_ns)?;
        let task = LineTask {
            is_backward: request.direction == Direction::Backward,
            after: request.after,
            ..LineTask::newest(request.query, time_ns, request.limit)
        };

        let mut run = QueryRun::new(self);
        let merged = task.gather(&mut run)?;
        let lines = merged.lines.into_iter().map(|placed| placed.line).collect();
        Ok(LinePage {
            lines,
            has_more: merged.has_more,
            bytes_read: run.notes.bytes,
            warnings: run.notes(),
        })
    }

    /// Returns the lines around one line in its stream.
    ///
    /// # Errors
    /// The request exceeds a limit, or the store fails.
    pub fn context(&self, request: &ContextQuery<'_>) -> Result<LineContext, LogQueryError> {
        let mut stream = request.stream.to_vec();
        stream.sort();
        let time_ns = request.key.time_ns;
        let earlier = LineTask {
            stream: Some(stream),
            after: Some(request.key),
            ..LineTask::newest("", i64::MIN..time_ns.saturating_add(1), request.before)
        };
        let later = LineTask {
            time_ns: time_ns..i64::MAX,
            is_backward: false,
            limit: request.after,
            ..earlier.clone()
        };

        // The two sides share one response.
        let output_bytes_max = self.limits.output_bytes_max / 2;
        let limits = LogQueryLimits { output_bytes_max, ..self.limits };
        let mut run = QueryRun::new(&LogEngine { limits, ..*self });
        let mut before = lines_up_to_size(&earlier, &mut run)?;
        before.reverse();
        let after = lines_up_to_size(&later, &mut run)?;
        Ok(LineContext { before, after, warnings: run.warnings() })
    }
}

impl LinePage {
    /// Returns it as JSON.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        to_json(self)
    }
}

impl LineContext {
    /// Returns it as JSON.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        to_json(self)
    }
}

/// Returns a task's lines, with a warning if they are fewer than requested because of their size.
pub(crate) fn lines_up_to_size(
    task: &LineTask,
    run: &mut QueryRun<'_>,
) -> Result<Vec<ResultLine>, LogQueryError> {
    if task.limit == 0 {
        return Ok(Vec::new());
    }
    let merged = task.gather(run)?;
    if merged.has_more && merged.lines.len() < task.limit {
        warn_of_size(run, merged.lines.len());
    }
    Ok(merged.lines.into_iter().map(|placed| placed.line).collect())
}

pub(crate) fn warn_of_size(run: &mut QueryRun<'_>, lines: usize) {
    run.notes.warnings.push(
        format!(
            "more lines match, but only {lines} fit into a response of {} bytes",
            run.engine.limits.output_bytes_max
        )
        .into(),
    );
}
