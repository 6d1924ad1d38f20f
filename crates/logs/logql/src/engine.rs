//! The entry point of every query. Its methods are defined beside the code that answers them.

use crate::cluster::archive::LogArchive;
use crate::cluster::transport::LogPeers;
use crate::error::LogQueryError;
use crate::limits::LogQueryLimits;
use crate::syntax::ast::{LogExpr, LogQlExpr};
use crate::syntax::{parse, parse_selector};
use std::ops::Range;
use strobe_log_store::LogStore;
use strobe_promql::{Deadline, LabelScope};

/// Answers one request from this broker's store and from those of its peers.
#[derive(Clone, Copy, Debug)]
pub struct LogEngine<'a> {
    /// This broker's logs.
    pub store: &'a LogStore,
    /// This broker's id, or 0 if it is in no cluster.
    pub broker: u64,
    /// The other brokers, if there are any.
    pub peers: Option<&'a dyn LogPeers>,
    /// Where older lines are, if they are archived.
    pub archive: Option<&'a dyn LogArchive>,
    /// While this broker's store is being recovered: the newest timestamp of the lines that it may still lack.
    pub recovering_through_ns: Option<i64>,
    /// The streams that the requester may see.
    pub scope: &'a LabelScope,
    /// What the request may use.
    pub limits: LogQueryLimits,
    /// When it has to be answered.
    pub deadline: Deadline<'a>,
    /// The present time.
    pub now_ns: i64,
}

/// Some streams within a time range.
#[derive(Clone, Copy, Debug)]
pub struct Selection<'a> {
    /// A selector or a log query. `None`, a blank text and `{}` select every stream.
    pub query: Option<&'a str>,
    /// Inclusive.
    pub start_ns: i64,
    /// Exclusive.
    pub end_ns: i64,
}

impl LogEngine<'_> {
    /// Returns how long the request has been running, unless it timed out or was abandoned.
    pub(crate) fn elapsed_ms(&self) -> Result<u64, LogQueryError> {
        Ok(self.deadline.elapsed_ms()?)
    }
}

impl Selection<'_> {
    pub(crate) fn text(&self) -> &str {
        self.query.unwrap_or_default()
    }

    pub(crate) fn time_ns(&self) -> Result<Range<i64>, LogQueryError> {
        checked_range(self.start_ns..self.end_ns)
    }
}

/// Returns whether a query returns lines rather than numbers.
///
/// # Errors
/// It is not valid LogQL.
pub fn is_log_query(query: &str) -> Result<bool, LogQueryError> {
    Ok(matches!(parse(query)?, LogQlExpr::Log(_)))
}

/// Parses a log query. Unlike [`parse`], it accepts a blank text and a selector that matches every stream.
pub(crate) fn parse_log_query(text: &str) -> Result<LogExpr, LogQueryError> {
    if text.trim().is_empty() {
        return Ok(LogExpr::default());
    }
    if let Ok(matchers) = parse_selector(text) {
        return Ok(LogExpr { matchers, stages: Vec::new() });
    }
    match parse(text)? {
        LogQlExpr::Log(log) => Ok(log),
        LogQlExpr::Metric(_) => Err(LogQueryError::invalid(
            "expected a log query such as {job=\"app\"} |= \"error\", but found a metric query",
        )),
    }
}

pub(crate) fn checked_range(time_ns: Range<i64>) -> Result<Range<i64>, LogQueryError> {
    if time_ns.end < time_ns.start {
        return Err(LogQueryError::invalid("the end of the time range is before its start"));
    }
    Ok(time_ns)
}
