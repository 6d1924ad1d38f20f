//! Why a service did not do what was asked.

use strobe_logql::LogQueryError;

/// A refusal or failure, in the classes of Prometheus's HTTP API.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct ServiceError {
    /// The HTTP status of the response.
    pub status: u16,
    /// The `errorType` of the response.
    pub kind: &'static str,
    /// A sentence for the person who asked.
    pub message: String,
    /// The value of the response's `Retry-After` header.
    pub retry_after_s: Option<u64>,
}

impl ServiceError {
    /// The request itself is wrong.
    pub fn invalid(message: impl ToString) -> Self {
        Self::new(400, "bad_data", message)
    }

    /// The requester has to sign in, or to send a valid key.
    pub fn unauthorized(message: impl ToString) -> Self {
        Self::new(401, "unauthorized", message)
    }

    /// The requester has asked too often.
    pub fn rate_limited(why: &str, retry_after_s: u64) -> Self {
        let message = format!("{why}; try again in {retry_after_s} s");
        Self { retry_after_s: Some(retry_after_s), ..Self::new(429, "rate_limited", message) }
    }

    /// The requester lacks a right or a token that it needs.
    pub fn forbidden(message: impl ToString) -> Self {
        Self::new(403, "forbidden", message)
    }

    /// What the request names does not exist.
    pub fn not_found(message: impl ToString) -> Self {
        Self::new(404, "not_found", message)
    }

    /// What the request would replace is not what the requester has seen.
    pub fn conflict(message: impl ToString) -> Self {
        Self::new(409, "conflict", message)
    }

    /// The request is well formed, but cannot be carried out as things stand.
    pub fn refused(message: impl ToString) -> Self {
        Self::new(422, "execution", message)
    }

    /// Something that the request depends on does not answer. A later attempt may succeed.
    pub fn unavailable(message: impl ToString) -> Self {
        Self::new(503, "unavailable", message)
    }

    /// Whether a later attempt may succeed without anybody changing anything.
    pub fn is_temporary(&self) -> bool {
        self.status == 503
    }

    #[expect(clippy::needless_pass_by_value, reason = "the constructors are passed to `map_err`")]
    fn new(status: u16, kind: &'static str, message: impl ToString) -> Self {
        Self { status, kind, message: message.to_string(), retry_after_s: None }
    }
}

/// Returns the error for a parameter with a wrong value.
pub fn bad_value(name: &str, text: &str, expected: &str) -> ServiceError {
    ServiceError::invalid(format!(
        "`{name}` is {:?}; it must be {expected}",
        format!("{text:.100}")
    ))
}

/// The error for a proposal whose outcome is unknown.
pub const UNCONFIRMED: &str = "the change was not confirmed (leader change, no quorum, or a full disk) but may still take effect; \
     check before you try again";

impl From<LogQueryError> for ServiceError {
    fn from(error: LogQueryError) -> Self {
        let status = error.status();
        let kind = match status {
            499 => "canceled",
            503 => "unavailable",
            504 => "timeout",
            500.. => "internal",
            _ => "bad_data",
        };
        Self { status, kind, message: error.to_string(), retry_after_s: None }
    }
}
