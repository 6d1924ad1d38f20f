//! `strobe dashboards`: check Grafana dashboard files, and move them to and from a broker.

mod check;
mod data_sources;
mod files;
mod list;
mod queries;
mod support;
mod transfer;

use crate::client::ListingArgs;
use crate::error::CliError;
use crate::output::print;
use std::process::ExitCode;

/// `strobe dashboards`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum DashboardsCommand {
    /// List dashboards.
    List {
        #[command(flatten)]
        listing: ListingArgs,
        /// Words that must all occur in the title, the folder or the tags.
        words: Vec<String>,
    },
    /// Import Grafana dashboard files; exit code 1 if one is refused.
    Import(transfer::DashboardImportArgs),
    /// Print a dashboard as Grafana JSON, or write dashboards to a directory.
    Export(transfer::DashboardExportArgs),
    /// List the panels that Strobe does not fully support, without a broker; exit code 1 if a file is invalid.
    Check(files::DashboardFileArgs),
}

/// Runs `strobe dashboards`.
pub(crate) fn run(command: &DashboardsCommand) -> Result<ExitCode, CliError> {
    match command {
        DashboardsCommand::List { listing, words } => print(&list::run(listing, words)?),
        DashboardsCommand::Import(args) => transfer::import(args)?,
        DashboardsCommand::Export(args) => transfer::export(args)?,
        DashboardsCommand::Check(args) => return Ok(check::run(args)),
    }
    Ok(ExitCode::SUCCESS)
}
