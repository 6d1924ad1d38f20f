//! `strobe alerts`, `strobe silence` and `strobe ack`: what fires, who is told, and who looks after it.

pub(crate) mod ack;
mod added_channels;
mod apply;
mod channels;
mod list;
mod offline;
pub(crate) mod silence;

use crate::ask::{BrokerTarget, LocalBroker};
use crate::error::CliError;
use crate::output::print;
use std::process::ExitCode;

/// `strobe alerts`.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct AlertsArgs {
    #[command(flatten)]
    list: list::AlertListArgs,
    #[command(subcommand)]
    command: Option<AlertsCommand>,
}

#[derive(Debug, clap::Subcommand)]
enum AlertsCommand {
    /// List firing alerts, most severe first (default).
    List(list::AlertListArgs),
    /// List past alerts, newest first.
    History(list::AlertHistoryArgs),
    /// Validate and summarise an alertmanager.yml; exit code 1 if it is invalid.
    Check(offline::RoutingCheckArgs),
    /// Show who would be notified of an alert with these labels.
    Route(offline::RouteLookupArgs),
    /// Apply an alertmanager.yml to all brokers.
    Apply(apply::RoutingApplyArgs),
    /// Reload the broker's --prometheus-config, --rules, --alertmanager-config and --dashboards, like SIGHUP.
    Reload(LocalBroker),
    /// Resume notifications on a broker restored from a backup.
    Resume(LocalBroker),
    /// List notification channels and their last delivery status.
    Channels(crate::client::ListingArgs),
    /// Add a notification channel, with or without an alertmanager.yml.
    AddChannel(added_channels::NewChannelArgs),
    /// Remove an added channel.
    RemoveChannel(added_channels::AddedChannelArgs),
    /// Print the added channels as an alertmanager.yml; with --url, without their secrets.
    Export(BrokerTarget),
    /// Show the delivery log: what was sent, when, and the response.
    Log(channels::DeliveryLogArgs),
    /// Send a test message through a channel; exit code 1 if delivery fails.
    Test(channels::ChannelTestArgs),
    /// Show who is on call.
    Oncall(crate::client::ListingArgs),
}

/// Runs `strobe alerts`.
pub(crate) fn run(args: &AlertsArgs) -> Result<ExitCode, CliError> {
    match &args.command {
        None => print(&list::firing(&args.list)?),
        Some(AlertsCommand::List(args)) => print(&list::firing(args)?),
        Some(AlertsCommand::History(args)) => print(&list::history(args)?),
        Some(AlertsCommand::Check(args)) => print(&offline::check(args)?),
        Some(AlertsCommand::Route(args)) => print(&offline::route(args)?),
        Some(AlertsCommand::Apply(args)) => print(&apply::apply(args)?),
        Some(AlertsCommand::Reload(args)) => print(&apply::reload(args)?),
        Some(AlertsCommand::Resume(args)) => print(&apply::resume(args)?),
        Some(AlertsCommand::Channels(args)) => print(&channels::list(args)?),
        Some(AlertsCommand::AddChannel(args)) => print(&added_channels::add(args)?),
        Some(AlertsCommand::RemoveChannel(args)) => print(&added_channels::remove(args)?),
        Some(AlertsCommand::Export(to)) => print(&added_channels::export(to)?),
        Some(AlertsCommand::Log(args)) => print(&channels::log(args)?),
        Some(AlertsCommand::Test(args)) => print(&channels::test(args)?),
        Some(AlertsCommand::Oncall(args)) => print(&channels::on_call(args)?),
    }
    Ok(ExitCode::SUCCESS)
}

/// Prints the warning that the broker has added to its answer to a change, if any.
fn print_warning(warning: Option<&str>) {
    if let Some(warning) = warning {
        crate::output::complain(&format!("warning: {warning}"));
    }
}
