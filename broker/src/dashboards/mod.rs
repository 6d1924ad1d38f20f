//! Dashboards in Grafana's JSON model, with folders and version history.
//!
//! ```text
//!  API ─────────────► DashboardFile ─► edits ────────┐
//!  --dashboards ────► DashboardFile ─► provisioning ─┴─► DashboardTable ─ commands ─► agreed state
//! ```
//!
//! The broker reads only a dashboard's uid, title and tags. The rest is stored as text, so unknown fields, the
//! order of keys and the spelling of numbers survive. [`service`] joins the parts, and [`run`] loads the files.

mod edits;
pub(crate) mod file;
pub(crate) mod json_text;
pub(crate) mod keys;
pub(crate) mod paths;
mod provisioning;
pub(crate) mod routes;
mod run;
mod service;
mod table;

pub(crate) use provisioning::ProvisioningScope;
pub(crate) use routes::routes;
pub(crate) use run::start;
pub(crate) use service::DashboardService;
pub(crate) use table::has_saved_dashboards;

/// Returns what is wrong with the dashboards' files, without which a broker still starts.
pub(crate) fn check_files(settings: &strobe_wire::settings::Settings) -> Vec<String> {
    let patterns = strobe_wire::settings::list_items(settings.text(keys::FILES_KEY));
    provisioning::LocalDashboards::read(&patterns).errors
}

#[cfg(test)]
mod tests;
