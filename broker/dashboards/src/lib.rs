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
pub mod file;
pub mod json_text;
pub mod keys;
pub mod paths;
mod provisioning;
pub mod routes;
mod run;
mod service;
mod table;

pub use provisioning::ProvisioningScope;
pub use routes::routes;
pub use run::start;
pub use service::DashboardService;
pub use table::has_saved_dashboards;

/// Returns what is wrong with the dashboards' files, without which a broker still starts.
pub fn check_files(settings: &strobe_wire::settings::Settings) -> Vec<String> {
    let patterns = strobe_wire::settings::list_items(settings.text(keys::FILES_KEY));
    provisioning::LocalDashboards::read(&patterns).errors
}

#[cfg(test)]
mod tests;
