//! What every route needs: its entry, the requester, parameters, responses and errors. Also the HTTP client.

pub mod account;
pub mod audit_event;
pub mod audit_subject;
pub mod body;
pub mod call;
pub mod client;
pub mod error;
pub mod form;
pub mod handler;
pub mod json;
pub mod log_paths;
pub mod packed_answer;
pub mod param;
pub mod proof;
pub mod pushed_body;
pub mod query_error;
pub mod query_paths;
pub mod rate;
pub mod requester;
pub mod response;
pub mod route_entry;
pub mod tenant;
pub mod time;
