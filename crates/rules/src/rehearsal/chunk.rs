//! Evaluates an expression for many steps at a time, and hands out its answers one step at a time.
//!
//! A range query reads each sample once, where instant queries would read it for every step that sees it.
//! Chunks grow while an expression is asked often, and shrink when one exceeds the limits of a query.

use super::request::QueryFailure;
use crate::log_rules::language::QueryLanguage;
use crate::log_rules::{NO_LOGS, labels_of, to_ms, to_ns};
use crate::rule_state::RecordedSample;
use std::cell::RefCell;
use std::collections::BTreeSet;
use strobe_logql::{Direction, LogEngine, LogQueryError, QueryData, RangeQuery, ResultSeries};
use strobe_promql::{
    Deadline, QueryEngine, QueryError, QueryLimits, QueryOutput, RawSeries, SeriesLabels,
};
use strobe_store::TimeRange;

/// What the queries of one replay are run with.
#[derive(Debug)]
pub(super) struct QueryRunner<'a> {
    pub(super) engine: QueryEngine,
    pub(super) logs: Option<LogEngine<'a>>,
    /// What the answers about logs have lacked.
    pub(super) log_warnings: RefCell<BTreeSet<String>>,
    pub(super) limits: QueryLimits,
    pub(super) deadline: Deadline<'a>,
    /// No chunk reaches beyond this time.
    pub(super) end_ms: i64,
}

/// An expression, and its answers for the steps from `start_ms` on.
#[derive(Debug)]
pub(super) struct ChunkedQuery {
    expression: String,
    language: QueryLanguage,
    pub(super) step_ms: i64,
    start_ms: i64,
    steps: i64,
    /// The most steps that the limits are thought to allow.
    steps_max: i64,
    labels: Vec<SeriesLabels>,
    /// For each step: indices into `labels`, with values.
    rows: Vec<Vec<(usize, f64)>>,
    /// How many values `rows` has.
    pub(super) values: usize,
}

/// Why a chunk has no answer.
struct ChunkFailure {
    failure: QueryFailure,
    /// Whether the chunk may have been too large. A fault of the evaluation says nothing about that.
    may_be_size: bool,
}

impl ChunkedQuery {
    pub(super) fn new(expression: String, language: QueryLanguage, step_ms: i64) -> Self {
        let (labels, rows) = (Vec::new(), Vec::new());
        Self {
            expression,
            language,
            step_ms,
            start_ms: i64::MIN,
            steps: 0,
            steps_max: STEPS_MAX,
            labels,
            rows,
            values: 0,
        }
    }

    /// Drops the answers that were computed ahead. The next chunk is a small one.
    pub(super) fn forget(&mut self) {
        (self.labels, self.rows, self.values) = (Vec::new(), Vec::new(), 0);
        (self.start_ms, self.steps) = (i64::MIN, 0);
    }

    /// Returns what an instant query at `at_ms` would.
    pub(super) fn samples_at(
        &mut self,
        at_ms: i64,
        runner: &QueryRunner<'_>,
    ) -> Result<Vec<RecordedSample>, QueryFailure> {
        if self.row(at_ms).is_none() {
            (self.labels, self.rows, self.values) = (Vec::new(), Vec::new(), 0);
            let all = self.evaluate_from(at_ms, runner)?;
            self.keep_by_step(all);
        }
        let row = self.row(at_ms).unwrap_or_default().iter();
        Ok(row
            .map(|&(series, value)| RecordedSample { labels: self.labels[series].clone(), value })
            .collect())
    }

    /// Returns the number of series at `at_ms`, if the steps before and after it are known to have the same ones.
    pub(super) fn steady_count(&self, at_ms: i64) -> Option<usize> {
        let series = |at_ms| Some(self.row(at_ms)?.iter().map(|(series, _)| *series));
        let now = series(at_ms)?;
        let is_steady = now.clone().eq(series(at_ms - self.step_ms)?)
            && now.clone().eq(series(at_ms + self.step_ms)?);
        is_steady.then_some(now.len())
    }

    /// Returns the first step after the last chunk.
    pub(super) fn next_ms(&self) -> i64 {
        self.start_ms + self.steps * self.step_ms
    }

    /// Evaluates the chunk that begins at `start_ms`.
    pub(super) fn evaluate_from(
        &mut self,
        start_ms: i64,
        runner: &QueryRunner<'_>,
    ) -> Result<Vec<RawSeries>, QueryFailure> {
        // What is asked only when an alert begins or ends gets small chunks, unless that is often.
        let is_frequent =
            start_ms.saturating_sub(self.next_ms()) <= GROWTH * STEPS_MIN * self.step_ms;
        let wanted = if is_frequent { self.steps * GROWTH } else { STEPS_MIN };
        let left = (runner.end_ms - start_ms) / self.step_ms + 1;
        (self.start_ms, self.steps) = (start_ms, wanted.min(self.steps_max).min(left).max(1));

        loop {
            let range = TimeRange { start_ms, end_ms: self.next_ms() - self.step_ms };
            let answer = match self.language {
                QueryLanguage::PromQl => self.read_metrics(range, runner),
                QueryLanguage::LogQl => self.read_logs(range, runner),
            };
            let ChunkFailure { failure, may_be_size } = match answer {
                Ok(series) => return Ok(series),
                Err(failure) => failure,
            };

            // Only what fails for a single step would have failed for the rule.
            if self.steps == 1 || matches!(failure, QueryFailure::Replay(_)) {
                return Err(failure);
            }
            self.steps = (self.steps / GROWTH).max(1);
            if may_be_size {
                self.steps_max = self.steps;
            }
        }
    }

    fn read_metrics(
        &self,
        range: TimeRange,
        runner: &QueryRunner<'_>,
    ) -> Result<Vec<RawSeries>, ChunkFailure> {
        let QueryRunner { engine, limits, deadline, .. } = runner;
        let error = match engine.range(&self.expression, range, self.step_ms, limits, *deadline) {
            Ok(QueryOutput::Matrix(series)) => return Ok(series),
            Ok(_) => QueryError::Internal("a range query did not return a matrix"),
            Err(error) => error,
        };
        let may_be_size = !matches!(error, QueryError::Execution(_));
        Err(ChunkFailure { failure: error.into(), may_be_size })
    }

    fn read_logs(
        &self,
        range: TimeRange,
        runner: &QueryRunner<'_>,
    ) -> Result<Vec<RawSeries>, ChunkFailure> {
        let request = RangeQuery {
            query: &self.expression,
            start_ns: to_ns(range.start_ms),
            end_ns: to_ns(range.end_ms),
            step_ns: to_ns(self.step_ms),
            interval_ns: None,
            limit: 0,
            direction: Direction::Forward,
        };
        let engine = runner.logs.ok_or_else(|| LogQueryError::Invalid(NO_LOGS.to_owned()));
        let response = engine.and_then(|engine| engine.query_range(&request)).map_err(|error| {
            let may_be_size = matches!(error, LogQueryError::Limit { .. });
            ChunkFailure { failure: error.into(), may_be_size }
        })?;

        let mut warnings = runner.log_warnings.borrow_mut();
        let room = WARNINGS_MAX.saturating_sub(warnings.len());
        warnings.extend(response.warnings.into_iter().take(room).map(String::from));

        let QueryData::Matrix(all) = response.data else { return Ok(Vec::new()) };
        let raw = |series: &ResultSeries| RawSeries {
            labels: labels_of(series),
            times: series.points.iter().map(|point| to_ms(point.time_ns)).collect(),
            values: series.points.iter().map(|point| point.value).collect(),
        };
        Ok(all.iter().map(raw).collect())
    }

    fn keep_by_step(&mut self, all: Vec<RawSeries>) {
        self.rows = (0..self.steps).map(|_| Vec::new()).collect();
        for RawSeries { labels, times, values } in all {
            self.values += values.len();
            for (time_ms, value) in times.into_iter().zip(values) {
                if let Some(row) =
                    self.row_index(time_ms).and_then(|index| self.rows.get_mut(index))
                {
                    row.push((self.labels.len(), value));
                }
            }
            self.labels.push(labels);
        }

        // The chunks of all rules are held at once, so a wide answer stops growing.
        if GROWING_VALUES_MAX < self.values {
            self.steps_max = self.steps;
        }
    }

    fn row_index(&self, at_ms: i64) -> Option<usize> {
        let after_ms = at_ms.checked_sub(self.start_ms).filter(|ms| ms % self.step_ms == 0)?;
        usize::try_from(after_ms / self.step_ms).ok()
    }

    fn row(&self, at_ms: i64) -> Option<&[(usize, f64)]> {
        self.rows.get(self.row_index(at_ms)?).map(Vec::as_slice)
    }
}

const WARNINGS_MAX: usize = 10;
const STEPS_MIN: i64 = 16;
const STEPS_MAX: i64 = 2_048;
const GROWTH: i64 = 4;
const GROWING_VALUES_MAX: usize = 250_000;
