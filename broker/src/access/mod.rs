//! Users, keys, sessions, single sign-on and the audit log.

pub(crate) mod account_service;
pub mod audit;
pub(crate) mod audit_service;
pub(crate) mod auth_service;
pub(crate) mod catch_up;
pub(crate) mod counts;
pub(crate) mod credentials;
pub(crate) mod directory;
pub(crate) mod fair_share;
#[cfg(any(fuzzing, feature = "fuzz"))]
pub(crate) mod fuzz;
pub(crate) mod guesses;
pub(crate) mod identify;
pub(crate) mod jwt;
pub(crate) mod keys;
pub(crate) mod local_links;
pub(crate) mod oidc;
pub(crate) mod operator_command;
pub(crate) mod password;
pub(crate) mod refused_senders;
pub(crate) mod routes;
pub(crate) mod run;
mod services;
pub(crate) mod session;
pub(crate) mod session_report_service;
pub(crate) mod settings;
pub(crate) mod sign_in_service;
mod unknown_keys;

pub(crate) use routes::table::routes;
pub(crate) use run::start;
pub(crate) use services::AccessServices;
