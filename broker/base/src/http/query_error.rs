//! Why a request for samples has no answer.

use strobe_promql::QueryError;

/// The failure of a handler that reads samples.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    #[error("{0}")]
    BadRequest(String),
    #[error("{0}")]
    NotFound(String),
    #[error(transparent)]
    Query(#[from] QueryError),
}
