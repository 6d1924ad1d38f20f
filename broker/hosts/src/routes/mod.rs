//! The routes for machines, checks, enrolment tokens and the charts of hosts.

mod audit_subjects;
mod check_series;
mod checks;
pub mod history;
pub mod list;
mod machine_details;
pub(crate) mod machines;
mod reusable_tokens;
pub(crate) mod table;
pub mod tokens;
