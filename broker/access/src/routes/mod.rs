//! The routes for signing in, for users, keys and sessions, and for the audit log.

pub mod account_form;
pub mod audit;
pub mod certificates;
pub mod keys;
pub mod local_sign_in;
pub mod sessions;
pub mod sign_in;
pub(crate) mod single_sign_on;
pub(crate) mod table;
pub mod users;
pub(crate) mod whoami;
