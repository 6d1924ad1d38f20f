//! The errors of a query.

use crate::limits::{MEMORY_BYTES, RESPONSE_BYTES};
use crate::stages::PipelineError;
use crate::syntax::ParseError;
use strobe_log_store::LogStoreError;
use strobe_promql::{MemoryShortage, QueryError};

/// Why a query has no answer.
#[derive(Debug, thiserror::Error)]
pub enum LogQueryError {
    /// The text is not valid LogQL.
    #[error(transparent)]
    Parse(#[from] ParseError),
    /// A stage cannot be compiled.
    #[error(transparent)]
    Pipeline(#[from] PipelineError),
    /// A parameter is invalid, or the query cannot be evaluated over this data.
    #[error("{0}")]
    Invalid(String),
    /// The query exceeds one of its limits.
    #[error("maximum of {what} ({max}) reached for a single query; {advice}")]
    Limit {
        /// The resource that ran out.
        what: &'static str,
        /// The limit's value.
        max: usize,
        /// What the user can do about it. It names the setting, if there is one.
        advice: &'static str,
    },
    /// The same on another broker.
    #[error("{text}")]
    PeerLimit {
        /// The resource that ran out.
        what: &'static str,
        /// That broker's message.
        text: String,
    },
    /// The query took too long.
    #[error(
        "the query timed out after {ms_max} ms; use a shorter range, a narrower selector or a line \
         filter, or raise broker.logs.query_time"
    )]
    Timeout {
        /// The time that it was allowed.
        ms_max: u64,
    },
    /// Nobody waits for the answer.
    #[error("the query was canceled")]
    Abandoned,
    /// Other queries hold the memory that it needs.
    #[error("{0}")]
    Busy(String),
    /// The archive failed. A query reports this as a warning.
    #[error("{0}")]
    Archive(String),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] LogStoreError),
}

impl LogQueryError {
    /// Returns the HTTP status that reports it.
    #[must_use]
    pub fn status(&self) -> u16 {
        match self {
            Self::Parse(_)
            | Self::Pipeline(_)
            | Self::Invalid(_)
            | Self::Limit { .. }
            | Self::PeerLimit { .. } => 400,
            Self::Abandoned => 499,
            Self::Busy(_) => 503,
            Self::Store(_) | Self::Archive(_) => 500,
            Self::Timeout { .. } => 504,
        }
    }

    pub(crate) fn invalid(why: impl Into<String>) -> Self {
        Self::Invalid(why.into())
    }
}

impl From<QueryError> for LogQueryError {
    fn from(error: QueryError) -> Self {
        match error {
            QueryError::Timeout { ms_max } => Self::Timeout { ms_max },
            QueryError::Abandoned => Self::Abandoned,
            other @ QueryError::Memory { shortage: MemoryShortage::Contended, .. } => {
                Self::Busy(other.to_string())
            }
            other => Self::Invalid(other.to_string()),
        }
    }
}

/// The limits that fewer steps at a time may stay under.
pub(crate) const SIZE_LIMITS: [&str; 2] = [MEMORY_BYTES, RESPONSE_BYTES];
