//! Users, keys, sessions, single sign-on and the audit log.

#![expect(missing_debug_implementations, reason = "only the broker uses these types")]

pub mod account_service;
pub mod audit;
pub mod audit_service;
pub mod auth_service;
pub mod catch_up;
pub mod counts;
mod credentials;
pub mod directory;
pub mod fair_share;
#[cfg(any(fuzzing, feature = "fuzz"))]
pub mod fuzz;
mod guesses;
pub mod identify;
pub mod jwt;
pub mod keys;
mod local_links;
pub mod oidc;
mod password;
pub mod refused_senders;
pub mod routes;
mod run;
mod services;
mod session;
pub mod session_report_service;
pub mod settings;
pub mod sign_in_service;
mod unknown_keys;

pub use routes::table::routes;
pub use run::start;
pub use services::AccessServices;
