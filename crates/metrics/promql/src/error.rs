//! The errors of a query.

use crate::shortage::MemoryShortage;
use strobe_store::StoreError;

/// Why a query has no answer.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// The text is not valid PromQL, or the request's parameters are invalid.
    #[error("{0}")]
    Parse(String),
    /// The expression cannot be evaluated over this data.
    #[error("{0}")]
    Execution(String),
    /// Valid PromQL that Strobe does not implement.
    #[error("{0} is not supported")]
    Unsupported(String),
    /// The query exceeds one of its limits.
    #[error("{what}: {found}, but the limit {name} is {max}; {advice}")]
    Limit {
        /// The resource that ran out.
        what: &'static str,
        /// How much of it the query needs.
        found: u64,
        /// The limit's name.
        name: &'static str,
        /// The limit's value.
        max: u64,
        /// What the user can do about it.
        advice: &'static str,
    },
    /// The broker has no more memory for the query.
    #[error("{}", shortage.explain(*max))]
    Memory {
        /// Why not.
        shortage: MemoryShortage,
        /// The limit that was reached, in bytes.
        max: u64,
    },
    /// The query took too long.
    #[error(
        "query timed out in expression evaluation: not finished after {ms_max} ms, the limit set by \
         broker.query_time or the request's `timeout`; use a shorter range or fewer series"
    )]
    Timeout {
        /// The time that it was allowed.
        ms_max: u64,
    },
    /// Nobody waits for the answer.
    #[error("query was canceled in expression evaluation")]
    Abandoned,
    /// The store failed to read.
    #[error(transparent)]
    Store(StoreError),
    /// A bug.
    #[error("internal error: {0}")]
    Internal(&'static str),
}

impl From<StoreError> for QueryError {
    fn from(error: StoreError) -> Self {
        // The store stops as soon as it passes a limit, so all that is known is "at least one more".
        let limit = |what, name, max: u64, advice| Self::Limit {
            what,
            found: max.saturating_add(1),
            name,
            max,
            advice,
        };

        match error {
            StoreError::SeriesMax { max } => limit(
                "series selected (at least)",
                "broker.query_series",
                saturating_u64(max),
                "use narrower matchers, or raise the limit",
            ),
            StoreError::SamplesMax { max } => limit(
                "samples scanned (at least)",
                "broker.query_samples",
                max,
                "use narrower matchers or a shorter range, or raise the limit",
            ),
            StoreError::LabelBytesMax { max } => limit(
                "bytes of labels (at least)",
                "broker.query_answer",
                saturating_u64(max),
                "use narrower matchers, or raise the limit",
            ),
            other => Self::Store(other),
        }
    }
}

/// Converts a count for use in [`QueryError::Limit`].
pub(crate) fn saturating_u64(n: usize) -> u64 {
    u64::try_from(n).unwrap_or(u64::MAX)
}

/// Refuses a vector or a result of more than `max` values.
pub(crate) fn check_value_count(found: usize, max: usize) -> Result<(), QueryError> {
    if found <= max {
        return Ok(());
    }
    Err(QueryError::Limit {
        what: VALUE_COUNT,
        found: saturating_u64(found),
        name: "per expression",
        max: saturating_u64(max),
        advice: "use a larger step, a shorter range or fewer series",
    })
}

pub(crate) const VALUE_COUNT: &str = "series times steps";
