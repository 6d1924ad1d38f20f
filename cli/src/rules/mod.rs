//! `strobe rules`: check rule files, try them out, and put them in force.

mod apply;
mod check;
mod list;
mod rehearse;
mod unit_test;

use crate::output::print;
use std::process::ExitCode;

/// `strobe rules`.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum RulesCommand {
    /// Check rule files, without a broker; exit code 1 if one has a fault.
    Check(check::RuleCheckArgs),
    /// Run unit tests in promtool's format, without a broker; exit code 1 if one fails.
    Test(unit_test::RuleTestArgs),
    /// Show when rules would have fired in the past, and who would have been told.
    Rehearse(rehearse::RuleRehearseArgs),
    /// List the rules in force, with their states.
    List(list::RuleListArgs),
    /// Print a rule file that is in force.
    Show(apply::StoredFileArgs),
    /// Put rule files in force. Each replaces the one that was applied under its name.
    Apply(apply::RuleApplyArgs),
    /// Remove a rule file that was applied. Its alerts end.
    Remove(apply::StoredFileArgs),
}

/// Runs `strobe rules`.
pub(crate) fn run(command: &RulesCommand) -> Result<ExitCode, String> {
    match command {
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
