//! What every route needs: its entry, the requester, parameters, responses and errors. Also the HTTP client.

pub(crate) mod account;
pub(crate) mod audit_event;
pub(crate) mod audit_subject;
pub(crate) mod body;
pub(crate) mod call;
pub(crate) mod client;
pub(crate) mod error;
pub(crate) mod form;
pub(crate) mod handler;
pub(crate) mod json;
pub(crate) mod log_paths;
pub(crate) mod packed_answer;
pub(crate) mod param;
pub(crate) mod proof;
pub(crate) mod pushed_body;
pub(crate) mod query_error;
pub(crate) mod query_paths;
pub(crate) mod rate;
pub(crate) mod requester;
pub(crate) mod response;
pub(crate) mod route_entry;
pub(crate) mod tenant;
pub(crate) mod time;
