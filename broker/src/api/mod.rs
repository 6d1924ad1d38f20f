//! Joins the features' routes. Every request, from HTTP, the operator's socket or another broker, takes the same way:
//!
//! ```text
//! request and Requester ─▶ dispatch.rs ─▶ handler (FEATURE/routes/) ─▶ the feature's services
//!                              │
//!                         services.rs: the list of features, and the table of their routes
//! ```
//!
//! To add a route, write its handler and add an entry to its feature's `routes/table.rs`; `base/src/http/handler.rs` explains
//! the signature. Name it in `role_tests.rs` too, so that no route is opened to a role by accident.
//!
//! Errors are `{"status":"error","errorType":…,"error":…}`, as in Prometheus, with 400 (the request is wrong), 401,
//! 403, 404, 405, 422 (it cannot be carried out), 429 or 503 (`timeout`, `canceled`, or something is unavailable).

mod audit_trail;
pub(crate) mod control;
pub(crate) mod dashboard;
pub(crate) mod dispatch;
mod forward;
pub(crate) mod openapi;
mod permission;
pub(crate) mod services;
mod standalone;

pub use standalone::handle;
pub use strobe_broker_access::fair_share::share_of;
pub use strobe_broker_access::routes::sign_in::is_sign_in_path;
pub use strobe_broker_base::http::log_paths::{
    CATEGORIZE_PARAM, LOKI_TAIL_PATH, LogRequestKind, TENANT_PARAM, is_elasticsearch_path,
    is_loki_path,
};
pub use strobe_broker_base::http::query_paths::is_sample_query;
pub use strobe_broker_base::http::requester::{Requester, RequesterRole};
pub use strobe_broker_base::http::time::{moment, moment_ms};
pub use strobe_broker_hosts::routes::history::PATH as HISTORY;
pub use strobe_broker_metrics::routes::bursts::PATH as BURSTS;
pub use strobe_broker_metrics::routes::write::{
    TYPED_REFUSAL_QUERY, WRITTEN_HEADERS, is_sample_push,
};

#[cfg(test)]
mod limit_tests;
#[cfg(test)]
mod role_tests;
#[cfg(test)]
mod route_tests;
#[cfg(test)]
mod sign_in_tests;
#[cfg(test)]
mod test_accounts;
#[cfg(test)]
mod tests;
