//! The fleet's machines: enrolment, certificates, liveness, discovery and health checks.

#![expect(missing_debug_implementations, reason = "only the broker uses these types")]

pub mod admission;
pub mod certificates;
mod check_edit_service;
mod check_labels;
mod check_list_service;
pub mod check_service;
pub mod checks;
pub mod devices;
mod ephemeral;
mod flapping;
pub mod grant_service;
pub mod host_service;
mod inherited_series;
mod installations;
pub mod jobs;
pub mod keys;
mod liveness;
mod machine_edit_service;
pub mod machine_service;
mod own_checks;
pub mod probes;
pub mod question_service;
pub mod routes;
pub mod run;
mod services;
pub mod session_counts;
mod standing_series;
pub mod token_service;
pub mod version_service;

pub use routes::table::routes;
pub use run::start;
pub use services::HostServices;
