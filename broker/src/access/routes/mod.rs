//! The routes for signing in, for users, keys and sessions, and for the audit log.

pub(crate) mod account_form;
pub(crate) mod audit;
pub(crate) mod certificates;
pub(crate) mod keys;
pub(crate) mod local_sign_in;
pub(crate) mod sessions;
pub(crate) mod sign_in;
pub(crate) mod single_sign_on;
pub(crate) mod table;
pub(crate) mod users;
pub(crate) mod whoami;
