//! The fleet's machines: enrolment, certificates, liveness, discovery and health checks.

pub(crate) mod admission;
pub mod certificates;
mod check_edit_service;
mod check_labels;
mod check_list_service;
pub(crate) mod check_service;
pub mod checks;
pub mod devices;
mod ephemeral;
mod flapping;
pub(crate) mod grant_service;
pub(crate) mod host_service;
mod inherited_series;
mod installations;
mod jobs;
pub(crate) mod keys;
pub(crate) mod liveness;
mod machine_edit_service;
pub(crate) mod machine_service;
mod own_checks;
pub(crate) mod probes;
pub(crate) mod question_service;
pub(crate) mod routes;
pub(crate) mod run;
mod services;
pub(crate) mod session_counts;
mod standing_series;
pub(crate) mod token_service;
pub(crate) mod version_service;

pub(crate) use routes::table::routes;
pub(crate) use run::start;
pub(crate) use services::HostServices;
