//! Tells the requests that may scan samples for long from all others.
//!
//! They have threads of their own, in viz and in the broker. So no alert, silence, ping or health check waits behind one.

/// Returns whether a request to this path may take as long as `broker.query_time`.
#[must_use]
pub fn is_sample_query(path: &str) -> bool {
    if let Some(route) = path.strip_prefix("/api/v1/") {
        return ["query", "query_range", "series", "labels", "status/tsdb"].contains(&route)
            || route.starts_with("label/");
    }
    let own = ["history", "bursts", "changes", "checks/series", "alerts/lines", "rules/rehearse"];
    path == "/federate"
        || path.strip_prefix("/api/strobe/v1/").is_some_and(|route| own.contains(&route))
}
