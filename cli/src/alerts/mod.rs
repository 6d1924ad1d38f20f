//! `strobe alerts`, `strobe silence` and `strobe ack`: what fires, who is told, and who looks after it.

pub(crate) mod ack;
mod apply;
mod channels;
mod list;
mod offline;
pub(crate) mod silence;

use crate::ask::LocalBroker;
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
    /// List the alerts that fire now, worst first. This is the default.
    List(list::AlertListArgs),
    /// List the alerts that have fired, newest first.
    History(list::AlertHistoryArgs),
    /// Say what is understood of an alertmanager.yml; exit code 1 if it is not valid.
    Check(offline::RoutingCheckArgs),
    /// Say who would hear of an alert with these labels.
    Route(offline::RouteLookupArgs),
    /// Put an alertmanager.yml in force, at all brokers.
    Apply(apply::RoutingApplyArgs),
    /// Have the broker read its --rules and --alertmanager-config again, as SIGHUP does.
    Reload(LocalBroker),
    /// Let a broker that was restored from a backup send notifications.
    Resume(LocalBroker),
    /// List the channels through which people are told, and how the last message fared.
    Channels(crate::client::ListingArgs),
    /// List what was sent, when, and with which answer.
    Log(channels::DeliveryLogArgs),
    /// Send a test message through a channel; exit code 1 if it does not arrive.
    Test(channels::ChannelTestArgs),
    /// Say who is on call.
    Oncall(crate::client::ListingArgs),
}

/// Runs `strobe alerts`.
pub(crate) fn run(args: &AlertsArgs) -> Result<ExitCode, String> {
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
        Some(AlertsCommand::Log(args)) => print(&channels::log(args)?),
        Some(AlertsCommand::Test(args)) => print(&channels::test(args)?),
        Some(AlertsCommand::Oncall(args)) => print(&channels::on_call(args)?),
    }
    Ok(ExitCode::SUCCESS)
}
