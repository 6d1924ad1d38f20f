//! What a rehearsal is asked, and why one may have no result.

use crate::routing::RoutingConfig;
use crate::rule_file::{DEFAULT_INTERVAL_MS, RuleFile};
use crate::rule_state::RuleSettings;
use std::sync::Arc;
use strobe_logql::{LogEngine, LogQueryError};
use strobe_promql::{Deadline, QueryEngine, QueryError, QueryLimits};
use strobe_store::TimeRange;

/// The rules to rehearse, and the installation to rehearse them in.
#[derive(Debug)]
pub struct RehearsalRequest<'a> {
    pub file: &'a RuleFile,
    pub engine: &'a QueryEngine,
    /// Without it, LogQL rules fail.
    pub logs: Option<LogEngine<'a>>,
    pub range: TimeRange,
    /// Rules that stand unchanged in these files are left out.
    pub in_force: &'a [RuleFile],
    /// The installation's files, whose recording rules tell what a stored series stands for.
    pub other_files: &'a [RuleFile],
    pub routing: Arc<RoutingConfig>,
    pub settings: RuleSettings,
    /// The interval of groups that name none.
    pub interval_ms: i64,
    /// The least time between evaluations. If it is given, raw samples are read wherever they are kept.
    pub step_ms: Option<i64>,
    /// Whether to draw the expressions of the five rules that fire most, which reads their data again.
    pub has_charts: bool,
    /// The limits of each query.
    pub limits: QueryLimits,
    pub deadline: Deadline<'a>,
    /// If the whole range would take longer than this, only its newest part is rehearsed.
    pub budget_ms: u64,
}

/// Why not even the newest part of the range could be rehearsed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RehearsalError {
    /// The deadline has passed, or the caller has left.
    #[error(
        "the rehearsal exceeds broker.query_time; use fewer rules, fewer series or a shorter range"
    )]
    TooSlow,
    /// What has to be kept in memory exceeds a query's limit.
    #[error(
        "the rehearsal exceeds the query memory limit; use fewer rules, fewer series or a shorter range"
    )]
    TooLarge,
}

/// Why a query of a rehearsal has no answer.
#[derive(Clone, Debug)]
pub(super) enum QueryFailure {
    /// The rule would have failed in the same way.
    Rule(String),
    /// The replay cannot go on.
    Replay(RehearsalError),
}

impl<'a> RehearsalRequest<'a> {
    /// Returns a request with default settings, without routing and without a limit of time.
    #[must_use]
    pub fn new(file: &'a RuleFile, engine: &'a QueryEngine, range: TimeRange) -> Self {
        Self {
            file,
            engine,
            logs: None,
            range,
            in_force: &[],
            other_files: &[],
            routing: Arc::default(),
            settings: RuleSettings::default(),
            interval_ms: DEFAULT_INTERVAL_MS,
            step_ms: None,
            has_charts: false,
            limits: QueryLimits::usual(),
            deadline: Deadline::never(),
            budget_ms: u64::MAX,
        }
    }
}

impl From<QueryError> for QueryFailure {
    fn from(error: QueryError) -> Self {
        match error {
            QueryError::Timeout { .. } | QueryError::Abandoned => {
                Self::Replay(RehearsalError::TooSlow)
            }
            other => Self::Rule(other.to_string()),
        }
    }
}

impl From<LogQueryError> for QueryFailure {
    fn from(error: LogQueryError) -> Self {
        match error {
            LogQueryError::Timeout { .. } | LogQueryError::Abandoned => {
                Self::Replay(RehearsalError::TooSlow)
            }
            other => Self::Rule(other.to_string()),
        }
    }
}

/// Returns how long the request has been running, unless `deadline` has passed.
pub(super) fn elapsed_ms(deadline: Deadline<'_>) -> Result<u64, RehearsalError> {
    deadline.elapsed_ms().map_err(|_| RehearsalError::TooSlow)
}
