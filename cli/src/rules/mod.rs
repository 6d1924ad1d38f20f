//! `strobe rules`: check rule files, try them out, and put them in force.

mod add;
mod apply;
mod check;
mod defaults;
mod hosts;
mod list;
mod rehearse;
mod unit_test;

use crate::error::CliError;
pub(crate) use defaults::set_always_on;

use crate::output::print;
use std::process::ExitCode;

/// `strobe rules`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum RulesCommand {
    /// Add a rule for a threshold, or for a container or service that stops.
    Add(Box<add::NewRuleArgs>),
    /// List the default rules, with their meanings and thresholds.
    Defaults(crate::client::ListingArgs),
    /// Turn off a default rule, for all hosts or some.
    Disable(defaults::RuleSwitchArgs),
    /// Turn a default rule on again.
    Enable(defaults::RuleSwitchArgs),
    /// Change the threshold of a default rule.
    Set(defaults::RuleThresholdArgs),
    /// Undo all changes to a default rule.
    Reset(defaults::DefaultRuleArgs),
    /// Validate rule files without a broker; exit code 1 if one is invalid.
    Check(check::RuleCheckArgs),
    /// Run unit tests in promtool's format, without a broker; exit code 1 if one fails.
    Test(unit_test::RuleTestArgs),
    /// Backtest rules: show when they would have fired, and who would have been notified.
    Rehearse(rehearse::RuleRehearseArgs),
    /// List the active rules and their states.
    List(list::RuleListArgs),
    /// Print an active rule file.
    Show(apply::StoredFileArgs),
    /// Apply rule files. Each replaces any previously applied file of the same name.
    Apply(apply::RuleApplyArgs),
    /// Remove an applied rule file and resolve its alerts.
    Remove(apply::StoredFileArgs),
}

/// Runs `strobe rules`.
pub(crate) fn run(command: &RulesCommand) -> Result<ExitCode, CliError> {
    match command {
        RulesCommand::Add(args) => print(&add::run(args)?),
        RulesCommand::Defaults(args) => print(&defaults::list(args)?),
        RulesCommand::Disable(args) => print(&defaults::disable(args)?),
        RulesCommand::Enable(args) => print(&defaults::enable(args)?),
        RulesCommand::Set(args) => print(&defaults::set(args)?),
        RulesCommand::Reset(args) => print(&defaults::reset(args)?),

        RulesCommand::Check(args) => check::run(args)?,
        RulesCommand::Test(args) => unit_test::run(args)?,
        RulesCommand::Rehearse(args) => rehearse::run(args)?,
        RulesCommand::List(args) => print(&list::run(args)?),
        RulesCommand::Show(args) => print(&apply::show(args)?),
        RulesCommand::Apply(args) => apply::run(args)?,
        RulesCommand::Remove(args) => print(&apply::remove(args)?),
    }
    Ok(ExitCode::SUCCESS)
}
