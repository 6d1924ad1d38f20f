//! Sorts the requests about logs by the work that they cause.
//!
//! Each kind has threads of its own, in viz and in the broker. So a storm of pushes or a few slow searches delay
//! neither each other, nor a tail, nor any request about metrics.

use strobe_wire::message::ApiRequest;

/// The work that a request about logs causes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LogRequestKind {
    /// Waits for a commit.
    Push,
    /// May scan for as long as `logs.query_time`.
    Query,
    /// Reads what has arrived since a cursor, from memory.
    TailPoll,
}

impl LogRequestKind {
    /// Returns `None` for a request that is not about logs.
    #[must_use]
    pub fn of(method: &str, path: &str) -> Option<Self> {
        match path {
            "/loki/api/v1/push" | "/otlp/v1/logs" | "/v1/logs" | "/api/v1/otlp/v1/logs" => {
                Some(Self::Push)
            }
            "/api/prom/push" | "/api/strobe/v1/logs/push" => Some(Self::Push),
            _ if is_elasticsearch_path(path) => Some(Self::Push),
            // A tail begins with a GET, which searches for the latest lines.
            LOKI_TAIL_PATH | TAIL_PATH if method == "POST" => Some(Self::TailPoll),
            _ if is_loki_path(path) || path.starts_with("/api/strobe/v1/logs/") => {
                Some(Self::Query)
            }
            _ => None,
        }
    }

    /// Classifies a request by its method and path.
    pub fn of_request(request: &ApiRequest) -> Option<Self> {
        Self::of(&request.method, &request.path)
    }
}

/// Whether a path belongs to Loki's API.
#[must_use]
pub fn is_loki_path(path: &str) -> bool {
    path.starts_with("/loki/")
}

/// Whether a path belongs to Elasticsearch's API.
#[must_use]
pub fn is_elasticsearch_path(path: &str) -> bool {
    path.strip_prefix("/elasticsearch").is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Loki's WebSocket, which viz feeds by polling the broker at the same path.
///
/// The broker's response is `more` or `wait`, a space, the next cursor and a newline, followed by the message to send,
/// if there is one.
pub const LOKI_TAIL_PATH: &str = "/loki/api/v1/tail";
/// The parameter into which viz turns the header `X-Scope-OrgID`.
pub const TENANT_PARAM: &str = "tenant";
/// The parameter into which viz turns the header `X-Loki-Response-Encoding-Flags: categorize-labels`.
pub const CATEGORIZE_PARAM: &str = "categorize_labels";
/// The path of the live tail of logs.
pub const TAIL_PATH: &str = "/api/strobe/v1/logs/tail";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_sorted_by_their_work() {
        for (method, path, wanted) in [
            ("POST", "/loki/api/v1/push", Some(LogRequestKind::Push)),
            ("GET", "/elasticsearch", Some(LogRequestKind::Push)),
            ("PUT", "/elasticsearch/app/_bulk", Some(LogRequestKind::Push)),
            ("GET", "/elasticsearches", None),
            ("POST", "/loki/api/v1/query_range", Some(LogRequestKind::Query)),
            ("GET", TAIL_PATH, Some(LogRequestKind::Query)),
            ("POST", TAIL_PATH, Some(LogRequestKind::TailPoll)),
            ("POST", "/api/v1/write", None),
        ] {
            assert_eq!(LogRequestKind::of(method, path), wanted, "{method} {path}");
        }
    }
}
