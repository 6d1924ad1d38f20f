//! Loki's `query` and `query_range`.

use crate::cluster::gather::QueryRun;
use crate::engine::{LogEngine, checked_range};
use crate::error::LogQueryError;
use crate::lines::line::ResultLine;
use crate::lines::pages::{Direction, lines_up_to_size, warn_of_size};
use crate::lines::scan::{LineRoom, LineTask};
use crate::metric::eval::evaluate;
use crate::metric::steps::StepRange;
use crate::response::{QueryData, QueryResponse, ResultPoint};
use crate::syntax::ast::LogQlExpr;
use crate::syntax::parse;

/// A query at one point in time.
#[derive(Clone, Copy, Debug)]
pub struct InstantQuery<'a> {
    /// A metric query.
    pub query: &'a str,
    /// When it is evaluated.
    pub time_ns: i64,
    /// Not used: it applies to log queries, which are refused.
    pub limit: usize,
    /// Not used either.
    pub direction: Direction,
}

/// A query over a time range.
#[derive(Clone, Copy, Debug)]
pub struct RangeQuery<'a> {
    /// A log query or a metric query.
    pub query: &'a str,
    /// The first step, or the time of the oldest line.
    pub start_ns: i64,
    /// No step is after it, and every line is before it.
    pub end_ns: i64,
    /// The distance between the steps of a metric query.
    pub step_ns: i64,
    /// The least distance between the lines of a log query.
    pub interval_ns: Option<i64>,
    /// The most lines to return.
    pub limit: usize,
    /// Their order.
    pub direction: Direction,
}

impl LogEngine<'_> {
    /// Evaluates a metric query at one point in time.
    ///
    /// # Errors
    /// The query is invalid, is a log query or exceeds a limit, or the store fails.
    pub fn query(&self, request: &InstantQuery<'_>) -> Result<QueryResponse, LogQueryError> {
        let LogQlExpr::Metric(expr) = parse(request.query)? else {
            return Err(LogQueryError::invalid(
                "log queries are not supported as instant queries; use a range query",
            ));
        };

        let mut run = QueryRun::new(self);
        let series = evaluate(&mut run, request.query, &expr, StepRange::once(request.time_ns))?;
        let data = if expr.is_scalar() {
            let value = series.iter().flat_map(|it| &it.points).next().map(|point| point.value);
            let value = value.unwrap_or(f64::NAN);
            QueryData::Scalar(ResultPoint { time_ns: request.time_ns, value })
        } else {
            QueryData::Vector(series)
        };
        Ok(QueryResponse::new(data, &run))
    }

    /// Evaluates a log query or a metric query over a time range.
    ///
    /// # Errors
    /// The query is invalid or exceeds a limit, or the store fails.
    pub fn query_range(&self, request: &RangeQuery<'_>) -> Result<QueryResponse, LogQueryError> {
        let time_ns = checked_range(request.start_ns..request.end_ns)?;
        let mut run = QueryRun::new(self);
        let data = match parse(request.query)? {
            LogQlExpr::Metric(expr) => {
                let steps = StepRange::over(&time_ns, request.step_ns, &self.limits)?;
                let mut series = evaluate(&mut run, request.query, &expr, steps)?;
                series.sort_by(|a, b| a.labels.cmp(&b.labels));
                QueryData::Matrix(series)
            }
            LogQlExpr::Log(_) => {
                let task = LineTask {
                    is_backward: request.direction == Direction::Backward,
                    ..LineTask::newest(request.query, time_ns, request.limit)
                };
                QueryData::Streams(match request.interval_ns.unwrap_or(0) {
                    ..0 => return Err(LogQueryError::invalid("interval must not be negative")),
                    0 => lines_up_to_size(&task, &mut run)?,
                    interval_ns => spaced_lines(task, interval_ns, &mut run)?,
                })
            }
        };
        Ok(QueryResponse::new(data, &run))
    }
}

/// Returns lines that are at least `interval_ns` apart.
fn spaced_lines(
    mut task: LineTask,
    interval_ns: i64,
    run: &mut QueryRun<'_>,
) -> Result<Vec<ResultLine>, LogQueryError> {
    run.engine.limits.check_lines(task.limit)?;
    let mut room = LineRoom { lines: task.limit, bytes: run.engine.limits.line_bytes_max() };

    // Which line is next depends on the lines of all brokers, so only a single broker can skip during its scan.
    if run.members.is_empty() {
        task.interval_ns = interval_ns.unsigned_abs();
    } else {
        task.limit = task.limit.min(SPACED_PAGE_LINES);
    }

    let mut lines = Vec::new();
    while room.lines > 0 && !task.time_ns.is_empty() {
        let page = task.gather(run)?;
        for line in page.lines.into_iter().map(|placed| placed.line) {
            let time_ns = line.key.time_ns;
            if room.lines == 0 || !task.time_ns.contains(&time_ns) {
                continue;
            }
            if !room.admit(&line) {
                warn_of_size(run, lines.len());
                return Ok(lines);
            }

            lines.push(line);
            if task.is_backward {
                task.time_ns.end = time_ns.saturating_sub(interval_ns - 1);
            } else {
                task.time_ns.start = time_ns.saturating_add(interval_ns);
            }
        }
        if !page.has_more {
            break;
        }
    }
    Ok(lines)
}

/// A page may yield only one line, so it is small.
const SPACED_PAGE_LINES: usize = 100;
