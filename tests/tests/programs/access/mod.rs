//! Sign-in, roles, the audit log and encryption in the real programs.

mod audit;
mod channel_form;
pub(crate) mod client;
mod cluster;
mod commands;
mod dashboards;
mod deleted_names;
mod encryption;
mod https;
mod isolation;
mod label_rights;
mod local_users;
mod own_secrets;
mod programs;
mod remote_write;
mod restart;
mod secrets;
mod series_limits;
mod sso;
mod stored_dashboards;
pub(crate) mod support;
mod tenants;
pub(crate) mod upgrade;
